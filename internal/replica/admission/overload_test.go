//go:build slow

package admission_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/internal/testing/tier"
)

// The machines of these tests manage `capacity` commands a second.
const capacity, each = 100, time.Second / 100

// offer makes calls at a steady rate. It does not wait for the last ones.
func (c *cluster) offer(rate, seconds int) *workload.Calls {
	return load{Cost: times{Mean: each}, Rate: rate, Burst: 1, Lasts: time.Duration(seconds) * time.Second}.Offer(c.call)
}

func (c *cluster) member(host uint64) *member { return c.hosts[host][0] }

func (s servers) test(t *testing.T, name string, f func(*testing.T, *cluster)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { f(t, s.start(t)) }) })
}

func TestOverloadEndsWithItsPeak(t *testing.T) {
	tier.LongWithRace(t)
	for name, test := range map[string]struct {
		servers
		times int
	}{
		"twice":                       {servers{Called: allHosts}, 2},
		"tenfold":                     {servers{Called: allHosts}, 10},
		"on one member":               {servers{}, 10},
		"cost in Commit":              {servers{CostInCommit: true, Called: allHosts}, 10},
		"cost in one member's Commit": {servers{CostInCommit: true}, 5},
	} {
		test.test(t, name, func(t *testing.T, c *cluster) {
			m, seconds := c.member(1), tier.Size(8, 60)
			calls := c.offer(test.times*capacity, seconds)
			s := m.Status()
			assert.Contains(t, fmt.Sprint(s.Warnings), "sheds commands")
			assert.Empty(t, s.Unready)
			c.offer(capacity*8/10, 2)
			after := c.offer(capacity*8/10, 10)
			assert.Less(t, c.offer(capacity*8/10, 1).Wait().Longest, 200*ms, "the queue is gone")
			assert.EqualValues(t, 100, after.Wait().Served())

			peak := calls.Wait()
			assert.GreaterOrEqual(t, peak.Answered, seconds*capacity*95/100)
			assert.LessOrEqual(t, peak.Failed, peak.Refused/100)
			assert.Less(t, peak.MeanRefusal(), 3*time.Second/time.Duration(test.times))
			assert.Empty(t, m.Status().Warnings)
			assert.Equal(t, s.Term, m.Status().Term)
			assert.Greater(t, int(m.Metrics().Shed), peak.Refused/4)
		})
	}
}

// The queue grows so slowly that commands stay at the edge of their deadlines.
func TestOverloadThatIsMild(t *testing.T) {
	tier.LongWithRace(t)
	servers{Commit: times{Mean: 5 * ms}, RoundTrip: 2 * ms}.test(t, "on disk", func(t *testing.T, c *cluster) {
		got := load{Cost: times{Mean: each}, Rate: capacity * 11 / 10, Skip: 20 * time.Second, Lasts: 50 * time.Second}.Offer(c.call).Wait()
		assert.GreaterOrEqual(t, got.Answered, 30*capacity*9/10, "%v", got)
	})
}

// The estimates have had no chance to learn these costs.
func TestOverloadComesAsASurprise(t *testing.T) {
	tier.LongWithRace(t)
	for name, test := range map[string]struct {
		servers
		quickBefore, burst, percent int
	}{
		"after quick commands":      {servers{}, 1000, 1, 90},
		"after quick commits":       {servers{CostInCommit: true}, 1000, 1, 80},
		"a first burst":             {servers{}, 0, 1000, 90},
		"behind a Commit of 100 ms": {servers{CostInCommit: true, Commit: times{Mean: 100 * ms}}, 0, 1, 60},
	} {
		test.test(t, name, func(t *testing.T, c *cluster) {
			for range test.quickBefore {
				assert.NoError(t, c.call(t.Context(), 0, time.Microsecond))
			}
			got := load{Cost: times{Mean: each}, Rate: 10 * capacity, Burst: test.burst, Lasts: 8 * time.Second}.Offer(c.call).Wait()
			assert.GreaterOrEqual(t, got.Answered, 8*capacity*test.percent/100, "%v", got)
		})
	}
}

// Most of the queue lies before the limit for the calls of a member, where admission cannot see it.
func TestOverloadOfAQuickMachine(t *testing.T) {
	tier.Long(t)
	servers{}.test(t, "fourfold", func(t *testing.T, c *cluster) {
		got := load{Cost: times{Mean: ms / 10}, Rate: 40000, Burst: 40, Skip: 3 * time.Second, Lasts: 7 * time.Second}.Offer(c.call).Wait()
		assert.GreaterOrEqual(t, got.Answered, 36000, "%v", got)
	})
}

func TestOverloadOnlyDelaysCallsWithoutADeadline(t *testing.T) {
	servers{}.test(t, "work for 10 s", func(t *testing.T, c *cluster) {
		var calls sync.WaitGroup
		for range 10 * capacity {
			calls.Go(func() { assert.NoError(t, c.call(t.Context(), 0, each)) })
		}
		time.Sleep(time.Second)
		_, err := c.member(2).Do(within(t, time.Second), each)
		assert.NoError(t, err, "another member gets its share")
		assert.NoError(t, c.member(1).Read(within(t, time.Second), func(sleepy) {}))
		assert.NoError(t, c.member(1).Remove(within(t, 4*time.Second), 3))
		calls.Wait()
	})
}

func TestOverloadOfCallsWithEndlessDeadlines(t *testing.T) {
	servers{}.test(t, "200 years", func(t *testing.T, c *cluster) {
		calls := load{Cost: times{Mean: each}, Rate: 5 * capacity, Lasts: time.Second, Deadline: 200 * 365 * 24 * time.Hour}.Offer(c.call)
		assert.NoError(t, c.member(1).Read(within(t, time.Second), func(sleepy) {}))
		assert.EqualValues(t, 100, calls.Wait().Served())
	})
}

func TestOverloadRefusesNoSubmittedCommand(t *testing.T) {
	servers{Submit: true}.test(t, "threefold", func(t *testing.T, c *cluster) {
		got := c.offer(3*capacity, 3).Wait()
		assert.Positive(t, got.Failed)
		assert.Zero(t, got.Refused)
	})
}

func TestOverloadOfAFollowerSlowsNoOtherMember(t *testing.T) {
	for _, percent := range []int{10, 300} {
		servers{Slower: [3]int{2: percent}, Called: []uint64{1, 2}}.test(t, fmt.Sprint(percent), func(t *testing.T, c *cluster) {
			got := c.offer(capacity*99/100, 8).Wait()
			assert.EqualValues(t, 100, got.Served())
			assert.Less(t, got.Longest, 100*ms)
		})
	}
}

func TestOverloadStarvesNoSlightlySlowerMember(t *testing.T) {
	tier.LongWithRace(t)
	for _, percents := range [][3]int{{0, 2, 4}, {10, 10, 0}} {
		servers{Slower: percents, Called: allHosts}.test(t, fmt.Sprint(percents), func(t *testing.T, c *cluster) {
			seconds := tier.Size(10, 60)
			calls := c.offer(3*capacity, seconds)
			c.offer(capacity/2, 2)
			assert.EqualValues(t, 100, c.offer(capacity/2, 1).Wait().Served())
			for _, id := range allHosts {
				assert.Less(t, int(c.member(id).Metrics().Shed), seconds*capacity*75/100, "member %d gets most of its third", id)
			}
			peak := calls.Wait()
			assert.Greater(t, peak.Answered, seconds*capacity*88/100)
			assert.LessOrEqual(t, peak.Failed, peak.Refused/100)
		})
	}
}

func TestOverloadEndsBesideCallsWithoutADeadline(t *testing.T) {
	servers{}.test(t, "40 callers", func(t *testing.T, c *cluster) {
		for range 40 {
			go func() {
				for err := error(nil); err == nil; {
					err = c.call(t.Context(), 0, each)
				}
			}()
		}
		c.offer(5*capacity, 2)
		c.offer(10, 3)
		assert.EqualValues(t, 100, c.offer(10, 2).Wait().Served())
	})
}
