// Package schedule stores a run of the core's simulator as a list of actions. It replays the list,
// and searches for a shorter list that breaks the same rule.
//
// replay.go repeats a schedule, and ending.go checks that the cluster recovers afterwards. text.go
// reads and writes schedules, and shrink*.go shorten them.
package schedule

import (
	"strconv"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/trace"
)

// Schedule is a list of actions, and the setup of the simulated cluster that performs them.
type Schedule struct {
	Setup   coresim.Setup
	Actions []coresim.Action
	// Fair adds a check after the actions: all messages in flight are lost, faults end, and the
	// cluster must recover and serve its clients.
	Fair bool
	// Impaired are the members that do not recover at the end of a fair schedule. If the remaining
	// members do not form a quorum, the cluster need not recover.
	Impaired []Impaired
	// Rule is the rule that the schedule breaks, or "".
	Rule simrule.Rule
	// Workload makes the clients' requests in the final check of a fair schedule, and says which
	// answers are right. nil means that clients write and read a few keys.
	Workload *coresim.Workload
	// similar performs more runs with the cluster and the faults of the recorded run. It is nil for
	// a schedule that was read from a file.
	similar SimilarRun
}

// Impaired is a member that does not recover, and the reason: "down", "deaf" (it does not receive
// messages), "mute" (its messages are lost) or "stalled" (its writes never end).
type Impaired struct {
	Member uint64
	How    string
}

// Outcome mirrors rafttest.Outcome, which explains it.
type Outcome struct {
	Violation *coresim.Violation
	Done      int
	Commits   uint64
}

// Recorded returns a copy of s, the schedule of a recorded run. Shrink calls the function similar to
// find other runs that are easier to shorten.
func Recorded(s Schedule, similar SimilarRun) *Schedule {
	s.similar = similar
	return &s
}

// Fails reports whether the schedule breaks its rule. If stop is not nil, Fails calls it regularly,
// and returns false as soon as stop returns true.
func Fails(s *Schedule, stop func() bool) bool {
	p, err := s.player()
	if err != nil {
		return false
	}
	p.stop = stop
	out := p.play()
	return out.Violation != nil && out.Violation.Rule == s.Rule
}

// Replay implements rafttest.Schedule.Replay. An action names its message with a Selector. If no
// message in flight matches the Selector exactly, Replay uses the most similar message.
func (s *Schedule) Replay() (Outcome, error) {
	p, err := s.player()
	if err != nil {
		return Outcome{}, err
	}
	out := p.play()
	p.c.ExplainHistory(&p.workload().Model)
	return out, nil
}

// Trace implements rafttest.Schedule.Trace.
func (s *Schedule) Trace() (Outcome, *trace.Trace, error) {
	p, err := s.player()
	if err != nil {
		return Outcome{}, nil, err
	}
	t := coresim.StartTracer(p.c)
	out := p.play()
	p.c.ExplainHistory(&p.workload().Model)
	info := []trace.Field{
		{Name: "actions", Value: strconv.Itoa(len(s.Actions))}, {Name: "setup", Value: coresim.DescribeSetup(p.c.Setup)},
	}
	return out, t.Finish("a schedule of "+strconv.Itoa(len(s.Actions))+" actions", info), nil
}
