package sim

import (
	"context"
	"slices"
	"time"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/schedule"
)

// Capture implements rafttest.Capture.
func Capture(o Options) (Result, *schedule.Schedule, error) {
	s, err := newSimulation(o)
	if err != nil {
		return Result{}, nil, err
	}
	r, schedule := s.capture()
	return r, schedule, nil
}

func (s *simulation) capture() (Result, *schedule.Schedule) {
	s.c.KeepActions = true
	r := s.Run()
	return r, s.schedule(r.Violation)
}

// schedule returns a schedule of the recorded run.
//
// If the run has broken a rule, this method replays several variants of the schedule, and returns
// the first that breaks the same rule. If none does, Schedule.Rule is empty. A variant may omit the
// actions after the end of the faults, and may add the final check of a fair schedule.
func (s *simulation) schedule(v *coresim.Violation) *schedule.Schedule {
	all := s.c.Actions
	before := all
	if s.healed > 0 {
		before = slices.Clip(all[:s.healed])
	}
	whole := schedule.Recorded(schedule.Schedule{Setup: coresim.Trimmed(*s.c.Setup), Actions: all, Workload: s.options.Workload}, s.origin().similar)
	if v == nil {
		return whole
	}
	for _, end := range []schedule.Schedule{
		{Actions: all},
		{Actions: before, Fair: true, Impaired: s.impaired},
		{Actions: before, Fair: true},
		{Actions: all, Fair: true, Impaired: s.impaired},
	} {
		candidate := *whole
		candidate.Actions = end.Actions
		candidate.Fair = end.Fair
		candidate.Impaired = end.Impaired
		candidate.Rule = v.Rule
		if schedule.Fails(&candidate, s.options.Pulse.isStopped) {
			return &candidate
		}
	}
	return whole
}

// origin holds the options of a recorded run. They include the setup and the faults, as drawn from
// the run's seed.
type origin struct{ Options }

func (s *simulation) origin() origin {
	o := s.options
	o.Setup = new(*s.c.Setup)
	o.Faults = new(*s.faults)
	o.Marks = nil
	o.Pulse = nil
	return origin{o}
}

// similar implements schedule.SimilarRun.
func (from origin) similar(ctx context.Context, s *schedule.Schedule, n uint64, sameTime bool, spend func(actions int)) *schedule.Schedule {
	o := from.Options
	o.Setup = new(*from.Setup)
	o.Faults = new(*from.Faults)
	o.Pulse = &Pulse{}
	if sameTime {
		o.Faults.Drift, o.Faults.Pause = 0, 0
	}
	o.Seed += n << 32
	o.Duration = time.Duration(1+n%2) * time.Second
	if few := 2 + int(n%4); few <= 3 {
		o.Setup.Members = few
	}
	defer context.AfterFunc(ctx, o.Pulse.Stop)()
	prepare := func() (*simulation, error) {
		sim, err := newSimulation(o)
		if err == nil { // most runs end without checking the recovery
			sim.skipRecovery = n%3 > 0 && !s.Fair && s.Rule != simrule.Linearizability
		}
		return sim, err
	}
	sim, err := prepare()
	if err != nil {
		return nil
	}
	r := sim.Run()
	spend(int(r.Events))
	if r.Violation == nil || r.Violation.Rule != s.Rule {
		return nil
	}
	if sim, err = prepare(); err != nil {
		return nil
	}
	r, found := sim.capture()
	spend(int(r.Events))
	if found.Rule != s.Rule {
		return nil
	}
	return found
}
