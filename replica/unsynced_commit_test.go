//go:build slow

package replica_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/replica"
)

// interruptCommits ends all processes before the Commit of a further command has returned `err`.
func (c *cachedCluster) interruptCommits(err error, power bool, meanwhile func(id uint64)) {
	hangs := make(chan struct{})
	c.set(func(m *cached) { m.commitErr, m.inCommit = err, func() { <-hangs } })
	_, doErr := c.Member(1).Do(within(c.t, time.Second), 1)
	require.ErrorIs(c.t, doErr, context.DeadlineExceeded)
	c.total++
	c.endInCalls(hangs, power, meanwhile)
}

// requireWhole lets the log be compacted, and then drops the cache.
func (c *cachedCluster) requireWhole() {
	c.t.Helper()
	c.compact(nil)
	c.restart(true, nil)
	c.add()
	c.requireUsual()
}

func failWritesIf(noRoom *atomic.Bool) func(memfs.OpKind) error {
	return func(kind memfs.OpKind) error {
		if kind == memfs.Write && noRoom.Load() {
			return syscall.ENOSPC
		}
		return nil
	}
}

func TestKillDuringAFailingCommitLosesNoCommand(t *testing.T) {
	t.Parallel()
	for _, members := range []int{1, 3} {
		for _, refused := range [][]memfs.OpKind{nil, {memfs.Write}, {memfs.Create, memfs.Rename}} {
			runInBubble(t, fmt.Sprint(members, refused), func(t *testing.T) {
				var noRoom atomic.Bool
				c := newCachedCluster(t, members, false)
				c.restartWithFaults(func(kind memfs.OpKind) error {
					if noRoom.Load() && slices.Contains(refused, kind) {
						return syscall.ENOSPC
					}
					return nil
				})
				noRoom.Store(true)
				c.interruptCommits(syscall.EIO, false, nil)
				c.add()
				assert.Contains(t, statusOf(c.Member(1)).Notice, "was interrupted")
				c.restart(false, func(uint64) { noRoom.Store(false) })
				c.requireWhole()
			})
		}
	}
}

// Later commits may reach the disk, as with an fsync in each. Then nothing shows the hole after a power failure.
func TestMemberTakesAWholeSnapshotRightAfterAKillDuringCommit(t *testing.T) {
	t.Parallel()
	for _, members := range []int{1, 3} {
		runInBubble(t, fmt.Sprint(members), func(t *testing.T) {
			c := newCachedCluster(t, members, false)
			c.compact(nil)
			c.interruptCommits(syscall.EIO, false, nil)
			c.add()
			time.Sleep(5 * time.Second)
			for _, m := range c.machines {
				require.NoError(t, m.Sync())
			}
			c.restart(true, nil)
			c.add()
			c.requireUsual()
		})
	}
}

func TestKillDuringTheFailingCommitOfARestoreLosesNoCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCachedCluster(t, 3, false)
		m := c.machines[3]
		require.NoError(t, c.Stop(3))
		delete(c.machines, 3)
		for range 3 {
			c.compact(nil)
		}
		hangs := make(chan struct{})
		m.commitErr, m.inCommit, c.machines[3] = syscall.EIO, func() { <-hangs }, m
		c.Start(3)
		time.Sleep(time.Minute)
		m.with(func() { require.Equal(t, 1, m.restores) })
		c.endInCalls(hangs, false, nil)
		c.requireWhole()
	})
}

func TestFailedCommitThatTheDirectoryCannotRecordLosesNoCommand(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]bool{"the directory fails before": true, "it fails meanwhile": false} {
		runInBubble(t, name, func(t *testing.T) {
			var broken atomic.Bool
			c := newCachedCluster(t, 1, false)
			c.restartWithFaults(failIf(&broken))
			broken.Store(before)
			c.set(func(m *cached) { m.commitErr, m.inCommit = syscall.EIO, func() { broken.Store(true) } })
			_, err := c.Member(1).Do(within(t, time.Minute), 1)
			require.ErrorIs(t, err, replica.ErrUnknownOutcome)
			c.total++
			require.ErrorIs(t, c.Stop(1), syscall.EIO)
			broken.Store(false)
			c.set(func(m *cached) { m.commitErr, m.inCommit = nil, nil })
			c.Start(1)
			c.requireWhole()
		})
	}
}

// failMarks lets changes of the mark of Commit fail, on all members.
func (c *cachedCluster) failMarks(fault func(memfs.OpKind) error) {
	c.restart(false, func(id uint64) {
		c.Disk(id).Fault = func(op memfs.Op) error {
			if strings.Contains(filepath.Base(op.Name), "commit") {
				return fault(op.Kind)
			}
			return nil
		}
	})
	c.add()
	time.Sleep(time.Minute)
}

// The way out is to repair the disks, and to start the members again.
func TestAllMembersStopIfNoneCanMarkACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var broken atomic.Bool
		c := newCachedCluster(t, 3, false)
		c.failMarks(failIf(&broken))
		broken.Store(true)
		_, err := c.Member(1).Do(within(t, time.Minute), 1)
		require.ErrorIs(t, err, replica.ErrUnknownOutcome)
		c.total++
		time.Sleep(time.Minute)
		assert.ErrorContains(t, c.Member(1).Err(), "cannot record that the state machine's Commit begins")
		c.restart(false, func(uint64) { broken.Store(false) })
		c.add()
		c.requireUsual()
	})
}

// A file system that copies on write needs room for each write.
func TestCommitsWaitForRoomForTheirMarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var noRoom atomic.Bool
		c := newCachedCluster(t, 3, false)
		c.failMarks(func(memfs.OpKind) error {
			if noRoom.Load() {
				return syscall.ENOSPC
			}
			return nil
		})
		noRoom.Store(true)
		_, err := c.Member(1).Do(within(t, time.Minute), 1)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		c.total++
		require.NoError(t, c.Stop(3), "it stops waiting")
		noRoom.Store(false)
		c.Start(3)
		c.add()
		c.requireUsual()
	})
}

// The first start follows an upgrade.
func TestPersistentMemberStartsOnADiskThatTakesNoFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCachedCluster(t, 1, false)
		require.NoError(t, c.Stop(1))
		require.NoError(t, c.Disk(1).Remove(filepath.Join(c.Dir(1), "replica.commits")))
		c.Disk(1).Fault = func(op memfs.Op) error {
			if op.Kind == memfs.Create {
				return syscall.ENOSPC
			}
			return nil
		}
		for range 3 {
			c.Start(1)
			c.add()
			require.NoError(t, c.Stop(1))
		}
	})
}

func TestMetricsShowWhichGroupsAreUnsynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 1)
		for group, failure := range []error{nil, syscall.EIO} {
			m, err := replica.Start(t.Context(), h.hosts[1], replica.Group{ID: uint64(group + 1), Members: map[uint64]string{1: h.Address(1)}},
				&cached{cache: map[uint64]int{}, disk: map[uint64]int{}, syncErr: failure})
			require.NoError(t, err)
			require.ErrorIs(t, m.Snapshot(within(t, time.Minute)), failure)
			var page strings.Builder
			require.NoError(t, errors.Join(m.Metrics().WritePrometheus(&page), h.hosts[1].Metrics().WritePrometheus(&page)))
			assert.Regexp(t, fmt.Sprintf(`\nreplica_unsynced\{.*\} %d\n`, group), page.String())
			assert.Regexp(t, fmt.Sprintf(`\nreplica_groups_unsynced\{.*\} %d\n`, group), page.String())
		}
	})
}

func TestTwinsOfAKillDuringCommitNeedNoWholeSnapshot(t *testing.T) {
	t.Parallel()
	for name, twin := range map[string]func(*testing.T) *cachedCluster{
		"a kill after Commit": func(t *testing.T) *cachedCluster {
			c := newCachedCluster(t, 3, false)
			c.restart(false, nil)
			return c
		},
		"a kill after Commit, on full disks that copy on write": func(t *testing.T) *cachedCluster {
			var noRoom atomic.Bool
			c := newCachedCluster(t, 3, false)
			c.failMarks(failWritesIf(&noRoom))
			noRoom.Store(true)
			for range 2 {
				c.add()
				c.restart(false, nil)
			}
			return c
		},
		"Close during Commit": func(t *testing.T) *cachedCluster {
			c := newCachedCluster(t, 1, false)
			c.set(func(m *cached) { m.inCommit = func() { time.Sleep(2 * time.Second) } })
			_, err := c.Member(1).Do(within(t, time.Second), 1)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			c.total++
			require.NoError(t, c.Stop(1))
			c.Start(1)
			return c
		},
		"an error that is safe to retry": func(t *testing.T) *cachedCluster {
			c := newCachedCluster(t, 1, false)
			c.set(func(m *cached) { m.commitErr = errBusy })
			_, err := c.Member(1).Do(within(t, time.Minute), 1)
			require.ErrorIs(t, err, replica.ErrUnknownOutcome)
			c.total++
			c.restart(false, func(uint64) { c.set(func(m *cached) { m.commitErr = nil }) })
			return c
		},
		"a Rewriter": func(t *testing.T) *cachedCluster {
			c := newClusterOfCached(t, 3, func(m *cached) summing { return cachedRewriter{m} })
			c.interruptCommits(nil, false, nil)
			return c
		},
	} {
		runInBubble(t, name, func(t *testing.T) { twin(t).requireUsual() })
	}
}
