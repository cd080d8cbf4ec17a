//go:build slow

package admission_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/internal/testing/tier"
)

// block keeps the machine of member 3 from working for some time, or until the test ends.
func (c *cluster) block(t *testing.T, d time.Duration) {
	go func() {
		assert.NoError(t, c.member(3).ReadLocal(context.Background(), func(sleepy) { <-within(t, d).Done() }))
	}()
}

// miss lets member 3 miss the commands of some time.
func (c *cluster) miss(d time.Duration) {
	c.network.CutOff(3)
	time.AfterFunc(d, c.network.Heal)
}

// lag returns the work by which member 3 is behind member 1.
func (c *cluster) lag(cost time.Duration) time.Duration {
	return time.Duration(int64(c.member(1).Status().Applied)-int64(c.member(3).Status().Applied)) * cost
}

// workers returns a load without deadlines that never pauses.
func workers(n int, cost, lasts time.Duration) load {
	l := importOf(times{Mean: cost}, lasts).Load
	l.Callers = n
	return l
}

// begin offers a load in the background.
func (c *cluster) begin(l load) <-chan tally {
	done := make(chan tally, 1)
	go func() { done <- l.Offer(c.call).Wait() }()
	return done
}

// Member 3 has no callers, as behind a load balancer that has found it unready.
func TestMemberCatchesUpBesideAnImport(t *testing.T) {
	tier.LongWithRace(t)
	const s, cost = time.Second, 20 * ms
	disk := times{Mean: ms}
	for name, test := range map[string]struct {
		servers
		workers int
	}{
		"in memory":      {servers{}, 150},
		"on disk":        {servers{Commit: disk}, 150},
		"work in Commit": {servers{Commit: disk, CostInCommit: true}, 150},
		"slow disks":     {servers{Commit: times{Mean: 50 * ms}}, 150},
		"far away":       {servers{Commit: disk, RoundTrip: 100 * ms}, 150},
		"few workers":    {servers{}, 8},
		"on two members": {servers{Commit: disk, Called: []uint64{1, 2}}, 150},
		"with Submit":    {servers{Submit: true}, 150},
	} {
		test.test(t, name, func(t *testing.T, c *cluster) {
			job := c.begin(workers(test.workers, cost, 80*s))
			c.miss(12 * s)
			time.Sleep(15 * s)
			assert.Greater(t, c.lag(cost), 8*s)
			for range 12 {
				before := c.member(1).Status().Applied
				time.Sleep(5 * s)
				assert.Greater(t, int(c.member(1).Status().Applied-before), int(5*s/cost)*4/10, "the import goes on")
			}
			assert.Less(t, c.lag(cost), 2*s)
			got := <-job
			assert.EqualValues(t, 100, got.Served(), "%v", got)
		})
	}
}

func TestImportDoesNotWaitForAMemberThatCannotKeepUp(t *testing.T) {
	tier.LongWithRace(t)
	const s, cost, lasts = time.Second, 20 * ms, 60 * time.Second
	disk := times{Mean: ms}
	for name, test := range map[string]struct {
		servers
		hangs bool
	}{
		"a fifth slower":   {servers{Slower: [3]int{2: 20}}, false},
		"slower in Commit": {servers{Slower: [3]int{2: 50}, Commit: disk, CostInCommit: true}, false},
		"hangs in memory":  {servers{}, true},
		"hangs on disk":    {servers{Commit: disk}, true},
	} {
		test.test(t, name, func(t *testing.T, c *cluster) {
			job := c.begin(workers(20, cost, lasts))
			if time.Sleep(5 * s); test.hangs {
				c.block(t, lasts)
			}
			got := <-job
			assert.Greater(t, c.lag(cost), 5*s)
			assert.GreaterOrEqual(t, got.Answered, int(lasts/cost)*97/100, "%v", got)
			time.Sleep(lasts)
		})
	}
}

// These callers keep coming during a pause. Their load is above the share that pauses leave, but below the capacity.
func TestCatchUpDoesNotQueueSteadyCallers(t *testing.T) {
	tier.LongWithRace(t)
	const s = time.Second
	servers{}.test(t, "no deadline", func(t *testing.T, c *cluster) {
		c.miss(20 * s)
		got := load{Cost: times{Mean: each}, Rate: capacity * 9 / 10, Deadline: workload.NoDeadline, Lasts: 90 * s}.Offer(c.call).Wait()
		assert.Less(t, got.Longest, 2*s, "%v", got)
	})
}

func TestCatchUpDelaysNoHurriedCallerOfTheImportingMember(t *testing.T) {
	tier.LongWithRace(t)
	const s = time.Second
	servers{}.test(t, "300 ms", func(t *testing.T, c *cluster) {
		c.miss(12 * s)
		job := c.begin(workers(150, each, 40*s))
		got := load{Cost: times{Mean: ms}, Rate: 50, Deadline: 300 * ms, Skip: 5 * s, Lasts: 40 * s}.Offer(c.call).Wait()
		assert.EqualValues(t, 100, got.Served(), "%v", got)
		<-job
	})
}

// The machines are never idle, so no pause reaches its aim.
func TestCatchUpStarvesNoImportBesideBusyCallers(t *testing.T) {
	tier.LongWithRace(t)
	const s = time.Second
	servers{}.test(t, "four fifths of the capacity", func(t *testing.T, c *cluster) {
		c.miss(12 * s)
		users := c.begin(load{Cost: times{Mean: each}, Rate: capacity * 8 / 10, Burst: 1, Lasts: 40 * s})
		job := workers(20, each, 40*s)
		job.Skip = 15 * s
		got := job.Offer(c.call).Wait()
		assert.Less(t, got.Longest, 5*s, "%v", got)
		assert.EqualValues(t, 100, (<-users).Served())
	})
}
