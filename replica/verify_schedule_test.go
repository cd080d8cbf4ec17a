//go:build slow

package replica_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// The times are random, so single clusters may meet. All six do so less than once in a billion runs.
func TestVerifyEverySpreadsTheClusters(t *testing.T) {
	const every = 1000 * tick
	verifies := func(cfg *replica.Config) { cfg.VerifyEvery = every }
	for name, start := range map[string]func(*testing.T) *counterMember{
		"Open": func(t *testing.T) *counterMember { return newCluster(t, 1, verifies).Member(1) },
		"the same group on separate hosts": func(t *testing.T) *counterMember {
			h := newHosts(t, 1, verifies)
			h.start(1, 1)
			return h.members[1][1]
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			var members []*counterMember
			for range 6 {
				members = append(members, start(t))
			}
			time.Sleep(every * 3 / 2)
			times := map[time.Time]bool{}
			for _, m := range members {
				since := m.Metrics().UncomparedSince
				require.WithinDuration(t, time.Now(), since, every+10*tick)
				times[since.Round(5*tick)] = true
			}
			assert.Greater(t, len(times), 1)
		})
	}
}

// slowToDigest counts the calls of Digest, each of which takes a second.
type slowToDigest struct {
	hashed
	calls *atomic.Int64
}

func (s slowToDigest) Digest() (func(replica.DigestWriter) error, error) {
	s.calls.Add(1)
	time.Sleep(time.Second)
	return s.hashed.Digest()
}

// A process that dies in a Digest may have died of it. One that shuts down has not.
func TestInterruptedComparisonIsRepeatedOnlyAfterAShutdown(t *testing.T) {
	t.Parallel()
	const every = 10 * time.Second
	type digesting = rafttest.Cluster[slowToDigest, Add, int]
	for name, tt := range map[string]struct {
		members int
		end     func(*digesting, uint64)
		repeats bool
	}{
		"one is killed":    {1, (*digesting).Kill, false},
		"three are killed": {3, (*digesting).Kill, false},
		"power fails":      {3, (*digesting).Crash, false},
		"shutdown":         {1, func(c *digesting, id uint64) { _ = c.Stop(id) }, true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			var calls atomic.Int64
			create := func(string) slowToDigest { return slowToDigest{hashed{Counters{}}, &calls} }
			c := rafttest.NewCluster(t, tt.members, create, func(cfg *replica.Config) { cfg.Tick, cfg.VerifyEvery = tick, every })
			time.Sleep(3 * time.Second)
			synctest.Wait()
			for calls.Store(0); calls.Load() == 0; {
				time.Sleep(tick)
			}
			time.Sleep(5 * tick)
			since := c.Member(1).Metrics().UncomparedSince
			for id := range uint64(tt.members) {
				go tt.end(c, id+1)
				synctest.Wait()
			}
			time.Sleep(2 * time.Second)
			calls.Store(0)
			for id := range uint64(tt.members) {
				c.Start(id + 1)
			}
			require.NoError(t, c.Member(1).Lead(within(t, every), uint64(tt.members)))
			time.Sleep(every / 2)
			assert.Equal(t, tt.repeats, calls.Load() > 0)
			assert.Equal(t, tt.repeats, c.Member(1).Metrics().UncomparedSince.After(since), "an attempt is no comparison")
			time.Sleep(every / 2)
			assert.True(t, c.Member(1).Metrics().UncomparedSince.After(since), "the next period has its comparison")
		})
	}
}
