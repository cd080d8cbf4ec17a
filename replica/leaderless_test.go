//go:build slow

package replica_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/testing/tier"
)

func TestHostWithoutLeadersWarnsForAllGroupsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logText
		h := newHosts(t, 3, log.collectsWarnings)
		h.startEach(20, 1, 2, 3)
		h.addEach(20, 1, 1)
		h.close(2)
		h.close(3)
		require.Zero(t, log.count(hooks.NoLeader))
		time.Sleep(600 * tick)
		assert.Positive(t, log.count(hooks.NoLeader))
		assert.LessOrEqual(t, log.count(hooks.NoLeader), 8, "one line for each worker of the host")
	})
}

func TestHostWithoutMajorityFallsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logText
		h := newHosts(t, 3, log.collects)
		h.startEach(20, 1, 2, 3)
		h.addEach(20, 1, 1)
		h.close(2)
		h.close(3)
		time.Sleep(600 * tick)
		before := log.String()
		require.Contains(t, before, "became pre-candidate")
		time.Sleep(2400 * tick)
		since := strings.TrimPrefix(log.String(), before)
		assert.LessOrEqual(t, strings.Count(since, "\n"), 2*8, "only reminders, one a minute for each worker:\n%s", since)
	})
}

func TestMemberWithoutLeaderWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logText
		c := newCluster(t, 3, log.collectsWarnings)
		c.add(1, 1)
		c.stop(2)
		c.stop(3)
		time.Sleep(600 * tick)
		assert.Equal(t, 1, log.count(hooks.NoLeader))
	})
}

// Of five members, 4 and 5 are down, and leader 1 loses its link to 3. Only member 2 can lead, and it needs
// the vote of 1. On these long links, member 1 has gathered entries when it steps down.
func TestBusyLeaderLetsItsLastFollowerLead(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		far := &congestion{hits: linksOfFirst, delay: func(time.Duration) time.Duration { return tick }}
		broken := &congestion{hits: func(from, to uint64) bool { return min(from, to) == 1 && max(from, to) == 3 }, cuts: true}
		c := newCluster(t, 5, far.attach, broken.attach)
		c.add(1, 1)
		require.NoError(t, c.Member(1).Lead(within(t, time.Minute), 1))
		c.stop(4)
		c.stop(5)
		far.begin(t)
		term := statusOf(c.Member(1)).Term
		for i := 0; statusOf(c.Member(1)).Leader == 1; i++ {
			if i == 4000 { // by now, the member admits enough commands at once
				broken.begin(t)
			}
			c.Member(1).Submit(t.Context(), Add{Key: "load", By: 1})
			time.Sleep(tick / 100)
		}
		time.Sleep(200 * tick)
		s := statusOf(c.Member(2))
		assert.EqualValues(t, 2, s.Leader)
		assert.Greater(t, s.Term, term)
	})
}
