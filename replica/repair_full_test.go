//go:build slow

package replica_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// smallDisk holds a log that is over the limit. Less than 4 MiB remain when the log can make no further file.
const smallDisk = 35 << 20

func isFull(s replica.Status) bool {
	return strings.Contains(fmt.Sprint(s.Warnings), "the disk is full")
}

// fillLogs gives members small disks, and writes until the first of them is full.
func (c *rotCluster) fillLogs(ids ...uint64) {
	c.t.Helper()
	for _, id := range ids {
		c.enlarge(id, smallDisk)
	}
	for !isFull(statusOf(c.Member(ids[0]))) {
		c.write(1, 1<<20)
		time.Sleep(200 * time.Millisecond)
	}
}

// neededRoom returns the bytes that the status of a member asks for.
func (c *rotCluster) neededRoom(id uint64) int64 {
	c.t.Helper()
	advice := regexp.MustCompile(`make room until (\d+) MiB are free`)
	var s replica.Status
	require.Eventually(c.t, func() bool {
		s = c.Member(id).Status()
		return advice.MatchString(s.Unready)
	}, time.Minute, tick)
	require.EqualValues(c.t, "repair-needs-space", s.UnreadyCause)
	mib, err := strconv.ParseInt(advice.FindStringSubmatch(s.Unready)[1], 10, 64)
	require.NoError(c.t, err)
	return mib << 20
}

func (c *rotCluster) enlarge(id uint64, bytes int64) {
	setCapacity(c.Disk(id), c.Disk(id).Capacity+bytes)
}

func TestMendAfterTheLogHasFilledTheDisk(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, fault := range map[string]func(*rotCluster){
		"both followers": func(c *rotCluster) {
			c.report(2, 3)
			c.fillLogs(2, 3)
		},
		"after a restart": func(c *rotCluster) {
			c.report(2, 3)
			c.fillLogs(2, 3)
			c.restart(2, func() {})
			c.restart(3, func() {})
		},
		"the snapshot replaces the log": func(c *rotCluster) {
			c.flaw(2)
			c.report(3)
			c.CutOff(2)
			c.fillLogs(3)
			c.Heal()
			time.Sleep(5 * time.Second)
			c.write(1, 1<<20)
			require.False(c.t, c.hasWholeLog(3))
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newRotCluster(t, 3, noSnapshots)
			c.flaw(1)
			fault(c)
			c.unready(3, "no member can supply") // more disk space would not help
			c.cure()
			time.Sleep(5 * time.Second)
			c.requireRepaired()
		})
	}
}

func TestMendFreesAFullLogBeforeTheRestoreEnds(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, full := range map[string]bool{"full": true, "not full": false} {
		runInBubble(t, name, func(t *testing.T) {
			c := newRotCluster(t, 3, noSnapshots)
			c.flaw(1)
			c.report(2, 3)
			if full {
				c.fillLogs(2, 3)
			} else {
				c.writeOverLimit()
			}
			first := statusOf(c.Member(3)).FirstIndex
			for _, id := range []uint64{2, 3} {
				c.machines[id].restoreTime.Store(int64(10 * time.Second))
			}
			c.cure()
			time.Sleep(3 * time.Second)
			c.unready(3, "restoring a snapshot from another member: wait")
			require.Equal(t, full, statusOf(c.Member(3)).FirstIndex > first)
			c.requireRepaired()
			require.Greater(t, statusOf(c.Member(3)).FirstIndex, first)
		})
	}
}

// A member that lags may still need that log.
func TestMendKeepsALogWithinItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3, noSnapshots)
		first := statusOf(c.Member(3)).FirstIndex
		c.report(3)
		c.requireRepaired()
		require.Equal(t, first, statusOf(c.Member(3)).FirstIndex)
	})
}

// recovering is a replica.Resumer that can go on with its own state once it is readable.
type recovering struct {
	rotting
	readable *atomic.Bool
}

func (r *recovering) ResumeDamaged() (uint64, error) {
	if !r.readable.Load() {
		return 0, errRot
	}
	return r.Applied()
}

func TestResumedMemberFreesItsFullLog(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var readable atomic.Bool
		c := rafttest.NewCluster(t, 2, func(string) *recovering { return &recovering{readable: &readable} }, noSnapshots)
		require.NoError(t, c.Member(1).Lead(within(t, time.Minute), c.Member(1).Status().ID))
		c.Member(1).ReportFlaw(errors.New("a block cannot be read"))
		setCapacity(c.Disk(2), smallDisk)
		c.Member(2).ReportDamage(nil)
		for ; !isFull(statusOf(c.Member(2))); time.Sleep(200 * time.Millisecond) {
			_, err := c.Member(1).Do(within(t, time.Minute), make([]byte, 1<<20))
			require.NoError(t, err)
		}
		readable.Store(true)
		time.Sleep(20 * time.Second)
		require.Empty(t, statusOf(c.Member(2)).Warnings)
	})
}

// measuredDisk reports the free space that a test has set.
type measuredDisk struct {
	raftlog.FS
	free *atomic.Int64
}

func (m measuredDisk) Space(string) (free, size int64) { return m.free.Load(), smallDisk }

func isFetched(op memfs.Op) bool {
	return op.Kind == memfs.Write && strings.HasSuffix(op.Name, ".part")
}

// watchFetches restarts a member. The result counts the writes of its transfers, and the files that they open.
func (c *rotCluster) watchFetches(id uint64, free *atomic.Int64) (writes, files *atomic.Int64) {
	writes, files = new(atomic.Int64), new(atomic.Int64)
	require.NoError(c.t, c.Stop(id))
	synctest.Wait()
	c.Disk(id).Fault = func(op memfs.Op) error {
		if isFetched(op) {
			writes.Add(1)
		}
		return nil
	}
	c.Disk(id).OpenFault = func(name string) error {
		if strings.HasSuffix(name, ".part") {
			files.Add(1)
		}
		return nil
	}
	_, err := c.Open(id, func(string) *rotting {
		if free != nil {
			disk.Mount(c.Dir(id), measuredDisk{FS: disk.Of(c.Dir(id)), free: free})
		}
		return c.machines[id]
	})
	require.NoError(c.t, err)
	return writes, files
}

// A settled case: the member cannot know whether a donor will appear before its disk is full.
func TestMendNamesTheDiskSpaceThatItsSnapshotNeeds(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	const state = 6 << 20
	for name, measured := range map[string]bool{"the free space is known": true, "it is unknown": false} {
		runInBubble(t, name, func(t *testing.T) {
			c := newRotCluster(t, 3, noSnapshots)
			var free *atomic.Int64
			if measured {
				free = new(atomic.Int64)
				free.Store(3 << 20)
			}
			writes, files := c.watchFetches(3, free)
			c.machines[1].padding.Store(state)
			c.flaw(1)
			c.report(2, 3)
			c.fillLogs(2, 3)
			c.cure()
			time.Sleep(time.Minute)
			assert.LessOrEqual(t, files.Load(), int64(15), "transfers in a minute")
			assert.Equal(t, measured, writes.Load() == 0)

			needed := c.neededRoom(3)
			assert.EqualValues(t, 2*state+25<<20, needed)
			if c.enlarge(3, needed-4<<20); measured {
				free.Store(needed)
			}
			// Clients go on writing. Their commands must not take that space.
			for began := time.Now(); statusOf(c.Member(3)).Unready != ""; {
				require.Less(t, time.Since(began), 2*time.Second)
				if _, err := c.Member(1).Do(within(t, time.Minute), make([]byte, 1<<20)); err == nil {
					c.count++
				} else {
					require.ErrorIs(t, err, replica.ErrNoEffect)
					time.Sleep(tick / 10)
				}
			}
			c.enlarge(2, c.neededRoom(2))
			time.Sleep(5 * time.Second)
			c.requireRepaired()
		})
	}
}

// A log writes the records of a group in order, so it cannot be compacted before it has stored the refused entries.
func TestMendNamesTheDiskSpaceThatRefusedEntriesNeed(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3, noSnapshots)
		c.flaw(1, 2)
		c.report(3)
		c.enlarge(3, 10<<20)
		c.write(1, 12<<20)
		time.Sleep(time.Second)
		c.cure()
		needed := c.neededRoom(3)
		assert.EqualValues(t, (12+25)<<20, needed)
		c.enlarge(3, needed)
		time.Sleep(5 * time.Second)
		c.requireRepaired()
	})
}

func TestMendLeavesNoPartOfASnapshotOnAFullDisk(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3, noSnapshots, func(cfg *replica.Config) { cfg.SnapshotRate = 1 << 20 })
		hasPart := func() bool {
			names, err := c.Disk(3).List(filepath.Join(c.Dir(3), "snapshots", "0"))
			return err == nil && strings.Contains(fmt.Sprint(names), ".part")
		}
		c.machines[1].padding.Store(1 << 20)
		c.flaw(1)
		c.report(2, 3)
		c.fillLogs(2, 3)
		c.Member(1).ReportFlaw(nil)
		require.Eventually(t, hasPart, time.Minute, tick)
		c.CutOff(3)
		require.Eventually(t, func() bool { return !hasPart() }, 5*time.Minute, time.Second)
		require.Contains(t, statusOf(c.Member(3)).Unready, "corrupt")
	})
}

// The twin: these disks have no room for the snapshot either, but their logs can still grow.
func TestMendThatLacksDiskSpaceKeepsTheClusterWritable(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3, noSnapshots)
		var fits atomic.Bool
		for _, id := range []uint64{2, 3} {
			c.restart(id, func() {
				synctest.Wait()
				c.Disk(id).Fault = func(op memfs.Op) error {
					if isFetched(op) && !fits.Load() {
						return syscall.ENOSPC
					}
					return nil
				}
			})
		}
		c.report(2, 3)
		c.writeOverLimit()
		c.neededRoom(3)
		fits.Store(true)
		c.requireRepaired()
	})
}

// A database may be much larger than its snapshot. The twin is "crash in Restore" in TestMendAfterEachKindOfDamage.
func TestMendWhoseRestoreLacksDiskSpaceKeepsItsVote(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, restarts := range map[string]bool{"running": false, "after a restart": true} {
		runInBubble(t, name, func(t *testing.T) {
			c := newRotCluster(t, 3, noSnapshots)
			c.flaw(1)
			c.report(2, 3)
			c.fillLogs(2, 3)
			c.failRestores(syscall.ENOSPC, 2, 3)
			c.Member(1).ReportFlaw(nil)
			time.Sleep(10 * time.Second)
			for _, id := range []uint64{2, 3} {
				if restarts {
					c.restart(id, func() {})
				}
				require.NoError(t, c.Member(id).Err())
				c.unready(id, syscall.ENOSPC.Error())
			}
			require.NoError(t, c.Member(1).Read(within(t, time.Minute), func(*rotting) {}))
			c.cure()
			c.requireRepaired()
		})
	}
}

func TestMendWhileAnotherGroupHasFilledTheLog(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3, noSnapshots)
		h.startEach(1, 1, 2, 3)
		h.add(3, 1, 1)
		members := map[uint64]*replica.Member[*rotting, []byte, int]{}
		for id := uint64(1); id <= 3; id++ {
			m, err := replica.Start(t.Context(), h.hosts[id], replica.Group{ID: 2}, &rotting{})
			require.NoError(t, err)
			members[id] = m
		}
		require.NoError(t, members[1].Lead(within(t, time.Minute), 1))
		members[1].ReportFlaw(errors.New("a block cannot be read")) // so this group stays corrupt
		setCapacity(h.Disk(2), smallDisk)
		setCapacity(h.Disk(3), smallDisk)
		members[2].ReportDamage(nil)
		members[3].ReportDamage(nil)
		for ; !isFull(statusOf(members[3])); time.Sleep(200 * time.Millisecond) {
			_, err := members[1].Do(within(t, time.Minute), make([]byte, 1<<20))
			require.NoError(t, err)
		}

		m := h.members[3][1]
		m.ReportDamage(nil)
		time.Sleep(10 * time.Second)
		require.NotContains(t, statusOf(m).Unready, "corrupt")
		require.EqualValues(t, 1, m.Metrics().SnapshotsReceived)
		require.True(t, isFull(statusOf(m)))
		require.Contains(t, statusOf(members[3]).Unready, "corrupt")
	})
}
