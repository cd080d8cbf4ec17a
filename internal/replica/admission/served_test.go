//go:build slow

package admission_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/internal/testing/tier"
)

var allHosts = []uint64{1, 2, 3}

// Each of these workloads misleads some estimate.
func TestWorkBelowCapacityIsServed(t *testing.T) {
	tier.LongWithRace(t)
	const s = time.Second
	far, quick := servers{RoundTrip: 300 * ms}, times{Mean: ms / 10}
	for name, run := range map[string]func(*testing.T) tally{
		"commits vary":           servers{Commit: times{Mean: 150 * ms, Rare: 3}}.run(load{Cost: quick, Rate: 300, Lasts: 6 * s}),
		"a few slow commands":    servers{Called: allHosts}.run(load{Cost: times{Mean: 3 * ms, Rare: 100}, Rate: 200, Lasts: 6 * s}),
		"one read after another": servers{Commit: times{Mean: ms}, Read: 500 * ms, ReadPause: 10 * ms}.run(load{Cost: times{Mean: 4 * ms}, Rate: 100, Lasts: 10 * s}),
		"bursts from far away":   far.run(load{Cost: times{Mean: 5 * ms}, Rate: 100, Burst: 250, Lasts: 10 * s}),
		"a slower follower":      servers{Slower: [3]int{2: 20}}.run(load{Cost: times{Mean: 25 * ms}, Rate: 36, Burst: 1, Lasts: 40 * s}),
		"callers without pause":  servers{}.run(load{Cost: times{Mean: 20 * ms}, Rate: 10000, Callers: 90, Lasts: 10 * s}),
		"quick bursts beside a slow job": far.run(
			load{Cost: quick, Rate: 20, Burst: 400, Lasts: 21 * s},
			load{Cost: times{Mean: 300 * ms}, Rate: 2, Burst: 1, Lasts: 21 * s}),
		"refused callers come back sooner": far.run(
			load{Cost: times{Mean: 8 * ms}, Rate: 300, Callers: 30, Deadline: s, Skip: 5 * s, Lasts: 10 * s},
			load{Cost: times{Mean: 8 * ms}, Rate: 400, Deadline: s, Lasts: 3 * s}),
		"callers without pause after a peak": servers{}.run(
			load{Cost: times{Mean: 20 * ms}, Rate: 10000, Callers: 75, Skip: 6 * s, Lasts: 12 * s},
			load{Cost: times{Mean: 20 * ms}, Rate: 200, Lasts: 4 * s}),
		"callers without pause on disk": servers{Commit: times{Mean: 20 * ms}, Called: allHosts}.run(
			load{Cost: times{Mean: 10 * ms}, Rate: 1400, Callers: 140, Skip: 5 * s, Lasts: 15 * s}),
		"calls beside a burst of another member": servers{Commit: times{Mean: 20 * ms}, Beside: 2}.run(
			load{Cost: times{Mean: 5 * ms}, Rate: 120, Deadline: 5 * s, Lasts: 17 * s},
			load{Cost: times{Mean: 5 * ms}, Rate: 50, Burst: 600, Deadline: 5 * s, Lasts: 13 * s}),
		"quick commands after a peak of slow ones": servers{RoundTrip: 80 * ms}.run(
			load{Cost: quick, Rate: 500, Deadline: 500 * ms, Skip: 10 * s, Lasts: 13 * s},
			load{Cost: times{Mean: 100 * ms}, Rate: 30, Lasts: 6 * s}),
		"bursts beside a few callers that leave at once": servers{Commit: times{Mean: 50 * ms}}.run(
			load{Cost: times{Mean: 5 * ms}, Rate: 150, Burst: 500, Deadline: 5 * s, Lasts: 15 * s},
			load{Cost: times{Mean: 5 * ms}, Rate: 8, Deadline: 5 * s, Cancel: 100 * ms, Lasts: 15 * s}),
		"requests beside a hurried probe": servers{Commit: times{Mean: 100 * ms}, Beside: 2}.run(
			load{Cost: times{Mean: 10 * ms}, Rate: 75, Deadline: 10 * s, Cancel: 3 * s, Lasts: 15 * s},
			load{Cost: quick, Rate: 1, Burst: 1, Deadline: 100 * ms, Lasts: 15 * s}),
		"bursts of Submit after clients have hung up": servers{Submit: true}.run(
			load{Cost: times{Mean: 10 * ms}, Rate: 70, Burst: 120, Deadline: 10 * s, Cancel: 2 * s, Skip: 12 * s, Lasts: 18 * s},
			load{Cost: times{Mean: 10 * ms}, Rate: 300, Deadline: 10 * s, Cancel: 2 * s, Lasts: 3 * s}),
		"bursts that need most of their time": drawUsual(17985951660157).run,
		"after a peak of missed deadlines":    drawPeak(17985951660062).run,
		"bursts of Submit from far away":      drawPeak(17986274900009).run,
		"after one very slow command": servers{RoundTrip: 20 * ms}.run(
			load{Cost: quick, Rate: 500, Skip: 1500 * ms, Lasts: 5 * s},
			load{Cost: times{Mean: 3 * s}, Rate: 1, Burst: 1, Lasts: ms}),
	} {
		t.Run(name, func(t *testing.T) {
			got := workload.With(t, run)
			assert.EqualValues(t, 100, got.Served(), "%v", got)
		})
	}
}

// The callers of member 1 keep the log nearly as long as their timeout. Those of member 3 have twice the time.
func TestHurriedCallersLeaveAShareOfTheLog(t *testing.T) {
	got := workload.With(t, drawUsual(7735).play)[1].Tally
	assert.GreaterOrEqual(t, got.Served(), 97.0, "%v", got)
}

// Rare long commits make the estimates too low. Only the real waits show that the bursts have no time to spare.
// The order of goroutines decides between 94 and 100 %. Without that rule, it is 79 to 88 %.
func TestLongWaitsEndTheHolding(t *testing.T) {
	got := workload.With(t, drawUsual(17985951660180).run)
	assert.GreaterOrEqual(t, got.Served(), 91.0, "%v", got)
}

// The calls need most of their time, and rare long commits make a few of them late.
func TestLateSubmitsTakeFewOthersWithThem(t *testing.T) {
	got := workload.With(t, drawPeak(17986503150092).run)
	assert.GreaterOrEqual(t, got.Served(), 95.0, "%v", got)
}

func TestOverloadOfAllMembersMakesFewBatchesLate(t *testing.T) {
	tier.LongWithRace(t)
	s := drawOverload(17985951660080)
	s.classes[0].Lasts *= 3
	got := workload.With(t, s.run)
	assert.Less(t, got.Failed, got.Answered/25, "%v", got)
}

// The bursts arrive between two ticks, and the last commands of the first one are held. They must not pass for hurried callers.
func TestHeldCommandsKeepTheirTimeouts(t *testing.T) {
	s := drawPeak(17986274900009)
	users := s.classes[0]
	users.After, users.Skip, users.Lasts = 10*ms, 2*time.Second, 8*time.Second
	got := workload.With(t, scene{s.servers, []callers{users}}.run)
	assert.EqualValues(t, 100, got.Served(), "%v", got)
}
