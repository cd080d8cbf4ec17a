package replica_test

import (
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/replica"
)

func TestGroupsOnOneHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 4)
		h.start(1, 1, 2, 3)
		h.start(2, 2, 3, 4)
		h.start(1<<40, 1, 4, 2)
		for i := range 5 {
			h.add(1, 1, i+1)
			h.add(2, 2, i+1)
			h.add(4, 1<<40, i+1)
		}
		assert.Equal(t, []uint64{1, 2, 1 << 40}, h.hosts[2].Groups())

		// A host goes on with all its groups after a restart.
		h.close(2)
		h.add(1, 1, 6)
		h.open(2)
		assert.Equal(t, []uint64{1, 2, 1 << 40}, h.hosts[2].Groups())
		for _, group := range h.hosts[2].Groups() {
			h.start(group, 2)
		}
		h.add(2, 1, 7)
		h.add(2, 2, 6)
		h.add(2, 1<<40, 6)
	})
}

// gated is a state machine whose commands wait until the gate is open.
type gated struct {
	*last
	gate chan struct{}
}

func (g gated) Apply([]byte) int { <-g.gate; return 0 }

// A slow command must not delay other groups, even though the worker usually applies the commands
// of several groups one after the other.
func TestCommandDelaysNoOtherGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := newHosts(t, 1).hosts[1]
		const groups = 8
		closed, gate := make(chan struct{}), make(chan struct{}, 1)
		close(closed)
		var members [groups]*replica.Member[gated, []byte, int]
		for i := range members {
			machine := gated{&last{}, closed}
			if i == groups/2 {
				machine.gate = gate
			}
			var err error
			members[i], err = replica.Start(t.Context(), host, replica.Group{ID: uint64(i) + 1}, machine)
			require.NoError(t, err)
		}
		for range 20 {
			var slow, others sync.WaitGroup
			for i, m := range members {
				running := &others
				if i == groups/2 {
					running = &slow
				}
				running.Go(func() {
					_, err := m.Do(within(t, 20*time.Second), nil)
					assert.NoError(t, err)
				})
			}
			others.Wait()
			gate <- struct{}{}
			slow.Wait()
		}
	})
}

func TestGroupRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3)
		h.start(1, 1, 2, 3)
		_, err := replica.Start(t.Context(), h.hosts[1], replica.Group{ID: 1}, Counters{})
		require.ErrorIs(t, err, replica.ErrConfig, "the group is still running")
		for i := range 10 {
			id := uint64(i%3) + 1
			h.add(id, 1, i+1)
			require.NoError(t, h.members[id][1].Close())
			h.startOn(id, replica.Group{ID: 1})
		}
	})
}

// After a failure of the log, no group of the host can write. So all groups must end, including idle
// groups on workers that have not seen a write fail.
func TestHostEndsAllGroupsWhenLogFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
		h := newHosts(t, 1)
		h.close(1)
		var failing atomic.Bool
		h.Disk(1).Fault = func(memfs.Op) error {
			if failing.Load() {
				return errors.New("the disk has failed")
			}
			return nil
		}
		h.open(1)
		h.startEach(4, 1)
		h.addEach(4, 1, 1)
		failing.Store(true)
		_, err := h.members[1][1].Do(within(t, 10*time.Second), Add{"visits", 1})
		require.Error(t, err)
		require.Eventually(t, func() bool { return h.hosts[1].Metrics().Running == 0 }, 10*time.Second, time.Millisecond)
		h.Kill(1) // it cannot close its log
	})
}

func TestRemovalOfUnknownGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 1)
		require.ErrorIs(t, h.hosts[1].Remove(17), replica.ErrConfig)
		h.start(17, 1)
		h.add(1, 17, 1)
	})
}

// A host must be able to remove a group for which it has stored little or nothing. That happens if
// a member is started in order to move a group to this host, and the move is then given up.
func TestRemovalOfGroupThatNeverBegan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 4)
		h.start(1, 1, 2, 3)
		h.add(1, 1, 1)
		h.startOn(4, replica.Group{ID: 1}) // it gets answers, but is not added
		h.startOn(4, replica.Group{ID: 2}) // it gets none: no other host runs group 2
		require.EventuallyWithT(t, func(soon *assert.CollectT) {
			assert.ErrorContains(soon, h.members[4][1].Read(within(t, 20*time.Millisecond), func(Counters) {}), "has not been added")
		}, 10*time.Second, time.Millisecond)
		for group, m := range h.members[4] {
			require.NoError(t, m.Close())
			require.NoError(t, h.hosts[4].Remove(group))
		}
		assert.Empty(t, h.hosts[4].Groups())
	})
}

func TestGroupRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 4)
		h.start(1, 1, 2, 3)
		h.start(2, 1, 2, 3)
		h.add(1, 1, 1)
		h.add(1, 2, 1)
		require.ErrorIs(t, h.hosts[3].Remove(1), replica.ErrConfig, "the group is still running")

		// The group moves from host 3 to host 4.
		h.startOn(4, replica.Group{ID: 1})
		require.NoError(t, h.members[1][1].Replace(within(t, 20*time.Second), 3, 4, h.Address(4)))
		h.add(4, 1, 2)
		<-h.members[3][1].Done()
		require.ErrorIs(t, h.members[3][1].Err(), replica.ErrRemoved)
		require.NoError(t, h.hosts[3].Remove(1))
		require.NoError(t, h.hosts[3].Remove(1))
		h.add(3, 2, 2)

		for range 2 {
			assert.Equal(t, []uint64{2}, h.hosts[3].Groups())
			_, err := replica.Start(t.Context(), h.hosts[3], replica.Group{ID: 1}, Counters{})
			require.ErrorIs(t, err, replica.ErrRemoved)
			h.close(3)
			h.open(3)
		}
	})
}

// A host's old address must not replace its new one, even if some group still names the old one.
//
// Here group 1 keeps the old address of host 3, because host 3 is removed from that group before it
// moves. Host 1 stores only one address per host, for all groups. It must still reach host 3 after
// group 1 gets a new leader, and after host 1 restarts a group.
func TestHostMoveAfterRemovalFromAnotherGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3, func(cfg *replica.Config) {
			if cfg.ID == 1 {
				cfg.Priority = 1 // so that group 2 keeps its leader
			}
		})
		h.start(1, 1, 2, 3)
		h.start(2, 1, 2, 3)
		h.start(3, 1, 2) // host 3 has no member in group 3
		h.addEach(3, 1, 1)
		ctx := within(t, 40*time.Second)
		require.NoError(t, h.members[1][2].Lead(ctx, 1))
		require.NoError(t, h.members[1][1].Remove(ctx, 3))
		<-h.members[3][1].Done()
		const address = "moved"
		require.NoError(t, h.members[1][2].Move(ctx, 3, address))
		require.NoError(t, h.members[1][1].Lead(ctx, 2)) // host 1 has a higher priority, so it soon leads again
		restart := func() error {
			h.close(3)
			h.open(3, at(address))
			h.startOn(3, replica.Group{ID: 2, Members: map[uint64]string{3: address}})
			return h.members[3][2].Read(within(t, 5*time.Second), func(Counters) {})
		}
		require.NoError(t, restart())
		for _, group := range []uint64{3, 1} {
			require.NoError(t, h.members[1][group].Close())
			h.startOn(1, replica.Group{ID: group})
			assert.NoError(t, restart(), "group %d", group)
		}
	})
}

func TestRecoverGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3)
		h.startEach(3, 1, 2, 3)
		for i := range 5 {
			h.addEach(3, 1, i+1)
		}
		for id := range uint64(3) {
			h.close(id + 1)
		}
		dir := h.Dir(1)
		_, err := replica.Recover(dir) // must fail: it would lock out the other hosts, and group 3 still needs them
		require.ErrorIs(t, err, replica.ErrConfig)
		_, err = replica.RecoverGroups(dir, 4)
		require.ErrorContains(t, err, "group 4")
		for range 2 { // the call must succeed a second time, because callers repeat it after an error
			recovered, err := replica.RecoverGroups(dir, 1, 2)
			require.NoError(t, err)
			require.Len(t, recovered, 2)
			require.EqualValues(t, 1, recovered[2].ID)
		}
		h.open(1)
		h.startEach(3, 1)
		h.addEach(2, 1, 6)

		// Hosts 2 and 3 come back. Their members of the recovered groups must end with ErrRemoved.
		for _, id := range []uint64{2, 3} {
			h.open(id)
			h.startEach(3, id)
		}
		h.add(1, 3, 6)
		for _, id := range []uint64{2, 3} {
			for group := range uint64(2) {
				require.ErrorIs(t, ended(t, h.members[id][group+1]), replica.ErrRemoved)
			}
		}
		h.addEach(2, 1, 7)
	})
}
