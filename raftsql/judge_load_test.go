package raftsql_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
)

// luck gives a workload other arrivals, costs and times of the disks. Package compat sets it when it repeats a seed.
var luck, _ = strconv.ParseUint(os.Getenv("RAFTTEST_LUCK"), 10, 64)

// run returns a function that starts the cluster, and counts the calls of the last load. The others run before it.
func (s site) run(loads ...workload.Load) func(*testing.T) workload.Tally {
	return func(t *testing.T) workload.Tally {
		c := newFaultyCluster(t, raftsql.New(siteSchema), quiet, workload.RoundTrip(s.RoundTrip))
		for id := uint64(1); id <= 3; id++ {
			run(t, c.db(id).SQL(), "DELETE FROM t")
			r := rand.New(rand.NewPCG(id, luck))
			commit := func() time.Duration { return s.Commit.Draw(r) }
			c.disks[id].commit.Store(&commit)
		}
		m := c.db(1).Member()
		assert.NoError(t, m.Lead(soon(t), 1))
		var calls *workload.Calls
		for _, l := range loads {
			l.Seed += luck
			calls = l.Offer(s.call(c.db))
		}
		warnings, got := m.Status().Warnings, calls.Wait()
		if s.warns != nil {
			*s.warns = strings.Contains(fmt.Sprint(warnings), "miss their deadlines")
		}
		return got
	}
}

func TestSlowCommitsFailNoTransactions(t *testing.T) {
	tier.LongWithRace(t)
	for name, seed := range map[string]uint64{"rare ones": 17985951660052, "all, with no command alone in its batch": 17990671930057} {
		s, l := drawSite(seed)
		for range 3 { // with some arrivals, a command is alone by chance
			got := workload.With(t, s.run(l))
			assert.EqualValues(t, 100, got.Served(), "%s, %+v: %v", name, l, got)
			l.Seed++
		}
	}
}

func TestJudgeAdmissionHarmsNoTransactions(t *testing.T) {
	tier.LongWithRace(t)
	workload.Judge(t, tier.Size(1, 60), func(seed uint64) workload.Trial {
		s, l := drawSite(seed)
		return workload.Trial{Name: fmt.Sprintf("%+v %+v", s, l), Run: s.run(l), Control: s.run(l)}
	})
}

// The capacity is what callers get who wait for their answers.
func TestOverloadOfTransactions(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	const s, ms = time.Second, time.Millisecond
	for name, site := range map[string]site{
		"one member":  {Called: 1},
		"all members": {Called: 3, RoundTrip: 2 * ms},
		"far away":    {Called: 1, RoundTrip: 100 * ms, Commit: workload.Times{Mean: 20 * ms}},
	} {
		t.Run(name, func(t *testing.T) {
			site.Bytes, site.warns = 10, new(bool)
			closed := workload.Load{Cost: workload.Times{Mean: 40 * ms}, Rate: 1000, Callers: 15, Skip: 3 * s, Lasts: 8 * s}
			peak := workload.Load{Cost: closed.Cost, Rate: 250, Skip: closed.Skip, Lasts: closed.Lasts}
			capacity, got := workload.With(t, site.run(closed)), workload.With(t, site.run(peak))
			t.Logf("%v\n%v", capacity, got)
			assert.GreaterOrEqual(t, got.Answered, capacity.Answered*9/10)
			assert.True(t, *site.warns)

			for _, rate := range tier.Size([]int{50}, []int{35, 250}) {
				hangUp := peak // as with the handlers of the examples
				hangUp.Rate, hangUp.Deadline, hangUp.Cancel = rate, 10*s, s
				got = workload.With(t, site.run(hangUp))
				assert.GreaterOrEqual(t, got.Answered, capacity.Answered*9/10, "%d clients a second that hang up: %v", rate, got)
			}

			after := workload.With(t, site.run(peak, workload.Load{Cost: closed.Cost, Rate: 12, Burst: 1, Skip: s, Lasts: 6 * s}))
			assert.EqualValues(t, 100, after.Served(), "%v", after)
			assert.False(t, *site.warns)
		})
	}
}

// Callers that leave while they wait cost nothing. If they counted, newer calls would pass the users until those leave, too.
func TestUsersAreServedAgainAfterASlowTransaction(t *testing.T) {
	tier.LongWithRace(t)
	const s, ms = time.Second, time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		call := site{Called: 1, Bytes: 10}.call(sqltest.NewCluster(t, 3, raftsql.New(siteSchema), quiet).DB)
		cost := workload.Times{Mean: 25 * ms}
		var others sync.WaitGroup
		defer others.Wait()
		for _, l := range []workload.Load{
			{Cost: cost, Rate: 10000, Callers: 32, Deadline: workload.NoDeadline, Lasts: 25 * s},
			{Cost: cost, Rate: 2, Burst: 1, Deadline: workload.NoDeadline, Cancel: 300 * ms, Lasts: 25 * s},
			{Cost: workload.Times{Mean: 3 * s}, Rate: 1, Burst: 1, Deadline: workload.NoDeadline, Lasts: ms},
		} {
			others.Go(func() { l.Offer(call).Wait() })
		}
		users := workload.Load{Cost: cost, Rate: 10, Deadline: workload.NoDeadline, Cancel: 2 * s, Skip: 10 * s, Lasts: 25 * s}
		got := users.Offer(call).Wait()
		assert.EqualValues(t, 100, got.Served(), "%v", got)
	})
}
