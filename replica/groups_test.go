package replica_test

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// hosts are the hosts of this process, by id, with the counters that run on them.
type hosts struct {
	t       *testing.T
	hosts   map[uint64]*replica.Host
	configs map[uint64]replica.Config
	members map[uint64]map[uint64]*counterMember // by host and group
}

func newHosts(t *testing.T, n int, change ...func(*replica.Config)) *hosts {
	h := &hosts{t: t, hosts: map[uint64]*replica.Host{}, members: map[uint64]map[uint64]*counterMember{}}
	h.configs = configs(t, n, change...)
	for id := range h.configs {
		h.open(id)
	}
	t.Cleanup(func() {
		for id := range h.hosts {
			h.close(id)
		}
	})
	return h
}

func (h *hosts) open(id uint64) {
	host, err := replica.NewHost(h.configs[id])
	require.NoError(h.t, err)
	h.hosts[id], h.members[id] = host, map[uint64]*counterMember{}
}

func (h *hosts) close(id uint64) {
	assert.NoError(h.t, h.hosts[id].Close())
	delete(h.hosts, id)
}

func (h *hosts) start(group uint64, members ...uint64) {
	addresses := map[uint64]string{}
	for _, id := range members {
		addresses[id] = h.configs[id].Members[id]
	}
	for _, id := range members {
		if h.hosts[id] != nil {
			h.startOn(id, replica.Group{ID: group, Members: addresses})
		}
	}
}

func (h *hosts) startOn(host uint64, group replica.Group) {
	m, err := replica.Start(h.t.Context(), h.hosts[host], group, Counters{})
	require.NoError(h.t, err)
	h.members[host][group.ID] = m
}

func (h *hosts) startEach(n uint64, members ...uint64) {
	for group := uint64(1); group <= n; group++ {
		h.start(group, members...)
	}
}

// addEach calls add for the groups 1 to n.
func (h *hosts) addEach(n, host uint64, want int) {
	h.t.Helper()
	for group := uint64(1); group <= n; group++ {
		h.add(host, group, want)
	}
}

// add adds 1 to the counter of a group through a host, and checks the result.
func (h *hosts) add(host, group uint64, want int) {
	h.t.Helper()
	got, err := h.members[host][group].Do(within(h.t, 20*time.Second), Add{"visits", 1})
	require.NoError(h.t, err)
	require.Equal(h.t, want, got)
}

func TestGroupsOnOneHost(t *testing.T) {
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
}

func TestGroupRestart(t *testing.T) {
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
}

// After a failure of the log, no group of the host can write. So all groups must end, including idle
// groups on workers that have not seen a write fail.
func TestHostEndsAllGroupsWhenLogFails(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	h := newHosts(t, 1)
	h.startEach(4, 1)
	h.addEach(4, 1, 1)
	require.NoError(t, h.hosts[1].FailLog())
	_, err := h.members[1][1].Do(within(t, 10*time.Second), Add{"visits", 1})
	require.Error(t, err)
	require.Eventually(t, func() bool { return h.hosts[1].Metrics().Running == 0 }, 10*time.Second, time.Millisecond)
}

func TestRemovalOfUnknownGroup(t *testing.T) {
	h := newHosts(t, 1)
	require.ErrorIs(t, h.hosts[1].Remove(17), replica.ErrConfig)
	h.start(17, 1)
	h.add(1, 17, 1)
}

// A host must be able to remove a group for which it has stored little or nothing. That happens if
// a member is started in order to move a group to this host, and the move is then given up.
func TestRemovalOfGroupThatNeverBegan(t *testing.T) {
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
}

func TestGroupRemoval(t *testing.T) {
	t.Parallel()
	h := newHosts(t, 4)
	h.start(1, 1, 2, 3)
	h.start(2, 1, 2, 3)
	h.add(1, 1, 1)
	h.add(1, 2, 1)
	require.ErrorIs(t, h.hosts[3].Remove(1), replica.ErrConfig, "the group is still running")

	// The group moves from host 3 to host 4.
	h.startOn(4, replica.Group{ID: 1})
	require.NoError(t, h.members[1][1].Replace(within(t, 20*time.Second), 3, 4, h.configs[4].Members[4]))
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
}

// restingHosts starts three hosts whose idle groups rest, and n groups that all of them share.
func restingHosts(t *testing.T, n uint64, change ...func(*replica.Config)) *hosts {
	h := newHosts(t, 3, append(change, func(cfg *replica.Config) { cfg.Quiesce, cfg.Logger = true, slog.New(slog.DiscardHandler) })...)
	h.startEach(n, 1, 2, 3)
	return h
}

func TestRestingGroupAnswersOnEveryMember(t *testing.T) {
	h := restingHosts(t, 3)
	for i := range 4 {
		h.addEach(3, uint64(i)%3+1, i+1)
		h.untilResting(1, 2, 3)
	}
}

// The leader of a resting group must refuse a change that would cost the group its majority. Here
// member 2 is closed, but its host still runs. Removing member 3 would leave two voters, of which
// only one runs.
func TestRestingGroupKeepsItsMajority(t *testing.T) {
	t.Parallel()
	h := restingHosts(t, 2, slowTick)
	h.addEach(2, 1, 1)
	require.NoError(t, h.members[1][1].Lead(t.Context(), 1))
	h.untilResting(1, 2, 3)
	require.NoError(t, h.members[2][1].Close())
	err := h.members[1][1].Remove(t.Context(), 3)
	require.ErrorIs(t, err, replica.ErrNoEffect)
	require.ErrorContains(t, err, "would not hear from a majority")
}

func TestRestingGroupThatHasEndedIsNotWoken(t *testing.T) {
	h := restingHosts(t, 1)
	h.add(1, 1, 1)
	h.untilResting(1, 2, 3)
	for _, id := range []uint64{1, 2, 3} {
		require.NoError(t, h.members[id][1].Close())
		_, err := h.members[id][1].Do(t.Context(), Add{"visits", 1})
		require.ErrorIs(t, err, replica.ErrClosed)
		assert.Zero(t, h.hosts[id].Awake())
	}
}

// A resting leader must step down when it has lost its majority, or the metrics would show a healthy
// group. It sends no heartbeats, so it cannot detect the loss from missing answers.
func TestRestingLeaderWithoutMajorityStepsDown(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(h *hosts, id uint64) error{
		"hosts fail":    func(h *hosts, id uint64) error { return h.hosts[id].Kill() },
		"members close": func(h *hosts, id uint64) error { return h.members[id][1].Close() },
	} {
		for _, rested := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, rested=%v", name, rested), func(t *testing.T) {
				t.Parallel()
				h := restingHosts(t, 1)
				h.add(1, 1, 1)
				require.NoError(t, h.members[1][1].Lead(within(t, 20*time.Second), 1))
				h.add(1, 1, 2)
				if rested {
					h.untilResting(1, 2, 3)
				}
				require.NoError(t, errors.Join(stop(h, 2), stop(h, 3)))
				require.Eventually(t, func() bool { return h.hosts[1].Metrics().Leaderless == 1 }, 10*time.Second, 5*time.Millisecond)
			})
		}
	}
}

func TestRestingGroupsElectLeadersWhenHostFails(t *testing.T) {
	t.Parallel()
	h := restingHosts(t, 30)
	h.addEach(30, 1, 1)
	h.untilResting(1, 2, 3)
	require.NoError(t, h.hosts[3].Kill())
	for _, id := range []uint64{1, 2} {
		for _, m := range h.members[id] {
			require.Eventually(t, func() bool { l := m.Status().Leader; return l == 1 || l == 2 }, 10*time.Second, 5*time.Millisecond)
		}
	}
	// A group also rests while a host is down. When the host is back, it gets the missed entries.
	h.addEach(30, 1, 2)
	h.untilResting(1, 2)
	h.open(3)
	h.startEach(30, 3)
	for _, m := range h.members[3] {
		require.Eventually(t, func() bool { s := m.Status(); return s.Applied > 0 && s.Leader != 0 }, 10*time.Second, 5*time.Millisecond)
	}
	h.untilResting(1, 2, 3)
	h.addEach(30, 3, 3)
}

// untilResting waits until all groups on these hosts rest.
func (h *hosts) untilResting(ids ...uint64) {
	h.t.Helper()
	for _, id := range ids {
		require.Eventually(h.t, func() bool { return h.hosts[id].Awake() == 0 }, 20*time.Second, 5*time.Millisecond)
	}
}

// leaders counts the groups that each host leads, according to host 1.
func (h *hosts) leaders() map[uint64]int {
	n := map[uint64]int{}
	for _, m := range h.members[1] {
		n[m.Status().Leader]++
	}
	return n
}

func TestLeaderBalance(t *testing.T) {
	t.Parallel()
	h := restingHosts(t, 30)
	even := func() bool {
		n := h.leaders()
		return n[0] == 0 && n[1] >= 9 && n[2] >= 9 && n[3] >= 9
	}
	require.Eventually(t, even, 20*time.Second, 20*time.Millisecond)
	h.close(3)
	require.Eventually(t, func() bool { n := h.leaders(); return n[0]+n[3] == 0 && n[1] >= 14 && n[2] >= 14 }, 20*time.Second, 20*time.Millisecond)
	h.open(3)
	h.startEach(30, 3)
	require.Eventually(t, even, 20*time.Second, 20*time.Millisecond)
}

// Hosts must balance leadership even if the host that leads the fewest groups cannot take over any.
// Here host 4 leads the fewest, and has no member in groups 1 to 12.
func TestLeaderBalanceWithoutCommonGroups(t *testing.T) {
	h := newHosts(t, 4)
	h.start(100, 1, 3, 4)
	h.add(4, 100, 1)
	require.NoError(t, h.members[4][100].Close())
	h.startEach(12, 1, 2, 3)
	h.addEach(12, 1, 1)
	h.close(2)
	h.open(2)
	h.startEach(12, 2)
	require.Eventually(t, func() bool { return h.hosts[2].Metrics().Leading >= 3 }, 5*time.Second, 10*time.Millisecond)
}

func TestLeaderBalanceSkipsClosingHost(t *testing.T) {
	t.Parallel()
	for priority, want := range []int{4, 12} {
		h := newHosts(t, 3, func(cfg *replica.Config) {
			if cfg.ID == 3 {
				cfg.Priority = priority
			}
		})
		h.startEach(12, 1, 2, 3)
		require.Eventually(t, func() bool { return h.leaders()[0] == 0 && h.hosts[3].Metrics().Leading >= want }, 20*time.Second, 10*time.Millisecond)
		h.hosts[3].Resign()
		require.Eventually(t, func() bool { return h.hosts[3].Metrics().Leading == 0 }, 20*time.Second, 10*time.Millisecond)
		// On a busy machine, host 3 may still win an election. Wait until it has not led for a second.
		resigned := time.Now()
		require.Eventually(t, func() bool {
			if h.hosts[3].Metrics().Leading > 0 {
				resigned = time.Now()
			}
			return time.Since(resigned) > time.Second
		}, 20*time.Second, 10*time.Millisecond, "priority %d", priority)
	}
}

// A host must not hand over more groups than the balance needs, even if it has several workers. The
// risk is that each worker sees the same imbalance, and corrects all of it.
func TestLeaderBalanceMovesNoMoreThanNeeded(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16))
	h := newHosts(t, 3)
	h.startEach(48, 1, 2, 3)
	elections := func() uint64 {
		return h.hosts[1].Metrics().Elections + h.hosts[2].Metrics().Elections + h.hosts[3].Metrics().Elections
	}
	require.Eventually(t, func() bool { return h.leaders()[0] == 0 }, 20*time.Second, 20*time.Millisecond)
	h.close(3)
	h.open(3)
	before := elections()
	h.startEach(48, 3)
	require.Eventually(t, func() bool { return h.leaders()[3] >= 14 }, 20*time.Second, 20*time.Millisecond)
	time.Sleep(time.Second)
	assert.Less(t, elections(), before+200, "16 are necessary; a busy machine causes others")
}

func TestLeaderBalanceIgnoresStoppedMembers(t *testing.T) {
	t.Parallel()
	for _, rests := range []bool{false, true} {
		t.Run(fmt.Sprintf("Quiesce=%v", rests), func(t *testing.T) {
			h := newHosts(t, 3, func(cfg *replica.Config) { cfg.Quiesce = rests })
			h.startEach(12, 1, 2, 3)
			h.addEach(12, 1, 1)
			h.close(1)
			h.open(1)
			for group := uint64(9); group <= 12; group++ {
				h.start(group, 1)
			}
			require.Eventually(t, func() bool { return h.hosts[1].Metrics().Leading >= 3 }, 5*time.Second, 10*time.Millisecond)
		})
	}
}

// A host's old address must not replace its new one, even if some group still names the old one.
//
// Here group 1 keeps the old address of host 3, because host 3 is removed from that group before it
// moves. Host 1 stores only one address per host, for all groups. It must still reach host 3 after
// group 1 gets a new leader, and after host 1 restarts a group.
func TestHostMoveAfterRemovalFromAnotherGroup(t *testing.T) {
	t.Parallel()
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
	address := freeAddress(t)
	require.NoError(t, h.members[1][2].Move(ctx, 3, address))
	require.NoError(t, h.members[1][1].Lead(ctx, 2)) // host 1 has a higher priority, so it soon leads again
	cfg := h.configs[3]
	cfg.Members = maps.Clone(cfg.Members)
	cfg.Members[3] = address
	h.configs[3] = cfg
	restart := func() error {
		h.close(3)
		h.open(3)
		h.start(2, 3)
		return h.members[3][2].Read(within(t, 5*time.Second), func(Counters) {})
	}
	require.NoError(t, restart())
	for _, group := range []uint64{3, 1} {
		require.NoError(t, h.members[1][group].Close())
		h.startOn(1, replica.Group{ID: group})
		assert.NoError(t, restart(), "group %d", group)
	}
}

func TestRecoverGroups(t *testing.T) {
	h := newHosts(t, 3)
	h.startEach(3, 1, 2, 3)
	for i := range 5 {
		h.addEach(3, 1, i+1)
	}
	for id := range uint64(3) {
		h.close(id + 1)
	}
	dir := h.configs[1].Dir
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
			m := h.members[id][group+1]
			select {
			case <-m.Done():
			case <-time.After(20 * time.Second):
				require.Fail(t, "a former member still runs")
			}
			require.ErrorIs(t, m.Err(), replica.ErrRemoved)
		}
	}
	h.addEach(2, 1, 7)
}
