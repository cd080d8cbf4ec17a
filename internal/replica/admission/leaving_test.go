//go:build slow

package admission_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// handlers are the ways in which servers treat a client that hangs up.
var handlers = map[string]load{
	"the client's deadline":     {Deadline: 2 * time.Second},
	"only the request":          {Deadline: workload.NoDeadline, Cancel: 2 * time.Second},
	"the manual":                {Deadline: 10 * time.Second, Cancel: 2 * time.Second},
	"the manual, hasty clients": {Deadline: 10 * time.Second, Cancel: 500 * ms},
}

// forHandlers runs a test for each handler, with Do and with Submit. The machines manage 50 commands a second.
func forHandlers(t *testing.T, test func(*testing.T, servers, load)) {
	tier.LongWithRace(t)
	sites := []servers{{Called: allHosts}, {}, {Called: allHosts, Commit: times{Mean: 2 * ms}, RoundTrip: 10 * ms}}
	for name, l := range handlers {
		l.Cost = times{Mean: 20 * ms}
		for i, s := range sites[:tier.Size(1, 3)] {
			for _, s.Submit = range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/site %d/Submit %v", name, i, s.Submit), func(t *testing.T) { test(t, s, l) })
			}
		}
	}
}

func TestOverloadOfClientsThatHangUp(t *testing.T) {
	tier.LongWithRace(t)
	forHandlers(t, func(t *testing.T, s servers, l load) {
		for _, l.Rate = range tier.Size([]int{150}, []int{65, 150, 500}) {
			l.Skip, l.Lasts = 10*time.Second, tier.Size[time.Duration](15, 30)*time.Second
			if l.Rate < 100 { // near the capacity, the order of the goroutines can cost a short run several percent
				l.Lasts *= 3
			}
			got := workload.With(t, s.run(l))
			share := float64(got.Answered) / 50 / (l.Lasts - l.Skip).Seconds()
			t.Logf("%d calls a second: %.2f of the capacity", l.Rate, share)
			assert.GreaterOrEqual(t, share, 0.9, "%v", got)
		}
	})
}

func TestOverloadByRetriesEnds(t *testing.T) {
	tier.Long(t)
	forHandlers(t, func(t *testing.T, s servers, l load) {
		l.Retries = 2
		peak := l
		peak.Rate, peak.Lasts = 100, 5*time.Second
		l.Skip, l.Lasts = 35*time.Second, 45*time.Second
		for _, l.Rate = range []int{20, 35} {
			assert.GreaterOrEqual(t, workload.With(t, s.run(l, peak)).Served(), 99.0, "%d a second, after a peak", l.Rate)
			got := workload.With(t, func(t *testing.T) tally {
				c := s.start(t)
				c.network.CutOff(1)
				c.network.CutOff(2)
				time.AfterFunc(peak.Lasts, c.network.Heal)
				return l.Offer(c.call).Wait()
			})
			assert.GreaterOrEqual(t, got.Served(), 99.0, "%d a second, after an outage", l.Rate)
		}
	})
}

// Most callers wait before the limit for the calls of a member.
func TestOverloadOfAQuickMachineByClientsThatHangUp(t *testing.T) {
	tier.Long(t)
	l := load{Cost: times{Mean: ms / 10}, Rate: 40000, Burst: 40, Deadline: workload.NoDeadline, Cancel: time.Second, Skip: 3 * time.Second, Lasts: 6 * time.Second}
	got := workload.With(t, servers{}.run(l))
	assert.GreaterOrEqual(t, got.Answered, 27000, "%v", got)
}

func TestNoCallerStarvesTheOthers(t *testing.T) {
	tier.LongWithRace(t)
	const s = time.Second
	cost := times{Mean: 5 * ms}
	const begins = 2*s + 14*ms // between two ticks, so that the order of goroutines decides nothing
	job := callers{Load: load{Cost: cost, Rate: 1, Burst: 1500, Deadline: 30 * s, Lasts: ms}, After: begins, Hosts: []uint64{1}}
	for name, test := range map[string]struct {
		servers
		users callers
	}{
		"writers":              {servers{Called: []uint64{2, 3}, Submit: true}, callers{}},
		"readers":              {servers{Called: allHosts, Submit: true}, callers{Read: true}},
		"on the same member":   {servers{}, callers{}},
		"in a hurry":           {servers{Called: []uint64{2}, Commit: times{Mean: 20 * ms}}, callers{Read: true, Load: load{Deadline: 300 * ms}}},
		"on a slower member":   {servers{Called: []uint64{2}, Slower: [3]int{1: 30}}, callers{}},
		"clients that hang up": {servers{Called: []uint64{2, 3}}, callers{Load: handlers["the manual, hasty clients"]}},
	} {
		t.Run(name, func(t *testing.T) {
			test.users.Cost, test.users.Rate, test.users.Lasts = cost, 10, 10*s
			for _, got := range workload.With(t, scene{test.servers, []callers{test.users, job}}.play) {
				assert.EqualValues(t, 100, got.Tally.Served(), "%+v: %v", got.Load, got.Tally)
			}
		})
	}
}

func TestJobWithoutADeadlineStarvesNoRequest(t *testing.T) {
	tier.LongWithRace(t)
	servers{}.test(t, "500 workers", func(t *testing.T, c *cluster) {
		for range 500 {
			go func() {
				for c.call(t.Context(), 0, each) == nil {
				}
			}()
		}
		l := handlers["only the request"]
		l.Cost, l.Rate, l.Lasts = times{Mean: each}, 10, 5*time.Second
		assert.EqualValues(t, 100, l.Offer(c.call).Wait().Served())
	})
}

func TestPatientCallersOutlastClientsThatHangUp(t *testing.T) {
	tier.LongWithRace(t)
	for _, submit := range []bool{false, true} {
		servers{Submit: submit}.test(t, fmt.Sprint("Submit ", submit), func(t *testing.T, c *cluster) {
			l := handlers["only the request"]
			l.Cost, l.Rate, l.Lasts = times{Mean: each}, 3*capacity, 10*time.Second
			ended := make(chan tally)
			go func() { ended <- l.Offer(c.call).Wait() }()
			for began := time.Now(); time.Since(began) < l.Lasts; {
				called := time.Now()
				assert.NoError(t, c.call(t.Context(), 0, each))
				assert.Less(t, time.Since(called), 4*time.Second)
			}
			<-ended
		})
	}
}

// Each request submits several commands, with its context or one that is derived from it.
func TestOverloadTearsNoGapIntoARequest(t *testing.T) {
	tier.LongWithRace(t)
	for name, l := range handlers {
		servers{}.test(t, name, func(t *testing.T, c *cluster) {
			l.Cost, l.Rate, l.Lasts = times{Mean: each}, 2*capacity, 6*time.Second
			got := l.Offer(func(ctx context.Context, caller int, cost time.Duration) error {
				var futures []*replica.Future[bool]
				for range 1 + caller%2*2 {
					futures = append(futures, c.member(1).Submit(ctx, cost))
					time.Sleep(7 * ms)
					if l.Cancel == 0 {
						derived, cancel := context.WithCancel(ctx)
						defer cancel()
						ctx = derived
					}
				}
				_, last := futures[len(futures)-1].Result()
				for _, f := range slices.Backward(futures) {
					_, err := f.Result()
					assert.False(t, last == nil && err != nil, "a command follows one that has failed: %v", err)
				}
				return last
			}).Wait()
			require.Less(t, got.Served(), 50.0)
		})
	}
}

func TestStatusSaysIfWorkIsInVain(t *testing.T) {
	const warning = "after their callers have timed out or cancelled"
	servers{RoundTrip: 100 * ms}.test(t, "clients leave within the round trip", func(t *testing.T, c *cluster) {
		m := c.member(1)
		got := load{Cost: times{Mean: each}, Rate: 20, Cancel: 50 * ms, Lasts: 5 * time.Second}.Offer(c.call).Wait()
		assert.Contains(t, fmt.Sprint(m.Status().Warnings), warning)
		c.offer(20, 5).Wait()
		assert.Empty(t, m.Status().Warnings)
		assert.EqualValues(t, got.Failed, m.Metrics().Abandoned)
	})
}
