//go:build slow

package replica_test

import (
	"bytes"
	"io"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// ballast is a machine whose state is only a size.
type ballast struct{ size int64 }

func newBallast(string) *ballast { return &ballast{} }

func (b *ballast) Apply(int) int64 { return b.size }

func (b *ballast) Snapshot() (func(io.Writer) error, error) {
	state := make([]byte, b.size)
	return func(w io.Writer) error { _, err := w.Write(state); return err }, nil
}

func (b *ballast) Restore(r io.Reader) (err error) {
	b.size, err = io.Copy(io.Discard, r)
	return err
}

type ballastCluster = rafttest.Cluster[*ballast, int, int64]

// clusterWithRoom returns three members, of which member 1 leads. The disk of one has only this much free room.
func clusterWithRoom(t *testing.T, id uint64, room int64, configure ...func(*replica.Config)) *ballastCluster {
	c := rafttest.NewCluster(t, 3, newBallast, configure...)
	require.NoError(t, c.Stop(id))
	disk, dir := c.Disk(id), filepath.Join(c.Dir(id), "log")
	names, err := disk.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		f, err := disk.Open(filepath.Join(dir, name), false)
		require.NoError(t, err)
		size, err := f.Size()
		require.NoError(t, err)
		require.NoError(t, f.Close())
		room += size
	}
	disk.Capacity = room
	require.NoError(t, c.Start(id).Lead(within(t, time.Minute), 1))
	return c
}

// backups.md states the room. Member 2 restores, and member 3 only follows.
func TestRestoreFitsIntoTheStatedRoom(t *testing.T) {
	tier.Long(t)
	for name, tt := range map[string]struct {
		small, mib, states uint64
		restores           int
		lags               bool
	}{
		"follower, 3 MiB":   {small: 3, mib: 3, states: 2, restores: 1},
		"follower, 7 MiB":   {small: 3, mib: 7, states: 2, restores: 1},
		"follower, 13 MiB":  {small: 3, mib: 13, states: 2, restores: 1},
		"leader":            {small: 1, mib: 34, states: 2, restores: 1},
		"caller":            {small: 2, mib: 31, states: 3, restores: 1},
		"follower was down": {small: 3, mib: 48, states: 2, restores: 1, lags: true},
		"three restores":    {small: 3, mib: 22, states: 3, restores: 3}, // one state is the present one
	} {
		runInBubble(t, name, func(t *testing.T) {
			var log logText
			state := make([]byte, tt.mib<<20)
			c := clusterWithRoom(t, tt.small, int64(tt.states*tt.mib+16)<<20, log.collects)
			if tt.lags {
				require.NoError(t, c.Stop(3))
			}
			for range tt.restores {
				require.NoError(t, c.Member(2).RestoreRaw(within(t, time.Minute), bytes.NewReader(state), &ballast{}))
				if tt.lags {
					c.Start(3)
				}
				size, err := c.Member(tt.small).Do(within(t, 5*time.Second), 0)
				require.NoError(t, err)
				assert.EqualValues(t, len(state), size)
			}
			assert.NotContains(t, log.String(), "level=ERROR")
		})
	}
}

// The disk of the leader has room for the pieces, but not for the file that they make.
func TestOthersGoOnIfTheLeaderCannotStoreARestoredState(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := clusterWithRoom(t, 1, 62<<20)
		require.NoError(t, c.Member(2).RestoreRaw(within(t, time.Minute), bytes.NewReader(make([]byte, 32<<20)), &ballast{}))
		size, err := c.Member(3).Do(within(t, 100*time.Millisecond), 0)
		require.NoError(t, err)
		assert.EqualValues(t, 32<<20, size)

		_, err = c.Member(1).Do(within(t, 10*time.Second), 0)
		assert.ErrorContains(t, err, "cannot write the restored backup")
		assert.NotEqualValues(t, 1, c.Leader())
	})
}
