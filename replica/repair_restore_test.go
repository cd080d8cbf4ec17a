//go:build slow

package replica_test

import (
	"fmt"
	"math/rand/v2"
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

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/replica"
)

// failRestores sets the result of Restore.
func (c *rotCluster) failRestores(err error, ids ...uint64) {
	for _, id := range ids {
		m := c.machines[id]
		m.with(func() { m.restoreErr = err })
	}
}

// faultyDisk restarts a member on a disk whose operations pass through fault.
func (c *rotCluster) faultyDisk(id uint64, fault func(memfs.Op) error) {
	c.restart(id, func() {
		synctest.Wait()
		c.Disk(id).Fault = fault
	})
}

func (c *rotCluster) requireCount(ids ...uint64) {
	c.t.Helper()
	for _, id := range ids {
		require.NoError(c.t, c.Member(id).Read(within(c.t, time.Minute), func(r *rotting) { assert.Equal(c.t, c.count, r.count) }))
	}
}

// Both followers have received a snapshot that they fail to restore. Then the only intact member dies, while it
// might send another one.
func TestMendKeepsItsSnapshotUntilItIsRestored(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for cause, err := range map[string]error{"no space": syscall.ENOSPC, "no descriptor": syscall.EMFILE, "corruption": errRot} {
		for name, restarts := range map[string]struct{ before, after bool }{
			"running": {}, "restart before the cure": {before: true}, "restart after the cure": {after: true},
		} {
			runInBubble(t, cause+"/"+name, func(t *testing.T) {
				c := newRotCluster(t, 3)
				var transfersFail atomic.Bool
				for _, id := range []uint64{2, 3} {
					c.faultyDisk(id, func(op memfs.Op) error {
						if isFetched(op) && transfersFail.Load() {
							return syscall.EIO
						}
						return nil
					})
				}
				restart := func(wanted bool) {
					for _, id := range []uint64{2, 3} {
						if wanted {
							c.Crash(id)
							c.Start(id)
						}
					}
				}
				c.failRestores(err, 2, 3)
				c.report(2, 3)
				time.Sleep(time.Second)
				transfersFail.Store(true)
				restart(restarts.before)
				for range 3 { // the members must apply these after the snapshot
					c.write(1, 1)
				}
				time.Sleep(20 * time.Second)
				c.Crash(1)
				time.Sleep(time.Minute)
				c.failRestores(nil, 2, 3)
				restart(restarts.after)
				c.requireCount(2, 3)
				transfersFail.Store(false)
				c.Start(1)
				c.requireRepaired()
			})
		}
	}
}

func TestMendThatLacksDiskSpaceRepeatsOnlyTheRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3)
		_, files := c.watchFetches(3, nil)
		c.failRestores(syscall.ENOSPC, 3)
		c.report(3)
		time.Sleep(time.Second)
		opened := files.Load()
		for range 20 {
			c.write(1, 1)
			time.Sleep(time.Second)
		}
		c.neededRoom(3)
		assert.Equal(t, opened, files.Load())
		c.machines[3].with(func() { assert.InDelta(t, 8, c.machines[3].restores, 3, "the pauses grow") })
		c.cure()
		c.requireRepaired()
	})
}

func TestMendThatLacksDiskSpaceForItsRestoreKeepsTheClusterWritable(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3, noSnapshots)
		c.failRestores(syscall.ENOSPC, 2, 3)
		c.report(2, 3)
		c.writeOverLimit()
		c.cure()
		c.requireRepaired()
	})
}

// The member has the file, but cannot even record that its restore begins.
func TestMendFindsItsSnapshotAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3)
		var full atomic.Bool
		c.faultyDisk(3, func(op memfs.Op) error {
			if op.Kind == memfs.Rename && strings.Contains(op.Name, "replica.") && full.Load() {
				return syscall.ENOSPC
			}
			return nil
		})
		full.Store(true)
		c.report(3)
		c.neededRoom(3)
		for id := range c.machines {
			c.Crash(id)
		}
		full.Store(false)
		require.NoError(t, c.Start(3).ReadLocal(within(t, time.Minute), func(r *rotting) { assert.Equal(t, c.count, r.count) }))
	})
}

// The twins: in these cases, the snapshot is of no use, and the member must fetch another one.
func TestMendReplacesASnapshotThatCannotHelp(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*rotCluster){
		"the file is corrupt": func(c *rotCluster) { spoilSnapshots(c.t, c.Network, 3, 0) },
		"a backup was restored": func(c *rotCluster) {
			var backup strings.Builder
			require.NoError(c.t, c.Member(1).Backup(c.t.Context(), &backup))
			c.write(1, 1)
			c.count--
			require.NoError(c.t, c.Member(1).Restore(within(c.t, time.Minute), strings.NewReader(backup.String()), &rotting{}))
		},
		"the leader has compacted its log": func(c *rotCluster) {
			c.CutOff(3)
			time.Sleep(300 * tick)
			for range 3 {
				c.write(1, 1)
				require.NoError(c.t, c.Member(1).Snapshot(c.t.Context()))
			}
			c.Heal()
			time.Sleep(time.Second)
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newRotCluster(t, 3)
			c.failRestores(syscall.ENOSPC, 3)
			c.report(3)
			c.neededRoom(3)
			fault(c)
			c.cure()
			c.requireRepaired()
		})
	}
}

func TestRecoverRefusesAMemberThatRejectsItsSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3)
		c.failRepairs(3)
		c.report(3)
		time.Sleep(time.Second)
		c.Crash(1)
		c.Crash(2)
		for range 2 {
			c.restart(3, func() {
				_, err := replica.Recover(c.Dir(3))
				require.ErrorIs(t, err, raft.ErrDataLoss)
			})
		}
	})
}

// A member that is recovered while it waits for disk space has no other one to ask.
func TestLoneMemberWaitsForSpaceToRestoreItsSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3)
		c.failRestores(syscall.ENOSPC, 3)
		c.report(3)
		c.neededRoom(3)
		c.write(1, 1)
		time.Sleep(time.Second)
		c.Crash(1)
		c.Crash(2)
		c.restart(3, func() {
			_, err := replica.Recover(c.Dir(3))
			require.NoError(t, err)
		})
		time.Sleep(time.Minute)
		c.neededRoom(3)
		c.failRestores(nil, 3)
		c.requireCount(3)
	})
}

// An own snapshot may be older than the damage.
func TestTransferDeletesOnlyCorruptFilesBeforeItEnds(t *testing.T) {
	for name, corrupt := range map[string]bool{"intact": false, "corrupt": true} {
		runInBubble(t, name, func(t *testing.T) {
			c := newRotCluster(t, 3)
			c.report(3) // so member 1 writes a whole snapshot
			c.requireRepaired()
			files := func() []string {
				names, err := c.Disk(1).List(filepath.Join(c.Dir(1), "snapshots", "0"))
				require.NoError(t, err)
				return slices.DeleteFunc(names, func(name string) bool { return filepath.Ext(name) != ".snap" })
			}
			before := files()
			c.CutOff(1)
			c.report(1)
			c.restart(1, func() {
				synctest.Wait()
				c.Disk(1).Fault = func(op memfs.Op) error {
					if isFetched(op) {
						return syscall.EIO
					}
					return nil
				}
				if corrupt {
					spoilSnapshots(t, c.Network, 1, 0)
					before = []string{}
				}
			})
			c.Heal()
			time.Sleep(10 * time.Second)
			assert.ElementsMatch(t, before, files())
		})
	}
}

func TestPinnerKeepsItsSnapshotOnASmallDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newPinCluster(t)
		c.write()
		var transfersFail atomic.Bool
		require.NoError(t, c.Stop(3))
		synctest.Wait()
		c.Disk(3).Fault = func(op memfs.Op) error {
			if isFetched(op) && transfersFail.Load() {
				return syscall.ENOSPC
			}
			return nil
		}
		m, err := c.Open(3, func(string) *pinning {
			free := new(atomic.Int64)
			free.Store(10 << 20)
			disk.Mount(c.Dir(3), measuredDisk{FS: disk.Of(c.Dir(3)), free: free})
			return c.watched
		})
		require.NoError(t, err)
		c.watched.restoreErr.Store(&errRot)
		m.ReportDamage(nil)
		time.Sleep(10 * time.Second)
		transfersFail.Store(true)
		c.write()
		time.Sleep(2 * time.Minute)
		require.True(t, c.hasState())

		c.watched.restoreErr.Store(nil)
		c.Crash(1)
		c.Crash(2)
		require.NoError(t, m.ReadLocal(within(t, 2*time.Minute), func(*pinning) {}))
	})
}

// For ten minutes, repairs of both followers fail in changing ways, and members crash. The leader then dies for good.
func TestMendSurvivesTenMinutesOfFailures(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for _, seed := range tier.Seeds(tier.Size(2, 16)) {
		runInBubble(t, fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			c := newRotCluster(t, 3, noSnapshots)
			var failing atomic.Value // the kind of disk operation that lacks space
			for _, id := range []uint64{2, 3} {
				c.faultyDisk(id, func(op memfs.Op) error {
					ofRepair := slices.Contains([]string{".part", ".good"}, filepath.Ext(op.Name)) || strings.Contains(op.Name, "replica.")
					if ofRepair && op.Kind == failing.Load() {
						return syscall.ENOSPC
					}
					return nil
				})
			}
			c.failRestores(syscall.ENOSPC, 2, 3)
			c.report(2, 3)
			c.neededRoom(2)
			c.neededRoom(3)
			for end := time.Now().Add(10 * time.Minute); time.Now().Before(end); {
				id := 2 + random.Uint64N(2)
				switch random.IntN(5) {
				case 0:
					c.failRestores([]error{syscall.ENOSPC, syscall.EMFILE, errRot}[random.IntN(3)], id)
				case 1:
					failing.Store([]memfs.OpKind{"", memfs.Write, memfs.Rename}[random.IntN(3)])
				case 2:
					c.Crash(id)
					c.Start(id)
				default:
					c.write(1, 1)
				}
				time.Sleep(time.Duration(random.Int64N(int64(10 * time.Second))))
			}
			c.Crash(1)
			failing.Store(memfs.OpKind(""))
			c.failRestores(nil, 2, 3)
			c.requireCount(2, 3)
		})
	}
}
