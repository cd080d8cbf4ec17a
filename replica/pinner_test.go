//go:build slow

package replica_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

const pinnedSize = 64 * kib

// pinning is a Pinner whose Restore and Sync take time, so that entries queue up behind them.
type pinning struct {
	paddedOnDisk
	syncFails  atomic.Bool
	restoreErr atomic.Pointer[error]
}

func (p *pinning) Pin() (io.ReaderAt, int64, func()) {
	state := make([]byte, pinnedSize)
	binary.BigEndian.PutUint64(state, p.n)
	return bytes.NewReader(state), pinnedSize, func() {}
}

func (p *pinning) Restore(r io.Reader) error {
	time.Sleep(100 * time.Millisecond)
	if err := p.restoreErr.Load(); err != nil {
		return *err
	}
	return p.padded.Restore(r)
}

func (p *pinning) Sync() error {
	time.Sleep(50 * time.Millisecond)
	if p.syncFails.Load() {
		return errors.New("the disk is busy")
	}
	return nil
}

func newPinning() *pinning {
	p := &pinning{}
	p.padding = pinnedSize
	return p
}

// pinCluster watches the disk of member 3. Member 1 leads.
type pinCluster struct {
	*rafttest.Cluster[*pinning, []byte, uint64]
	t       *testing.T
	watched *pinning
	// crowded counts the commands that it has applied beside a file with a state.
	crowded atomic.Int32
}

func newPinCluster(t *testing.T) *pinCluster {
	c, byDir := &pinCluster{t: t}, map[string]*pinning{}
	c.Cluster = rafttest.NewCluster(t, 3, func(dir string) *pinning {
		if byDir[dir] == nil {
			byDir[dir] = newPinning()
			c.watched = byDir[dir]
		}
		return byDir[dir]
	}, func(cfg *replica.Config) { cfg.SnapshotBytes = 4 * kib })
	require.NoError(t, c.Member(1).Lead(t.Context(), 1))
	require.NoError(t, c.Stop(3))
	c.watched.apply = func() {
		if c.hasState() {
			c.crowded.Add(1)
		}
	}
	c.Start(3)
	return c
}

func (c *pinCluster) hasState() bool {
	files, dir := c.Disk(3), filepath.Join(c.Dir(3), "snapshots", "0")
	names, _ := files.List(dir)
	for _, name := range names {
		if f, err := files.Open(filepath.Join(dir, name), false); err == nil {
			size, _ := f.Size()
			_ = f.Close()
			if filepath.Ext(name) == ".snap" && size >= pinnedSize {
				return true
			}
		}
	}
	return false
}

func (c *pinCluster) write() { writeEvery(c.t, c.Member(1), time.Second/50, 100, kib/4, nil) }

// fallBehind stops member 3 until it needs a snapshot.
func (c *pinCluster) fallBehind() {
	require.NoError(c.t, c.Stop(3))
	time.Sleep(time.Minute)
	c.write()
}

// The next entries may need the room of the file. Once they have filled the disk, no Sync could free it.
func TestPinnerShedsARestoredFileBeforeTheNextEntry(t *testing.T) {
	t.Parallel()
	for name, restore := range map[string]func(*testing.T, *pinCluster){
		"catching up": func(_ *testing.T, c *pinCluster) {
			c.fallBehind()
			c.Start(3)
		},
		"mending": func(_ *testing.T, c *pinCluster) {
			c.write()
			c.Member(3).ReportDamage(errRot)
		},
		"a backup": func(t *testing.T, c *pinCluster) {
			var backup bytes.Buffer
			require.NoError(t, c.Member(1).Backup(t.Context(), &backup))
			c.SlowDisk(3, 30*time.Millisecond)
			require.NoError(t, c.Member(1).Restore(t.Context(), &backup, newPinning()))
		},
		"a start": func(t *testing.T, c *pinCluster) {
			c.fallBehind()
			c.watched.syncFails.Store(true)
			c.Start(3)
			c.write()
			require.NoError(t, c.Stop(3))
			require.True(t, c.hasState(), "the only durable copy must stay")
			c.crowded.Store(0)
			c.watched.syncFails.Store(false)
			c.Start(3)
			require.False(t, c.hasState())
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newPinCluster(t)
				restore(t, c)
				c.write()
				want, err := c.Member(1).Do(t.Context(), nil)
				require.NoError(t, err)
				got, err := c.Member(3).Do(within(t, time.Minute), nil)
				require.NoError(t, err)
				assert.Equal(t, want+1, got)
				assert.Zero(t, c.crowded.Load())
			})
		})
	}
}
