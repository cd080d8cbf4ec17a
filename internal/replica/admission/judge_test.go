package admission_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/internal/testing/workload"
)

func TestJudgeAdmissionDoesNoHarm(t *testing.T) {
	tier.LongWithRace(t)
	workload.Judge(t, tier.Size(4, 300), func(seed uint64) workload.Trial {
		s := drawUsual(seed)
		return workload.Trial{Name: s.String(), Run: s.run, Control: s.run, Yields: s.classes[0].Yields}
	})
}

// The control has no peak.
func TestJudgePeakLeavesNoTrace(t *testing.T) {
	tier.LongWithRace(t)
	workload.Judge(t, tier.Size(1, 100), func(seed uint64) workload.Trial {
		s := drawPeak(seed)
		users := s.classes[0].Load
		return workload.Trial{Name: s.String(), Run: s.run, Control: s.servers.run(users)}
	})
}

func TestJudgeOverloadIsServedNearCapacity(t *testing.T) {
	tier.LongWithRace(t)
	for _, seed := range tier.Seeds(tier.Size(1, 100)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			drawn := drawOverload(seed)
			s, l := drawn.servers, drawn.classes[0].Load
			got := workload.With(t, drawn.run)
			share := float64(got.Answered) / float64(s.capacity(l)) / (l.Lasts - l.Skip).Seconds()
			t.Logf("%+v %+v\n%.2f of the capacity: %v", s, l, share, got)
			least := 0.9
			if longCommit := s.Commit.Mean * time.Duration(max(1, s.Commit.Rare)); max(s.RoundTrip, longCommit) > l.Deadline/50 {
				least = 0.8 // the manual names this limit
			}
			assert.GreaterOrEqual(t, share, least)
		})
	}
}
