//go:build slow

package replica_test

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// leaders counts the groups that each host leads, according to host 1.
func (h *hosts) leaders() map[uint64]int {
	n := map[uint64]int{}
	for _, m := range h.members[1] {
		n[m.Status().Leader]++
	}
	return n
}

func TestLeaderBalance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
	})
}

// Hosts must balance leadership even if the host that leads the fewest groups cannot take over any.
// Here host 4 leads the fewest, and has no member in groups 1 to 12.
func TestLeaderBalanceWithoutCommonGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
	})
}

func TestLeaderBalanceSkipsClosingHost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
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
			require.Never(t, func() bool { return h.hosts[3].Metrics().Leading > 0 }, time.Second, time.Millisecond, "priority %d", priority)
		}
	})
}

// A host must not hand over more groups than the balance needs, even if it has several workers. The
// risk is that each worker sees the same imbalance, and corrects all of it.
func TestLeaderBalanceMovesNoMoreThanNeeded(t *testing.T) {
	tier.LongWithRace(t)
	synctest.Test(t, func(t *testing.T) {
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
		assert.Less(t, elections(), before+32, "16 are necessary")
	})
}

func TestLeaderBalanceIgnoresStoppedMembers(t *testing.T) {
	for _, rests := range []bool{false, true} {
		runInBubble(t, fmt.Sprintf("Quiesce=%v", rests), func(t *testing.T) {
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

// A slow disk stands for the load of thousands of foundings.
func TestNewGroupsNeedOneElectionEach(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const groups = 30
		h := newHosts(t, 3)
		for id := uint64(1); id <= 3; id++ {
			h.SlowDisk(id, 3*tick)
		}
		h.startEach(groups, 1, 2, 3)
		time.Sleep(200 * tick)
		for group, m := range h.members[1] {
			require.Equal(t, group%3+1, m.Status().Leader, "group %d", group)
			require.EqualValues(t, 2, m.Status().Term, "group %d", group)
		}
	})
}
