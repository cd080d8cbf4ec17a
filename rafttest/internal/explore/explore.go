// Package explore visits all states that a small cluster of the core can reach, and checks the rules of
// Raft in each of them.
//
// moves.go lists the possible actions, apply.go and step.go perform one, and search.go visits the
// states, breadth first. The files models*.go have the models.
package explore

import (
	"context"
	"fmt"
	"time"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
	"github.com/raft/raft/rafttest/internal/schedule"
)

// Many, as a limit of a Budget, allows any number of events.
const Many = -1

// Budget mirrors rafttest.Budget, which explains it.
type Budget struct {
	Terms                                             int
	Timeouts                                          int
	Heartbeats                                        int
	Proposals, Reads, Changes, Transfers, Compactions int
	Crashes, Stalls                                   int
	Drops, Duplicates, Reorders                       int
}

// Model mirrors rafttest.Model, which explains it.
type Model struct {
	Name, About           string
	Setup                 coresim.Setup
	Joiners               int
	Leader                bool
	Budget                Budget
	Changes               []*raftpb.ConfChangeV2
	ReadAnywhere          bool
	SlowWrites, SlowApply bool
	Ticks, Drift          int

	Workers    int
	MostStates uint64
	Progress   func(Exploration)

	// opening is played before the search begins, and spends no budget.
	opening []scene
	// large, unless it is zero, is the Budget in LargeModels.
	large Budget
	// Members may call these hooks, hookCalls times in all.
	hooks     []coresim.ActionKind
	hookCalls int
	// forgetful allows check-quorum without Ticks. A follower that is asked for a vote may first forget its leader,
	// as it would after a silence.
	forgetful bool
}

// Exploration mirrors rafttest.Exploration, which explains it.
type Exploration struct {
	Model         string
	States, Moves uint64
	Depth         int
	Left          uint64
	Elapsed       time.Duration
	Rate          float64
	Memory        uint64
	Marks         *marks.Marks

	Violation *coresim.Violation
	Schedule  *schedule.Schedule
}

// Complete reports whether all states were visited and no rule was broken.
func (e *Exploration) Complete() bool { return e.Left == 0 && e.Violation == nil }

func (e Exploration) String() string {
	s := fmt.Sprintf("%s: %d states, depth %d, %d left, %v, %.1f million states a minute, %d MiB", e.Model, e.States, e.Depth,
		e.Left, e.Elapsed.Round(time.Millisecond), e.Rate/1e6, e.Memory>>20)
	if e.Violation != nil {
		s += fmt.Sprintf("; %v, after %d actions", e.Violation, len(e.Schedule.Actions))
	}
	return s
}

// Explore implements rafttest.Explore.
func Explore(ctx context.Context, m Model) (Exploration, error) {
	x, err := newExplorer(m)
	if err != nil {
		return Exploration{}, err
	}
	return x.search(ctx), nil
}

func (m *Model) check() error {
	size := m.Setup.Members + m.Joiners
	problem := ""
	switch {
	case size < 1 || size > maxExplored:
		problem = fmt.Sprintf("Setup.Members plus Joiners (%d) must be from 1 to %d", size, maxExplored)
	case m.Ticks == 0 && !m.Setup.DisableCheckQuorum && !m.forgetful:
		problem = "Ticks is 0, but the quorum check needs ticks: set Setup.DisableCheckQuorum to true, or set Ticks and Drift"
	case m.Ticks > 0 && (m.Drift < 1 || m.Drift > maxDrift):
		problem = fmt.Sprintf("Drift (%d) must be from 1 to %d if Ticks is set", m.Drift, maxDrift)
	case m.Ticks > maxSpent || m.Ticks < 0:
		problem = fmt.Sprintf("Ticks (%d) must be from 0 to %d", m.Ticks, maxSpent)
	default:
		for _, limit := range m.budget() {
			if limit < Many || limit > maxSpent {
				problem = fmt.Sprintf("a field of Budget is %d, but must be from 0 to %d, or Many", limit, maxSpent)
			}
		}
	}
	if problem == "" {
		return nil
	}
	return fmt.Errorf("rafttest: model %s: %s", m.Name, problem)
}

// maxSpent is the largest limit in a budget, maxDrift the largest Drift.
const maxSpent, maxDrift = 200, 100

func (m *Model) budget() [expenses]int {
	b := &m.Budget
	return [expenses]int{
		spendTimeout: b.Timeouts, spendTick: b.Heartbeats, spendProposal: b.Proposals, spendRead: b.Reads,
		spendChange: b.Changes, spendTransfer: b.Transfers, spendCompaction: b.Compactions, spendCrash: b.Crashes,
		spendStall: b.Stalls, spendDrop: b.Drops, spendDuplicate: b.Duplicates, spendReorder: b.Reorders,
		spendHook: m.hookCalls,
	}
}
