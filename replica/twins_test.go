//go:build slow

package replica_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
)

// Each test has the programs of one row in docs/develop/settled-cases.md.

func TestTwinsWithASilentLeader(t *testing.T) {
	t.Parallel()
	stall := func(c *cluster, lasts time.Duration) (replaced bool) {
		leader := c.Leader()
		c.CutOff(leader)
		time.Sleep(lasts)
		c.Heal()
		time.Sleep(100*tick + tick/7)
		return c.Leader() != leader
	}
	// die returns the time until another member leads.
	die := func(c *cluster) time.Duration {
		leader, began := c.Leader(), time.Now()
		c.CutOff(leader)
		for other := c.Member(leader%3 + 1); statusOf(other).Leader == leader || statusOf(other).Leader == 0; {
			time.Sleep(tick / 10)
		}
		took := time.Since(began)
		time.Sleep(50 * tick)
		c.Heal()
		time.Sleep(300 * tick)
		return took
	}
	runInBubble(t, "it stalls again and again", func(t *testing.T) {
		c, changes := newCluster(t, 3), 0
		time.Sleep(100 * tick)
		for range 40 {
			if replaced := stall(c, 11*tick); replaced {
				changes++
			}
		}
		assert.Positive(t, changes)
		assert.Less(t, changes, 25)
	})
	runInBubble(t, "it dies", func(t *testing.T) {
		c := newCluster(t, 3)
		time.Sleep(100 * tick)
		for range 5 {
			assert.LessOrEqual(t, die(c), 12*tick)
		}
		require.True(t, stall(c, 13*tick), "a stall looks the same")
		assert.LessOrEqual(t, die(c), 41*tick, "two random timeouts, if the vote is split")
	})
}

// Only a handover would show whether the links of the others carry more.
func TestTwinsWithALoadedLink(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, hits := range map[string]func(from, to uint64) bool{
		"the leader's own load": func(_, _ uint64) bool { return true },
		"one narrow link":       linksOfFirst,
	} {
		runInBubble(t, name, func(t *testing.T) {
			links := &congestion{hits: hits, rate: 100e3}
			c := rafttest.NewCluster(t, 3, newCounters, links.attach)
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			time.Sleep(3 * time.Second)
			leading, err := c.Member(1).Leading(t.Context())
			require.NoError(t, err)
			links.begin(t)
			var calls sync.WaitGroup
			for range 8 {
				calls.Go(func() {
					for range 20 {
						_, err := c.Member(1).Do(leading, Add{strings.Repeat("k", 10e3), 1})
						assert.NoError(t, err)
					}
				})
			}
			calls.Wait()
		})
	}
}
