//go:build slow

package admission_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/internal/testing/tier"
)

func TestJudgeAdmissionDoesNoHarm(t *testing.T) {
	tier.LongWithRace(t)
	workload.Judge(t, tier.Size(4, 300), func(seed uint64) workload.Trial {
		s := drawUsual(seed)
		return workload.Trial{Name: s.String(), Run: s.run, Control: s.run, Unpromised: s.hasLongUnevenCommits() || s.isBusyAndUnequal()}
	})
}

// The Meter charges a slow Commit to its commands, because they may have done their work there. So batches shrink,
// and there are more Commits, of which more are slow. The slow ones do the harm, even if the mean is short.
func (s scene) hasLongUnevenCommits() bool {
	commit := s.servers.Commit
	return (commit.Spread || commit.Rare > 0) && percentile99(commit) > s.classes[0].Deadline/20
}

func percentile99(of times) time.Duration {
	r := rand.New(rand.NewPCG(0, 0))
	drawn := make([]time.Duration, 1000)
	for i := range drawn {
		drawn[i] = of.Draw(r)
	}
	slices.Sort(drawn)
	return drawn[len(drawn)*99/100]
}

// Callers that hardly pause look like an overload, in which each member gets an equal share. That is too little for
// the member with the second class of callers.
func (s scene) isBusyAndUnequal() bool {
	users := s.classes[0].Load
	return len(s.classes) > 1 && len(s.servers.Called) > 1 && users.Rate > s.servers.capacity(users)
}

// Without admission, these seeds answer all calls within two thirds of their deadline. With it, they do not.
func TestKnownHarmEndsWithItsCause(t *testing.T) {
	tier.LongWithRace(t)
	for name, c := range map[string]struct {
		seed        uint64
		hasCause    func(scene) bool
		removeCause func(*scene)
	}{
		"long, uneven commits":               {17987388080151, scene.hasLongUnevenCommits, func(s *scene) { s.servers.Commit.Rare = 0 }},
		"a burst meets several slow commits": {17987796880087, scene.hasLongUnevenCommits, func(s *scene) { s.servers.Commit.Rare = 0 }},
		"busy and unequal":                   {7001883, scene.isBusyAndUnequal, func(s *scene) { s.classes[1].Hosts = allHosts }},
	} {
		t.Run(name, func(t *testing.T) {
			s := drawUsual(c.seed)
			assert.True(t, c.hasCause(s))
			assert.Greater(t, workload.With(t, s.run).Served(), 60.0)
			c.removeCause(&s)
			assert.EqualValues(t, 100, workload.With(t, s.run).Served())
		})
	}
}

// The control has no peak.
func TestJudgePeakLeavesNoTrace(t *testing.T) {
	tier.LongWithRace(t)
	workload.Judge(t, tier.Size(1, 100), func(seed uint64) workload.Trial {
		s := drawPeak(seed)
		users := s.classes[0].Load
		return workload.Trial{Name: s.String(), Run: s.run, Control: s.servers.run(users), Unpromised: s.hasLongUnevenCommits()}
	})
}

// The writers are patient, so a loss of capacity takes minutes to fail a call.
func TestJudgeHurriedCallersLeaveTheCapacity(t *testing.T) {
	tier.Long(t)
	workload.Judge(t, tier.Size(1, 8), func(seed uint64) workload.Trial {
		r := rand.New(rand.NewPCG(seed, 5))
		commit := workload.OneOf(r, 20*ms, 50*ms, 100*ms)
		site := servers{Commit: times{Mean: commit}, Called: workload.OneOf(r, []uint64{1}, []uint64{2}, allHosts)}
		writers := load{Seed: seed, Cost: times{Mean: 25 * ms}, Deadline: 35 * time.Second}
		writers.Rate, writers.Lasts = site.capacity(writers)*8/10, 5*writers.Deadline
		probes := load{Rate: 1, Burst: 1, Deadline: commit * workload.OneOf[time.Duration](r, 3, 5, 10), Lasts: writers.Lasts}
		s := scene{site, []callers{{Load: writers}, {Load: probes, Read: true, Hosts: []uint64{1 + r.Uint64N(3)}}}}
		return workload.Trial{Name: s.String(), Run: s.run, Control: s.run}
	})
}

// The manual promises no share of the capacity, so only the saved seeds have a fixed limit. The last release judges the others.
// A known weakness: seed 17987020000035, whose commands have varying costs in Commit, uses only 63 %.
func TestJudgeOverloadIsServedNearCapacity(t *testing.T) {
	const savedSeeds = 100
	tier.LongWithRace(t)
	for _, seed := range tier.Seeds(tier.Size(1, savedSeeds)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			drawn := drawOverload(seed)
			s, l := drawn.servers, drawn.classes[0].Load
			got := workload.With(t, drawn.run)
			share := float64(got.Answered) / float64(s.capacity(l)) / (l.Lasts - l.Skip).Seconds()
			t.Logf("%+v %+v\n%.2f of the capacity: %v", s, l, share, got)
			least := 0.9
			if longCommit := s.Commit.Mean * time.Duration(max(1, s.Commit.Rare)); max(s.RoundTrip, longCommit) > l.Deadline/50 {
				least = 0.8 // the package comment names this limit
			}
			workload.Score(t, 100*share, share < least)
			if seed < savedSeeds {
				assert.GreaterOrEqual(t, share, least)
			}
		})
	}
}
