package rafttest

import (
	"context"
	"io"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/schedule"
	"github.com/raft/raft/rafttest/trace"
)

// Schedule is a replayable simulation: a cluster's Setup, and a list of actions, such as ticks,
// deliveries and crashes. To read or edit the actions, use its text: see [Schedule.String] and
// [ParseSchedule].
type Schedule struct {
	// Setup configures the cluster.
	Setup Setup
	// Fair adds a check after the last action: all messages in flight are lost, the faults end, and the
	// cluster must recover. Members that the text lists as impaired keep their faults.
	Fair bool
	// Rule is the rule that the schedule breaks, or "".
	Rule Rule
	// Workload makes the clients' requests in the final check of a fair schedule, and checks the
	// responses. nil means that clients write and read a few keys.
	Workload *Workload

	// inner holds what the exported fields do not. Its own copies of them are zero, so equal schedules are deeply equal.
	inner schedule.Schedule
}

func scheduleOf(s *schedule.Schedule) *Schedule {
	if s == nil {
		return nil
	}
	inner := *s
	inner.Setup, inner.Fair, inner.Rule, inner.Workload = coresim.Setup{}, false, "", nil
	return &Schedule{Setup: Setup(s.Setup), Fair: s.Fair, Rule: s.Rule, Workload: (*Workload)(s.Workload), inner: inner}
}

func (s *Schedule) internal() *schedule.Schedule {
	if s == nil {
		return nil
	}
	inner := s.inner
	inner.Setup, inner.Fair, inner.Rule = coresim.Setup(s.Setup), s.Fair, s.Rule
	inner.Workload = (*coresim.Workload)(s.Workload)
	return &inner
}

// ParseSchedule parses the text of a schedule. The text contains no state machine and no workload.
// If the run used custom ones, set them in the schedule before you replay it.
//
// The text may have up to 1 GiB. It must be UTF-8, or UTF-16 with a byte-order mark. Lines that begin with # are comments.
func ParseSchedule(r io.Reader) (*Schedule, error) {
	s, err := schedule.Parse(r)
	return scheduleOf(s), err
}

// ErrSchedule is matched by the error that [ParseSchedule] returns for malformed input.
var ErrSchedule = schedule.ErrSchedule

// Len returns the number of actions.
func (s *Schedule) Len() int { return len(s.inner.Actions) }

// Outcome is the result of replaying a schedule.
type Outcome struct {
	// Violation is the first broken rule, or nil.
	Violation *Violation
	// Done is the number of actions performed. Impossible actions are skipped, and do not count.
	Done int
	// Commits is the highest index committed.
	Commits uint64
}

func outcomeOf(o schedule.Outcome) Outcome {
	return Outcome{Violation: violationOf(o.Violation), Done: o.Done, Commits: o.Commits}
}

// Replay performs the actions on a new cluster, and skips those that are impossible. If no message in
// flight matches an action exactly, Replay uses the most similar one.
func (s *Schedule) Replay() (Outcome, error) {
	out, err := s.internal().Replay()
	return outcomeOf(out), err
}

// Trace is like Replay, but also returns a trace. A schedule records no times, so the times in the
// trace are made up.
func (s *Schedule) Trace() (Outcome, *trace.Trace, error) {
	out, t, err := s.internal().Trace()
	return outcomeOf(out), t, err
}

// Shrink returns a short schedule that breaks the same rule as s. It does not change s. If s does
// not break its rule, Shrink returns s.
//
// Shrink removes actions and members, combines ticks, and resets settings to their defaults. It stops
// when no further step helps, when it has reached its limit of replayed actions, or when ctx ends.
//
// If progress is not nil, Shrink calls it regularly with the number of actions left and the number
// of schedules tried.
func (s *Schedule) Shrink(ctx context.Context, progress func(actions, tried int)) *Schedule {
	whole := s.internal()
	if short := whole.Shrink(ctx, progress); short != whole {
		return scheduleOf(short)
	}
	return s
}

// String returns the text that [ParseSchedule] reads, with a line for each action. It contains neither
// the state machine nor the workload.
func (s *Schedule) String() string { return s.internal().String() }

// WriteTo writes the text of [Schedule.String].
func (s *Schedule) WriteTo(w io.Writer) (int64, error) { return s.internal().WriteTo(w) }

// GoTest holds the options for generating the source of a Go test that replays a [Schedule].
type GoTest struct {
	// Package is the package of the test; "" means raft_test.
	Package string
	// Name is the name of the test; "" means a name made from the rule.
	Name string
	// StateMachine and Workload are Go expressions for Setup.NewStateMachine and Schedule.Workload,
	// if the run had its own. They must be valid in the package of the test.
	StateMachine, Workload string
}

// WriteGoTest writes a file with a Go test that repeats the schedule. The test fails as long as the
// schedule breaks a rule.
//
// If the run had its own state machine or workload, set t.StateMachine or t.Workload to a Go
// expression for it. Otherwise the test fails until you add that expression to the written file.
func (s *Schedule) WriteGoTest(w io.Writer, t GoTest) error {
	return s.internal().WriteGoTest(w, schedule.GoTest(t))
}

// WriteFiles writes schedule.txt, trace.txt, trace.html and schedule_test.go into a directory, and
// returns their paths. For a schedule with more than 200,000 actions, it writes only schedule.txt.
func (s *Schedule) WriteFiles(dir string, t GoTest) ([]string, error) {
	return s.internal().WriteFiles(dir, schedule.GoTest(t))
}
