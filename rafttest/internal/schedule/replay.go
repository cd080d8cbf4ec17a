package schedule

import (
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/internal/coresim"
)

type player struct {
	s   *Schedule
	c   *coresim.Cluster
	out Outcome
	// The check at the end of a fair schedule has phases. lastPhase is the last phase to perform.
	// brokenIn is the phase in which a rule was broken.
	lastPhase, brokenIn int
	// If stop is not nil, the replay calls it regularly, and ends when it returns true.
	stop func() bool
}

// player returns a player that has not performed any action yet.
func (s *Schedule) player() (*player, error) {
	setup := s.Setup
	coresim.SetDefaults(&setup)
	if err := coresim.CheckMembers("Setup.Members", setup.Members); err != nil {
		return nil, err
	}
	// A cluster normally checks the invariants only from time to time, and a short schedule could
	// end before the next check. So if the schedule breaks an invariant, check after every action.
	c, err := coresim.NewCluster(&setup, s.Rule == simrule.Invariants)
	if err != nil {
		return nil, err
	}
	c.Observe(nil)
	return &player{s: s, c: c, lastPhase: allPhases}, nil
}

// allPhases is the value of player.lastPhase with which the final check runs to its end.
const allPhases = 100

func (p *player) workload() *coresim.Workload {
	return coresim.CompleteWorkload(p.s.Workload, p.s.Setup.NewStateMachine != nil)
}

func (p *player) play() Outcome {
	var a coresim.Action
	for i := range p.s.Actions {
		if i%stopEvery == stopEvery-1 {
			p.c.StopIf(p.stop)
		}
		if p.c.Violation != nil {
			break
		}
		a = p.s.Actions[i]
		p.do(&a)
	}
	if p.s.Fair && p.c.Violation == nil {
		p.brokenIn = newEnding(p).run(p.lastPhase)
	}
	if p.s.Rule == simrule.Linearizability && p.c.Violation == nil {
		p.c.CheckHistory(&p.workload().Model)
	}
	if p.c.Violation != coresim.Interrupted {
		p.out.Violation = p.c.Violation
	}
	p.out.Commits = p.c.Truth.Commit()
	return p.out
}

// stopEvery is the number of actions between two calls of stop.
const stopEvery = 512

func (p *player) do(a *coresim.Action) {
	p.c.Now += length(a)
	p.clamp(a)
	if p.c.Do(a) {
		p.out.Done++
	}
}

// clamp lowers the N of an ActWrite or ActApply to the number of pending writes or batches. After
// Shrink has removed actions, fewer writes or batches may be pending than in the recorded run.
func (p *player) clamp(a *coresim.Action) {
	m := p.c.Member(a.Member)
	switch {
	case m == nil:
	case a.Kind == coresim.ActWrite:
		a.N = min(a.N, uint64(len(m.Disk.Writes)))
	case a.Kind == coresim.ActApply:
		a.N = min(max(a.N, 1), uint64(len(m.Batches)))
	}
}

// length returns the time that an action takes in a trace, in microseconds. This time is made up,
// because a schedule records no times.
func length(a *coresim.Action) uint64 {
	switch a.Kind {
	case coresim.ActTick, coresim.ActLate, coresim.ActResume:
		return 1_000 + a.N*uint64(coresim.TickLength.Microseconds())
	default:
		return 1_000
	}
}
