package replica_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func TestHostStatusAndMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 1)
		h.startEach(250, 1)
		h.add(1, 7, 1)
		h.add(1, 250, 1)
		require.NoError(t, h.members[1][250].Read(within(t, 10*time.Second), func(Counters) {}))
		require.Eventually(t, func() bool { return h.hosts[1].Metrics().Leading == 250 }, 20*time.Second, time.Millisecond)
		m := h.hosts[1].Metrics()
		assert.Equal(t, []int{250, 0, 250, 0}, []int{m.Running, m.Stopped, m.Leading, m.Leaderless})
		assert.Equal(t, []uint64{2, 1, 0, 250}, []uint64{m.Commands, m.Reads, m.Failed, m.Elections})
		assert.NotZero(t, m.LogWrites)

		// Groups that have ended stay visible, and their counts stay in the sums.
		_, err := h.members[1][7].Do(within(t, 10*time.Second), Add{"panic", 1})
		require.ErrorIs(t, err, replica.ErrUnknownOutcome)
		<-h.members[1][7].Done()
		require.NoError(t, h.members[1][8].Close())
		m = h.hosts[1].Metrics()
		assert.Equal(t, []int{248, 2, 248, 0}, []int{m.Running, m.Stopped, m.Leading, m.Leaderless})
		assert.Equal(t, []uint64{2, 1, 1, 250}, []uint64{m.Commands, m.Reads, m.Failed, m.Elections})

		var text strings.Builder
		require.NoError(t, m.WritePrometheus(&text))
		assert.Contains(t, text.String(), "\nreplica_commands_total{member=\"1\"} 2\n")
		assert.Contains(t, text.String(), "\nreplica_groups_running{member=\"1\"} 248\n")
		assert.Contains(t, text.String(), "\nreplica_groups_leading{member=\"1\"} 248\n")

		all := h.hosts[1].Status()
		require.Len(t, all, 250)
		for i, s := range all {
			assert.EqualValues(t, i+1, s.Group)
			assert.EqualValues(t, 1, s.ID)
			switch s.Group {
			case 7:
				assert.Contains(t, s.Stopped, "replica: applying command")
			case 8:
				assert.Equal(t, "closed", s.Stopped)
			default:
				assert.Empty(t, s.Stopped)
				assert.EqualValues(t, 1, s.Leader)
			}
		}
		h.add(1, 250, 2) // the failure of a group stops no other group
		h.close(1)
		h.open(1)
		assert.Equal(t, "not started", h.hosts[1].Status()[0].Stopped)
	})
}

// The groups of a failed host go on with other leaders. The metrics must still show the failure.
func TestHostMetricsShowSilentHost(t *testing.T) {
	t.Parallel()
	for name, quiesce := range map[string]bool{"awake": false, "resting": true} {
		runInBubble(t, name, func(t *testing.T) {
			h := newHosts(t, 3, func(cfg *replica.Config) { cfg.Quiesce = quiesce })
			h.start(1, 1, 2, 3)
			h.start(2, 1, 2)
			h.addEach(2, 1, 1)
			resting := 0
			if quiesce {
				resting = 2
			}
			untilDegraded := func(want int) {
				t.Helper()
				require.EventuallyWithT(t, func(t *assert.CollectT) {
					m := h.hosts[1].Metrics()
					assert.Equal(t, []int{want, resting, 0}, []int{m.Degraded, m.Resting, m.Leaderless})
					var text strings.Builder
					assert.NoError(t, m.WritePrometheus(&text))
					assert.Contains(t, text.String(), fmt.Sprintf("\nreplica_groups_degraded{member=\"1\"} %d\n", want))
					assert.Contains(t, text.String(), fmt.Sprintf("\nreplica_groups_resting{member=\"1\"} %d\n", resting))
				}, 20*time.Second, 5*time.Millisecond)
			}
			untilDegraded(0)
			h.close(3)
			untilDegraded(1)
			h.open(3)
			h.startEach(1, 3)
			untilDegraded(0)
		})
	}
}

// A host that closes must hand its groups over, even if they all rest. Resting groups send no
// heartbeats, but the signs of life still show which other hosts are running and can take over.
func TestHostCloseHandsOverRestingGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3, func(cfg *replica.Config) { cfg.Quiesce = true })
		h.start(1, 1, 2, 3)
		h.add(1, 1, 1)
		h.untilResting(1, 2, 3)
		time.Sleep(20 * tick) // two election timeouts
		before := statusOf(h.members[1][1])
		for _, m := range statusOf(h.members[before.Leader][1]).Members {
			assert.True(t, m.Active, "member %d", m.ID)
		}
		h.close(before.Leader)
		highest := uint64(0)
		for id := range h.hosts {
			highest = max(highest, statusOf(h.members[id][1]).Term)
		}
		assert.Greater(t, highest, before.Term)
	})
}
