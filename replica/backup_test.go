package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func backupOf[M replica.Machine[C, R], C, R any](t *testing.T, m *replica.Member[M, C, R]) []byte {
	t.Helper()
	var b bytes.Buffer
	require.NoError(t, m.Backup(within(t, time.Minute), &b))
	return b.Bytes()
}

// bareState returns the snapshot of Counters with these visits, and a key that fills several pieces.
func bareState(visits int) []byte {
	return fmt.Appendf(nil, `{"visits": %d, "%s": 1}`, visits, strings.Repeat("k", 5<<20))
}

func (c *cluster) visits(id uint64) (n int) {
	c.t.Helper()
	require.NoError(c.t, c.Member(id).Read(within(c.t, time.Minute), func(c Counters) { n = c["visits"] }))
	return n
}

func TestRestoreReplacesTheStateOfAllMembers(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for _, on := range []uint64{1, 2} {
		runInBubble(t, fmt.Sprint("on member ", on), func(t *testing.T) {
			source, c := newCluster(t, 1), newCluster(t, 3)
			require.NoError(t, source.Member(1).RestoreRaw(t.Context(), bytes.NewReader(bareState(40)), Counters{}))
			source.add(1, 41)

			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			_, err := c.Member(1).Do(t.Context(), Add{"other", 1})
			require.NoError(t, err)
			c.stop(3)
			require.NoError(t, c.Member(on).Restore(t.Context(), bytes.NewReader(backupOf(t, source.Member(1))), Counters{}))
			c.add(2, 42)
			c.Start(3)
			c.Crash(1)
			c.Start(1)
			require.NoError(t, c.Member(2).Replace(t.Context(), 3, 4, c.join(4, joins)))
			require.ErrorIs(t, c.ended(3), replica.ErrRemoved)
			for _, id := range []uint64{1, 2, 4} {
				require.NoError(t, c.Member(id).Read(t.Context(), func(c Counters) {
					assert.Equal(t, 42, c["visits"])
					assert.Equal(t, 2, len(c))
				}))
			}
			assert.NoError(t, c.Member(4).Verify(t.Context()))
		})
	}
}

func TestRestoreRefusesBadInput(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		_, err := c.Member(1).Do(t.Context(), Add{strings.Repeat("k", 200<<10), 1})
		require.NoError(t, err)
		good := backupOf(t, c.Member(1))
		c.add(1, 1)
		last := statusOf(c.Member(1)).LastIndex
		refuses := func(r io.Reader, scratch Counters, why string) {
			t.Helper()
			err := c.Member(1).Restore(t.Context(), r, scratch)
			require.ErrorIs(t, err, replica.ErrNoEffect)
			require.ErrorContains(t, err, why)
		}
		for at := 0; at < len(good); at++ {
			if at > 300 && at < len(good)-20 {
				at = min(at+8191, len(good)-20)
			}
			refuses(bytes.NewReader(good[:at]), Counters{}, "the backup is corrupt")
			flipped := bytes.Clone(good)
			flipped[at] ^= 4
			refuses(bytes.NewReader(flipped), Counters{}, "the backup is corrupt")
		}
		refuses(bytes.NewReader(slices.Concat(good, good)), Counters{}, "further bytes follow")
		refuses(strings.NewReader("\x1f\x8b packed"), Counters{}, "the input is not a backup")
		refuses(bytes.NewReader(good[512:]), Counters{}, "the input is not a backup")
		refuses(bytes.NewReader(backupOf(t, rafttest.NewCluster(t, 1, newJournal).Member(1))[:]), nil, "scratch is nil")
		refuses(io.MultiReader(bytes.NewReader(good[:100<<10]), iotest.ErrReader(errors.New("link down"))), Counters{}, "link down")
		var own Counters
		require.NoError(t, c.Member(1).Read(t.Context(), func(c Counters) { own = c }))
		refuses(bytes.NewReader(good), own, "scratch argument is this member's live state machine")

		assert.Equal(t, last, statusOf(c.Member(1)).LastIndex)
		left, _ := c.Disk(1).List(filepath.Join(c.Dir(1), "snapshots", "0"))
		assert.Empty(t, left)
	})
}

// Counters would read each of these inputs without an error, except for the last three.
func TestRawSnapshotNeedsItsOwnCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		m := c.Member(1)
		c.add(1, 1)
		backup := string(backupOf(t, m))
		for _, tt := range []struct {
			input     string
			isBackup  bool
			visits    int
			rawReason string
		}{
			{input: `{"status": 401}`},
			{input: `{"visits": 7}`, visits: 7},
			{input: backup, isBackup: true, visits: 1},
			{input: "", rawReason: "the file is empty"},
			{input: "garbage", rawReason: "rejected it as a raw snapshot"},
			{input: backup[:len(backup)-1], rawReason: "the backup is corrupt"},
		} {
			before := c.visits(1)
			if err := m.Restore(t.Context(), strings.NewReader(tt.input), Counters{}); tt.isBackup {
				require.NoError(t, err)
			} else {
				require.ErrorIs(t, err, replica.ErrNoEffect, tt.input)
				require.Equal(t, before, c.visits(1))
			}
			if err := m.RestoreRaw(t.Context(), strings.NewReader(tt.input), Counters{}); tt.rawReason == "" {
				require.NoError(t, err)
				require.Equal(t, tt.visits, c.visits(1))
			} else {
				require.ErrorIs(t, err, replica.ErrNoEffect)
				require.ErrorContains(t, err, tt.rawReason)
				require.Equal(t, before, c.visits(1))
			}
		}
	})
}

func TestBackupOfFirstFormatIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, err := os.ReadFile(filepath.Join("testdata", "backup-1"))
		require.NoError(t, err)
		c := newCluster(t, 1)
		require.NoError(t, c.Member(1).Restore(t.Context(), bytes.NewReader(data), Counters{}))
		c.add(1, 4)
	})
}

// Member 1 leads, and member 2 restores. The links are slow, so that each fault meets the restore at several places.
func TestRestoreIsWholeOrAbsent(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		fault func(c *cluster, cancel func())
		fails bool
	}{
		"leader crashes":  {fault: func(c *cluster, _ func()) { c.Crash(1); c.Start(1) }},
		"leader cut off":  {fault: func(c *cluster, _ func()) { c.CutOff(1); time.Sleep(time.Second); c.Heal() }},
		"frames are lost": {fault: func(c *cluster, _ func()) { c.CutOff(2); time.Sleep(3 * tick); c.Heal() }},
		"caller crashes":  {fault: func(c *cluster, _ func()) { c.Crash(2); c.Start(2) }, fails: true},
		"caller gives up": {fault: func(_ *cluster, cancel func()) { cancel() }, fails: true},
		"all crash": {fails: true, fault: func(c *cluster, _ func()) {
			for id := uint64(1); id <= 3; id++ {
				c.Crash(id)
				c.Start(id)
			}
		}},
	} {
		for _, pieces := range tier.Size([]int{3}, []int{1, 3, 6, 7}) {
			runInBubble(t, fmt.Sprint(name, " after ", pieces), func(t *testing.T) {
				c := newCluster(t, 3, wrapsDialed(func(conn net.Conn) net.Conn { return slowWrites{conn} }))
				require.NoError(t, c.Member(2).Lead(t.Context(), 1))
				c.add(1, 1)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				first, result := statusOf(c.Member(1)).LastIndex, make(chan error, 1)
				go func(m *counterMember) { result <- m.RestoreRaw(ctx, bytes.NewReader(bareState(100)), Counters{}) }(c.Member(2))
				for c.Member(1).Status().LastIndex <= first+uint64(pieces) {
					time.Sleep(100 * time.Microsecond)
				}
				tt.fault(c, cancel)
				err := <-result
				require.True(t, err == nil || tt.fails, err)
				sum, doErr := c.Member(3).Do(within(t, time.Minute), Add{"visits", 1})
				require.NoError(t, doErr)
				switch {
				case err == nil:
					assert.Equal(t, 101, sum)
				case pieces < 6:
					assert.ErrorIs(t, err, replica.ErrNoEffect)
					fallthrough
				case errors.Is(err, replica.ErrNoEffect):
					assert.Equal(t, 2, sum)
				default:
					assert.ErrorIs(t, err, replica.ErrUnknownOutcome)
				}
				assert.Equal(t, []int{sum, sum}, []int{c.visits(1), c.visits(2)})
				assert.NoError(t, c.Member(1).Verify(t.Context()))
			})
		}
	}
}

type slowWrites struct{ net.Conn }

func (c slowWrites) Write(b []byte) (int, error) {
	time.Sleep(time.Millisecond)
	return c.Conn.Write(b)
}

func TestCommandsWaitForARestore(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(1, 1)
		var after atomic.Int64 // the commands that were applied to the restored state
		var writers sync.WaitGroup
		for id := uint64(1); id <= 3; id++ {
			writers.Go(func() {
				for after.Load() < 100 {
					sum, err := c.Member(id).Do(t.Context(), Add{"visits", 1})
					if !assert.NoError(t, err) {
						return
					} else if sum > 1e9 {
						after.Add(1)
					}
					time.Sleep(time.Millisecond)
				}
			})
		}
		require.NoError(t, c.Member(c.Leader()%3+1).RestoreRaw(within(t, time.Second), bytes.NewReader(bareState(1e9)), Counters{}))
		writers.Wait()
		assert.EqualValues(t, 1e9+after.Load(), c.visits(1))
	})
}

func TestRestoreEndsLeadingContexts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		m := c.Member(c.Leader())
		lead, err := m.Leading(t.Context())
		require.NoError(t, err)
		require.NoError(t, m.RestoreRaw(lead, strings.NewReader(`{"visits": 7}`), Counters{}))
		<-lead.Done()
		assert.ErrorIs(t, context.Cause(lead), replica.ErrDeposed)
		_, err = m.Do(context.WithoutCancel(lead), Add{"visits", 1})
		assert.ErrorIs(t, err, replica.ErrDeposed)

		lead, err = m.Leading(t.Context())
		require.NoError(t, err)
		sum, err := m.Do(lead, Add{"visits", 1})
		require.NoError(t, err)
		assert.Equal(t, 8, sum)
	})
}

func TestRestoreOfOneGroupLeavesTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3, func(cfg *replica.Config) { cfg.Quiesce = true })
		h.startEach(3, 1, 2, 3)
		h.addEach(3, 1, 1)
		h.add(1, 1, 2)
		time.Sleep(200 * tick)
		require.NoError(t, h.members[2][2].Restore(t.Context(), bytes.NewReader(backupOf(t, h.members[3][1])), Counters{}))
		h.add(3, 2, 3)
		h.add(3, 3, 2)
		time.Sleep(200 * tick)
		assert.Equal(t, 3, h.hosts[1].Metrics().Resting)
	})
}

// fragile is a Persistent machine whose Restore writes at once, and can fail halfway.
type fragile struct {
	Counters
	applied uint64
	breaks  bool
}

func (d *fragile) Applied() (uint64, error)  { return d.applied, nil }
func (d *fragile) Commit(index uint64) error { d.applied = index; return nil }
func (d *fragile) Sync() error               { return nil }

func (d *fragile) Apply(a Add) int {
	if d.Counters["half"] != 0 {
		panic("a command meets a half restored state")
	}
	return d.Counters.Apply(a)
}

func (d *fragile) Restore(r io.Reader) error {
	if d.Counters["half"] = 1; d.breaks {
		d.breaks = false
		return errors.New("the power has failed")
	}
	return d.Counters.Restore(r)
}

func TestPersistentMachineFinishesAnInterruptedRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := &fragile{Counters: Counters{}, breaks: true}
		c := rafttest.NewCluster(t, 1, func(string) *fragile { return db })
		_, err := c.Member(1).Do(t.Context(), Add{"visits", 1})
		require.NoError(t, err)
		err = c.Member(1).RestoreRaw(t.Context(), strings.NewReader(`{"visits": 7}`), &fragile{Counters: Counters{}})
		require.ErrorIs(t, err, replica.ErrUnknownOutcome)
		c.Crash(1)
		sum, err := c.Start(1).Do(t.Context(), Add{"visits", 1})
		require.NoError(t, err)
		assert.Equal(t, 8, sum)
	})
}

// transactions counts the snapshots whose functions have not run.
type transactions struct {
	Counters
	open    atomic.Int64
	syncErr error
}

func (x *transactions) Applied() (uint64, error) { return 0, nil }
func (x *transactions) Commit(uint64) error      { return nil }
func (x *transactions) Sync() error              { return x.syncErr }

func (x *transactions) Snapshot() (func(io.Writer) error, error) {
	x.open.Add(1)
	write, err := x.Counters.Snapshot()
	return func(w io.Writer) error { defer x.open.Add(-1); return write(w) }, err
}

func TestBackupEndsItsTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &transactions{Counters: Counters{}}
		c := rafttest.NewCluster(t, 1, func(string) *transactions { return x })
		m := c.Member(1)
		r, w := io.Pipe()
		require.NoError(t, r.Close())
		assert.ErrorIs(t, m.Backup(t.Context(), w), io.ErrClosedPipe)
		assert.Zero(t, x.open.Load())

		r, w = io.Pipe()
		result := make(chan error)
		go func() { result <- m.Backup(t.Context(), w) }()
		synctest.Wait()
		_, err := m.Do(t.Context(), Add{"visits", 1})
		require.NoError(t, err, "commands go on")
		require.NoError(t, c.Stop(1), "a writer that blocks does not hold up Close")
		assert.Zero(t, x.open.Load())
		go func() { _, _ = io.Copy(io.Discard, r) }()
		assert.ErrorIs(t, <-result, replica.ErrClosed)
		require.NoError(t, w.Close())
	})
}

func TestSnapshotOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, broken := planCluster(t, 3), &atomic.Bool{}
		c.Disk(2).Fault = func(op memfs.Op) error {
			if broken.Load() && strings.Contains(op.Name, ".snap") {
				return errors.New("bad sector")
			}
			return nil
		}
		for id := range uint64(3) {
			c.Start(id + 1)
		}
		snapshot := func(saved uint64) {
			t.Helper()
			require.NoError(t, c.Member(2).Snapshot(t.Context()))
			m := c.Member(2).Metrics()
			assert.Equal(t, m.Status.Committed, m.Status.Snapshot)
			assert.Equal(t, saved, m.SnapshotsSaved)
		}
		c.add(1, 1)
		snapshot(1)
		snapshot(1)
		require.NoError(t, c.Member(1).Move(t.Context(), 3, c.Address(3)))
		snapshot(2)

		c.add(1, 2)
		broken.Store(true)
		assert.ErrorContains(t, c.Member(2).Snapshot(t.Context()), "bad sector")
	})
}
