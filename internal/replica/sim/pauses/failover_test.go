package pauses_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

var _ replica.Previewer[int] = &machine{}

// failover describes a leader that falls silent for good.
type failover struct {
	change func(*site)
	idle   bool
	// before, unless it is nil, is a further fault.
	before func(c *cluster, leader uint64)
	most   time.Duration
}

func TestSilentLeaderIsReplacedAtTheShortestTimeout(t *testing.T) {
	tier.LongWithRace(t)
	for name, f := range map[string]failover{
		"idle":           {change: near, idle: true, most: 12 * tick},
		"under load":     {change: near, most: 12 * tick},
		"many groups":    {change: many, most: 12 * tick},
		"distant":        {change: distant, most: 26 * tick},
		"resting groups": {change: resting, idle: true, most: 27 * tick},
		"waking groups":  {change: resting, most: 27 * tick},
		"a shorter log": {change: near, most: 12 * tick, before: func(c *cluster, leader uint64) {
			c.hold(leader, c.after(leader), time.Minute)
			time.Sleep(7 * tick)
		}},
		"a paused follower": {change: near, most: 18 * tick, before: func(c *cluster, leader uint64) {
			c.freeze(c.after(leader), 8*tick)
			time.Sleep(2 * tick)
		}},
		"two of five": {change: func(s *site) { s.Hosts = 5 }, most: 14 * tick, before: func(c *cluster, leader uint64) {
			c.CutOff(c.after(c.after(leader)))
		}},
	} {
		t.Run(name, f.judge)
	}
}

func (f failover) judge(t *testing.T) {
	var times []time.Duration
	var splits, late int
	for _, seed := range tier.Seeds(tier.Size(3, 100)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			got := workload.With(t, func(t *testing.T) result { return f.measure(t, seed) })
			t.Logf("%v, %d terms", got.took, got.terms)
			times = append(times, got.took)
			if got.terms > 1 {
				splits++
			}
			if got.took >= f.most {
				late++
				assert.True(t, got.maySplit, "the limit is %v", f.most)
			}
		})
	}
	if n := len(times); n > 0 {
		slices.Sort(times)
		t.Logf("least %v, median %v, p99 %v, most %v, %d split votes, %d late", times[0], times[n/2], times[n*99/100], times[n-1], splits, late)
		assert.LessOrEqual(t, late, 1+n/20)
	}
}

type result struct {
	took  time.Duration // until a follower has written to each group
	terms uint64        // the most that a group has needed
	// maySplit: among five voters, two can gather pre-votes before they hear of each other.
	maySplit bool
}

func (f failover) measure(t *testing.T, seed uint64) result {
	r := rand.New(rand.NewPCG(seed, 0))
	s := drawSite(r)
	f.change(&s)
	c := s.start(t, r)
	if !f.idle {
		calls := make(chan *workload.Calls)
		go func() {
			calls <- workload.Load{Seed: seed, Rate: 100, Lasts: time.Second, Deadline: 10 * tick}.Offer(c.write)
		}()
		defer func() { (<-calls).Wait() }()
	}
	time.Sleep(between(r, 5*tick, 10*tick))
	leader := c.leader(t)
	members := c.members[c.after(leader)]
	var terms []uint64
	for _, m := range members {
		terms = append(terms, m.Status().Term)
	}
	if f.before != nil {
		f.before(c, leader)
	}
	c.CutOff(leader)
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var writes sync.WaitGroup
	for _, m := range members {
		writes.Go(func() {
			_, err := m.Do(ctx, 0)
			assert.NoError(t, err)
		})
	}
	writes.Wait()
	got := result{took: time.Since(began).Round(ms), maySplit: s.Hosts > 3}
	for i, m := range members {
		got.terms = max(got.terms, m.Status().Term-terms[i])
	}
	return got
}
