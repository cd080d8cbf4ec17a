package workload

import (
	"fmt"
	"testing"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/testing/tier"
)

// Without is like With, but turns admission off in the whole process. So the test must not be parallel.
func Without[T any](t *testing.T, run func(*testing.T) T) T {
	engine.AdmitAll.Store(true)
	defer engine.AdmitAll.Store(false)
	return With(t, run)
}

// Trial is a drawn workload. Run counts its calls with admission, and Control without.
type Trial struct {
	Name         string
	Run, Control func(*testing.T) Tally
	// Yields is that of Outcome.
	Yields bool
}

// Judge runs a trial for each of n seeds, and fails if admission does harm.
//
// Of the workloads that are served without admission, 2 % may be harmed, and none may fall below 90 %. Only a burst that
// yields to other members may.
func Judge(t *testing.T, n int, draw func(seed uint64) Trial) {
	var served, harmed, answered, controlAnswered int
	for _, seed := range tier.Seeds(n) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			trial := draw(seed)
			with, without := With(t, trial.Run), Without(t, trial.Control)
			t.Logf("%s\nwith admission: %v\nwithout: %v", trial.Name, with, without)
			answered += min(with.Answered, without.Answered)
			controlAnswered += without.Answered
			if without.Served() < 99 {
				return
			}
			served++
			if with.Served() < 99 {
				harmed++
				t.Log("harmed")
			}
			if with.Served() < 90 && !trial.Yields {
				t.Error("admission fails a workload that is served without it")
			}
		})
	}
	t.Logf("Of %d workloads that are served to 99 %% without admission, %d are so with it. It keeps %d of %d answers.",
		served, served-harmed, answered, controlAnswered)
	if harmed > max(1, served/50) || answered < controlAnswered*97/100 {
		t.Error("admission does too much harm")
	}
}
