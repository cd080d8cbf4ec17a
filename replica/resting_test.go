package replica_test

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// rests lets idle groups rest. It is used with many groups, so it also turns the log off.
func rests(cfg *replica.Config) { cfg.Quiesce, cfg.Logger = true, slog.New(slog.DiscardHandler) }

// restingHosts starts three hosts whose idle groups rest, and n groups that all of them share.
func restingHosts(t *testing.T, n uint64, change ...func(*replica.Config)) *hosts {
	h := newHosts(t, 3, append(change, rests)...)
	h.startEach(n, 1, 2, 3)
	return h
}

// awake returns how many groups of a host do not rest.
func (h *hosts) awake(id uint64) int {
	m := h.hosts[id].Metrics()
	return m.Running - m.Resting
}

// untilResting waits until all groups on these hosts rest.
func (h *hosts) untilResting(ids ...uint64) {
	h.t.Helper()
	for _, id := range ids {
		require.Eventually(h.t, func() bool { return h.awake(id) == 0 }, 20*time.Second, 5*time.Millisecond)
	}
}

func TestRestingGroupAnswersOnEveryMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := restingHosts(t, 3)
		for i := range 4 {
			h.addEach(3, uint64(i)%3+1, i+1)
			h.untilResting(1, 2, 3)
		}
	})
}

// The leader of a resting group must refuse a change that would cost the group its majority. Here
// member 2 is closed, but its host still runs. Removing member 3 would leave two voters, of which
// only one runs.
func TestRestingGroupKeepsItsMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := restingHosts(t, 2)
		h.addEach(2, 1, 1)
		require.NoError(t, h.members[1][1].Lead(t.Context(), 1))
		h.untilResting(1, 2, 3)
		require.NoError(t, h.members[2][1].Close())
		err := h.members[1][1].Remove(t.Context(), 3)
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.ErrorContains(t, err, "would not hear from a majority")
	})
}

func TestRestingGroupThatHasEndedIsNotWoken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := restingHosts(t, 1)
		h.add(1, 1, 1)
		h.untilResting(1, 2, 3)
		for _, id := range []uint64{1, 2, 3} {
			require.NoError(t, h.members[id][1].Close())
			_, err := h.members[id][1].Do(t.Context(), Add{"visits", 1})
			require.ErrorIs(t, err, replica.ErrClosed)
			assert.Zero(t, h.awake(id))
		}
	})
}

// A resting leader must step down when it has lost its majority, or the metrics would show a healthy
// group. It sends no heartbeats, so it cannot detect the loss from missing answers.
func TestRestingLeaderWithoutMajorityStepsDown(t *testing.T) {
	for name, stop := range map[string]func(h *hosts, id uint64) error{
		"hosts fail":    func(h *hosts, id uint64) error { h.Kill(id); return nil },
		"members close": func(h *hosts, id uint64) error { return h.members[id][1].Close() },
	} {
		for _, rested := range []bool{true, false} {
			runInBubble(t, fmt.Sprintf("%s, rested=%v", name, rested), func(t *testing.T) {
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
	synctest.Test(t, func(t *testing.T) {
		h := restingHosts(t, 30)
		h.addEach(30, 1, 1)
		h.untilResting(1, 2, 3)
		h.Kill(3)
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
	})
}
