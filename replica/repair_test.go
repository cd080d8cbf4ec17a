//go:build slow

package replica_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/layer"
)

var errRot = fmt.Errorf("%w: a block is rotten", raft.ErrDataLoss)

// rotting is a Persistent machine that counts its commands. The value is its own disk, and outlives its member.
type rotting struct {
	mu                       sync.Mutex
	count, pending, restores int
	index, synced            uint64
	// finder is the method that notices the damage. Restore ends that, unless it returns restoreErr.
	finder     string
	restoreErr error
	// restoreTime is the duration of each Restore. It reads its input after half of that.
	restoreTime atomic.Int64
	// padding is the number of blanks that follow the count in a snapshot.
	padding atomic.Int64
}

func (r *rotting) do(method string, f func()) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if method == r.finder {
		return errRot
	}
	f()
	return nil
}

func (r *rotting) with(f func()) { _ = r.do("none", f) }

func (r *rotting) rot(finder string) { r.with(func() { r.count, r.finder = -1000, finder }) }

func (r *rotting) Apply([]byte) (count int) {
	r.with(func() { r.pending++; count = r.count + r.pending })
	return count
}

func (r *rotting) Applied() (index uint64, err error) {
	err = r.do("Applied", func() { index, r.pending = r.index, 0 })
	return index, err
}

func (r *rotting) Commit(index uint64) error {
	if index == 0 {
		r.with(func() { r.finder = "" })
	}
	return r.do("Commit", func() { r.count, r.pending, r.index = r.count+r.pending, 0, index })
}

func (r *rotting) Sync() error { return r.do("Sync", func() { r.synced = r.index }) }

func (r *rotting) Snapshot() (func(io.Writer) error, error) {
	var count int
	err := r.do("Snapshot", func() { count = r.count })
	return func(w io.Writer) error {
		err := json.NewEncoder(w).Encode(count)
		if n := r.padding.Load(); err == nil && n > 0 {
			_, err = io.WriteString(w, strings.Repeat(" ", int(n)))
		}
		return errors.Join(err, r.do("function", func() {}))
	}, err
}

func (r *rotting) Restore(from io.Reader) (err error) {
	half := time.Duration(r.restoreTime.Load()) / 2
	time.Sleep(half)
	defer time.Sleep(half)
	r.with(func() {
		r.restores++
		if err = r.restoreErr; err == nil {
			err = json.NewDecoder(from).Decode(&r.count)
		}
	})
	return err
}

// rotCluster is a cluster of such machines, whose logs were cut. Member 1 leads at first.
type rotCluster struct {
	*rafttest.Cluster[*rotting, []byte, int]
	t        *testing.T
	machines map[uint64]*rotting
	count    int
}

func newRotCluster(t *testing.T, n int, configure ...func(*replica.Config)) *rotCluster {
	c, byDir := &rotCluster{t: t, machines: map[uint64]*rotting{}}, map[string]*rotting{}
	c.Cluster = rafttest.NewCluster(t, n, func(dir string) *rotting {
		if byDir[dir] == nil {
			byDir[dir] = &rotting{}
			c.machines[uint64(len(byDir))] = byDir[dir]
		}
		return byDir[dir]
	}, append(configure, func(cfg *replica.Config) { cfg.Tick = tick })...)
	for range 3 {
		c.write(1, 1)
		for id := range c.machines {
			require.NoError(t, c.Member(id).Snapshot(within(t, time.Minute)))
		}
	}
	require.NoError(t, c.Member(1).Lead(within(t, time.Minute), c.Member(1).Status().ID))
	time.Sleep(time.Second)
	return c
}

func (c *rotCluster) write(id uint64, size int) {
	c.t.Helper()
	c.count++
	got, err := c.Member(id).Do(within(c.t, time.Minute), make([]byte, size))
	require.NoError(c.t, err)
	require.Equal(c.t, c.count, got)
}

func (c *rotCluster) report(ids ...uint64) {
	for _, id := range ids {
		member, machine := c.Member(id), c.machines[id]
		machine.with(func() { // so that the repair cannot come between these two
			member.ReportDamage(errors.New("a block is rotten"))
			machine.count, machine.finder = -1000, ""
		})
	}
}

// restart calls `meanwhile` while the member is down.
func (c *rotCluster) restart(id uint64, meanwhile func()) {
	_ = c.Stop(id) // it may have ended
	meanwhile()
	c.Start(id)
}

func (c *rotCluster) unready(id uint64, why string) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(t *assert.CollectT) { assert.Regexp(t, why, c.Member(id).Status().Unready) }, 20*time.Second, tick)
}

func (c *rotCluster) requireRepaired() {
	c.t.Helper()
	for id := range c.machines {
		c.unready(id, "^$")
		require.NoError(c.t, c.Member(id).Read(within(c.t, time.Minute), func(r *rotting) { assert.Equal(c.t, c.count, r.count) }))
	}
	time.Sleep(time.Second)
	for id := range c.machines {
		c.write(id, 1)
		require.Empty(c.t, statusOf(c.Member(id)).Warnings)
	}
}

func (c *rotCluster) deleteMark(id uint64) {
	require.NoError(c.t, c.Disk(id).Remove(filepath.Join(c.Dir(id), "replica.damaged-0")))
}

// spoilSnapshots flips a bit in each snapshot file of a group.
func spoilSnapshots(t *testing.T, n *rafttest.Network, id, group uint64) {
	dir := filepath.Join(n.Dir(id), "snapshots", fmt.Sprint(group))
	names, err := n.Disk(id).List(dir)
	require.NoError(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, ".snap") {
			n.Disk(id).Flip(filepath.Join(dir, name), 30, 1)
		}
	}
}

func TestMendAfterEachKindOfDamage(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	foundBy := func(finder string, call func(*rotCluster) error) func(*rotCluster) {
		return func(c *rotCluster) {
			c.write(1, 1)
			c.machines[1].rot(finder)
			require.ErrorIs(c.t, call(c), raft.ErrDataLoss)
		}
	}
	for name, damage := range map[string]func(*rotCluster){
		"follower":    func(c *rotCluster) { c.report(3) },
		"leader":      func(c *rotCluster) { c.report(1) },
		"two at once": func(c *rotCluster) { c.report(1, 2) },
		"sender too":  func(c *rotCluster) { c.machines[1].rot("function"); c.report(3) },
		"Applied":     func(c *rotCluster) { c.restart(3, func() { c.machines[3].rot("Applied") }) },
		"files":       func(c *rotCluster) { c.restart(3, func() { spoilSnapshots(c.t, c.Network, 3, 0) }) },
		"Sync":        foundBy("Sync", func(c *rotCluster) error { return c.Member(1).Snapshot(c.t.Context()) }),
		"Backup":      foundBy("Snapshot", func(c *rotCluster) error { return c.Member(1).Backup(c.t.Context(), io.Discard) }),
		"Verify":      foundBy("function", func(c *rotCluster) error { return c.Member(1).Verify(c.t.Context()) }),
		"Commit": foundBy("Commit", func(c *rotCluster) error {
			c.count++
			_, err := c.Member(1).Do(c.t.Context(), nil)
			require.ErrorIs(c.t, err, replica.ErrUnknownOutcome)
			return err
		}),
		"non-voter": func(c *rotCluster) {
			require.NoError(c.t, c.Member(1).Add(c.t.Context(), c.Member(3).Status().ID, c.Address(3), replica.NonVoter))
			c.report(3)
		},
		"all but a non-voter": func(c *rotCluster) {
			require.NoError(c.t, c.Member(1).Add(c.t.Context(), c.Member(3).Status().ID, c.Address(3), replica.NonVoter))
			c.report(1, 2)
		},
		"the good member has the shortest log": func(c *rotCluster) {
			require.NoError(c.t, c.Stop(3))
			c.write(1, 1)
			c.write(2, 1)
			c.report(1, 2)
			c.restart(1, func() { spoilSnapshots(c.t, c.Network, 1, 0) })
			c.restart(2, func() { spoilSnapshots(c.t, c.Network, 2, 0) })
			c.unready(1, "no member .* does not respond")
			c.Start(3)
		},
		"leader that waits": func(c *rotCluster) {
			bad := c.machines[1]
			bad.with(func() { bad.restoreErr = errRot })
			lead, err := c.Member(1).Leading(c.t.Context())
			require.NoError(c.t, err)
			c.report(1)
			<-lead.Done()
			c.write(2, 1)
			require.NotEqual(c.t, c.Member(1).Status().ID, statusOf(c.Member(2)).Leader)
			bad.with(func() { bad.restoreErr = nil })
		},
		"the file of an interrupted restore": func(c *rotCluster) {
			c.restart(3, func() {
				c.machines[3].index = 0
				dir := filepath.Join(c.Dir(3), "snapshots", "0")
				names, err := c.Disk(3).List(dir)
				require.NoError(c.t, err)
				names = slices.DeleteFunc(names, func(name string) bool { return filepath.Ext(name) != ".snap" })
				c.Disk(3).Truncate(filepath.Join(dir, slices.Max(names)), 30)
			})
		},
		"crash in Restore": func(c *rotCluster) {
			c.machines[3].with(func() { c.machines[3].restoreErr = io.ErrClosedPipe })
			c.report(3)
			<-c.Member(3).Done()
			c.Crash(3)
			c.CutOff(3)
			c.machines[3].restoreErr = nil
			require.NoError(c.t, c.Start(3).ReadLocal(within(c.t, time.Second), func(r *rotting) { assert.Equal(c.t, c.count, r.count) }))
			c.Heal()
		},
	} {
		for setting, configure := range map[string]func(*replica.Config){"Peers": rafttest.Peers(3), "resting": func(cfg *replica.Config) { cfg.Quiesce = true }} {
			runInBubble(t, name+"/"+setting, func(t *testing.T) {
				c := newRotCluster(t, 3, configure)
				damage(c)
				time.Sleep(2 * time.Second)
				c.requireRepaired()
			})
		}
	}
}

func TestMendIsDurableBeforeTheMemberServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3)
		c.write(3, 1)
		c.report(3)
		require.NoError(t, c.Member(3).ReadLocal(within(t, time.Minute), func(r *rotting) { assert.Equal(t, r.index, r.synced) }))
	})
}

func TestMendWaitsAndSaysWhyIfAllAreDamaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3)
		c.CutOff(1) // or a member that has not reported yet would repair it
		c.CutOff(2)
		for id := uint64(1); id <= 3; id++ {
			c.report(id)
			synctest.Wait()
		}
		c.Heal()
		c.Crash(1)
		m := c.Start(1)
		c.unready(1, "no member.*also has a corrupt state.*delete .*replica.damaged-0")
		require.Equal(t, "a block is rotten", private.Message(m.Status().MachineError))
		time.Sleep(time.Second)
		require.Zero(t, m.Status().Leader)
		require.Equal(t, "its state is damaged", m.Status().Members[1].Trouble)
		require.ErrorContains(t, m.ReadLocal(within(t, time.Second), func(*rotting) { t.Error("the damaged state was read") }), "corrupt")
		_, err := m.Do(within(t, time.Second), nil)
		require.ErrorIs(t, err, replica.ErrNoEffect)
		for _, err := range []error{m.Backup(t.Context(), io.Discard), m.Verify(t.Context()), m.Snapshot(t.Context())} {
			require.ErrorIs(t, err, raft.ErrDataLoss)
		}
		c.restart(1, func() { c.machines[1].count = c.count; c.deleteMark(1) })
		c.requireRepaired()
	})
}

// The twin is in package raftsql: TestBackupAndRestoreGiveUpOnUnfitMember.
func TestUnlessStuckWaitsForASlowRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3)
		c.machines[3].restoreTime.Store(int64(14 * time.Second))
		c.report(3)
		m := c.Member(3)
		require.NoError(t, layer.Of(m).UnlessStuck(t.Context(), func(ctx context.Context) error { return m.Read(ctx, func(*rotting) {}) }))
	})
}

func TestMendEndsALoneMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 1)
		setCapacity(c.Disk(1), 1)
		c.report(1)
		<-c.Member(1).Done()
		require.ErrorIs(t, c.Stop(1), raft.ErrDataLoss)
		c.Disk(1).Capacity = 0
		_, err := c.Open(1, func(string) *rotting { return c.machines[1] })
		require.ErrorIs(t, err, raft.ErrDataLoss)
		c.machines[1].count = c.count
		c.deleteMark(1)
		c.Start(1)
		c.requireRepaired()
	})
}

func TestMendFollowsARefusedRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3)
		c.CutOff(3) // or it might be mended before it stops
		c.report(3)
		c.restart(3, func() {
			c.Heal()
			_, err := replica.Recover(c.Dir(3))
			require.ErrorIs(t, err, raft.ErrDataLoss)
			require.ErrorIs(t, replica.RecoverBefore(c.Dir(3), 1), raft.ErrDataLoss)
		})
		c.requireRepaired()
	})
}

func TestMendIsNeedlessWithoutSnapshotFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 1)
		c.restart(1, func() { spoilSnapshots(t, c.Network, 1, 0) })
		c.requireRepaired()

		c = newRotCluster(t, 3)
		c.Kill(2)
		c.Kill(3)
		c.restart(1, func() {
			spoilSnapshots(t, c.Network, 1, 0)
			_, err := replica.Recover(c.Dir(1))
			require.NoError(t, err)
		})
		c.write(1, 1)
	})
}

// After a restore, the lost file may have been the only durable copy of the state.
func TestMachineIsSyncedBeforeItStandsInForSnapshotFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 1)
		m := c.machines[1]
		c.restart(1, func() {
			spoilSnapshots(t, c.Network, 1, 0)
			m.with(func() { m.synced = 0 })
		})
		m.with(func() { assert.NotZero(t, m.synced) })
	})
}

func TestMendBeginsIfTheSyncAtTheStartFindsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3)
		c.restart(2, func() {
			spoilSnapshots(t, c.Network, 2, 0)
			c.machines[2].rot("Sync")
		})
		c.requireRepaired()
	})
}

// Only the log of member 2 reaches back to that of the healthy member.
func TestMendingLeaderGivesWayIfItCannotHelp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3)
		c.Kill(3)
		time.Sleep(300 * tick)
		for range 3 {
			c.write(1, 1)
			require.NoError(t, c.Member(1).Snapshot(t.Context()))
		}
		time.Sleep(20 * tick)
		c.CutOff(2)
		c.report(1, 2)
		c.Start(3)
		time.Sleep(200 * tick)
		c.Heal()
		c.requireRepaired()
	})
}

// Each operation on the marks fails in turn.
func TestMendOutlastsAShortage(t *testing.T) {
	t.Parallel()
	for at := range int64(6) {
		runInBubble(t, fmt.Sprint(at), func(t *testing.T) {
			c := newRotCluster(t, 3)
			var calls atomic.Int64
			var armed atomic.Bool
			c.restart(3, func() {
				dir := c.Dir(3)
				c.Disk(3).OpenFault = func(name string) error {
					ofMark := name == dir || strings.HasPrefix(filepath.Base(name), "replica.")
					if armed.Load() && ofMark && calls.Add(1) == at+1 {
						return syscall.EMFILE
					}
					return nil
				}
			})
			armed.Store(true)
			c.report(3)
			c.requireRepaired()
		})
	}
}

func TestMendThatFailsPausesAndLimitsTheLog(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRotCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes = 1 << 30 })
		bad := c.machines[3]
		bad.with(func() { bad.restoreErr = errRot })
		c.report(3)
		time.Sleep(8 * time.Second)
		bad.with(func() { assert.Less(t, bad.restores, 8) })
		require.Contains(t, statusOf(c.Member(2)).MustStay, "damaged")
		require.ErrorIs(t, c.Member(1).Remove(within(t, time.Second), 2), replica.ErrNoEffect)
		c.restart(2, func() { c.write(1, 1) })
		for range 20 {
			c.write(1, 1<<20)
		}
		time.Sleep(time.Second)
		require.Less(t, statusOf(c.Member(3)).LastIndex, statusOf(c.Member(1)).LastIndex)
		bad.with(func() { bad.restoreErr = nil })
		c.requireRepaired()
	})
}

func TestMendGroupsOfAHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups = 20
		h := newHosts(t, 3, func(cfg *replica.Config) { cfg.Quiesce = true })
		h.startEach(groups, 1, 2, 3)
		for visits := 1; visits <= 3; visits++ {
			h.addEach(groups, 3, visits)
			for _, m := range h.members[3] {
				require.NoError(t, m.Snapshot(t.Context()))
			}
		}
		h.close(3)
		h.open(3)
		for group := uint64(1); group <= groups; group++ {
			spoilSnapshots(t, h.Network, 3, group)
			h.startOn(3, replica.Group{ID: group})
			h.members[2][group].ReportDamage(nil)
		}
		h.addEach(groups, 3, 4)
		h.addEach(groups, 2, 5)
	})
}

// setCapacity changes a disk that is in use.
func setCapacity(files *memfs.FS, bytes int64) {
	synctest.Wait()
	files.Capacity = bytes
	files.Ops() // takes the lock of the disk, so that the change happens before the next operation
}
