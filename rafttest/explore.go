package rafttest

import (
	"context"
	"time"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/explore"
)

// Explore is a model checker: it visits all cluster states that a model can reach, breadth first, and
// checks all safety properties after every transition. The result does not depend on the number of
// workers. Explore returns an error if the model is invalid.
//
// The search stops early if it reaches Model.MostStates, if ctx is done, or if a rule is broken. After
// a broken rule, it still completes the current level of the breadth-first search.
func Explore(ctx context.Context, m Model) (Exploration, error) {
	e, err := explore.Explore(ctx, m.internal())
	return explorationOf(e), err
}

// Models returns the predefined scenarios for the model checker [Explore]. Each is explored within
// seconds.
func Models() (models []Model) {
	for _, m := range explore.Models() {
		models = append(models, modelOf(m))
	}
	return models
}

// Model describes a search by Explore: a cluster, and how often each event may happen to it. A
// state consists of the members, their disks, the network, and what the checks remember.
//
// The search makes these simplifications:
//
//   - Without Ticks, time does not exist: a member that does not lead may time out whenever the budget
//     allows it. Setup.DisableCheckQuorum must then be set, so that nothing else depends on time.
//   - A link leads from one member to another. Messages on the same link arrive in order, except
//     for Reorders. Messages on different links have no order.
//   - A message is lost at the moment when a later message on its link arrives. If no later message
//     arrives, the loss needs no budget.
//   - A member crashes right before its next action, and restarts at once. Downtime is not needed:
//     to the others, a member that is down looks like one that receives its messages late.
//   - A write is durable at once, unless the member crashes right after the write or its disk
//     stalls. In these two cases, the write stays pending until the crash.
//   - Slow disks are simulated only with SlowWrites, which lets a write complete at any time. Slow
//     links have almost the same effect, except that a slow disk delays only some of a member's
//     messages.
//   - Committed entries are applied at once. With SlowApply, configuration changes are applied at
//     any time.
//   - With Setup.BackgroundFetch, a fetch reads the disk at any time, and its result arrives at any
//     later time. It may also fail, which counts as one of Budget.Crashes.
//   - Responses that are too late to have any effect are delivered at once.
//   - A request for a pre-vote, or its response, is not sent again while the same message is on its
//     way, unless the sender's state has changed.
//   - States that differ only in the names of members count as one.
type Model struct {
	// Name is a short name, and About describes the model in one line.
	Name, About string
	// Setup is the cluster at the beginning. All its timeouts are fixed.
	Setup Setup
	// Joiners is the number of additional members, with empty disks and in no configuration.
	Joiners int
	// Leader: member 1 leads at the beginning, and all others follow it.
	Leader bool
	// Budget limits the events.
	Budget Budget
	// Changes are the configuration changes that may be proposed.
	Changes []*raftpb.ConfChangeV2
	// ReadAnywhere: followers also get reads.
	ReadAnywhere bool
	// With SlowWrites, other events may happen before a write is durable. With SlowApply, other
	// events may happen before a committed configuration change is applied.
	SlowWrites, SlowApply bool
	// If Ticks is not 0, each state includes the members' clocks. They advance tick by tick, and
	// stop at Ticks. A clock may be at most Drift ticks ahead of the slowest one.
	Ticks, Drift int

	// Workers is the number of cores to use; 0 means all.
	Workers int
	// MostStates limits the number of states; 0 means no limit. The search may exceed the limit,
	// because it stops only at the end of a level. A level is the set of states at the same
	// distance from the first state.
	MostStates uint64
	// Progress, if set, is called once a second with the progress of the search.
	Progress func(Exploration)

	// inner holds the further settings of a predefined model. The exported fields override its own.
	inner explore.Model
}

func modelOf(m explore.Model) Model {
	return Model{
		Name: m.Name, About: m.About, Setup: Setup(m.Setup), Joiners: m.Joiners, Leader: m.Leader,
		Budget: Budget(m.Budget), Changes: m.Changes, ReadAnywhere: m.ReadAnywhere,
		SlowWrites: m.SlowWrites, SlowApply: m.SlowApply, Ticks: m.Ticks, Drift: m.Drift,
		Workers: m.Workers, MostStates: m.MostStates, inner: m,
	}
}

func (m Model) internal() explore.Model {
	inner := m.inner
	inner.Name, inner.About, inner.Setup = m.Name, m.About, coresim.Setup(m.Setup)
	inner.Joiners, inner.Leader = m.Joiners, m.Leader
	inner.Budget, inner.Changes, inner.ReadAnywhere = explore.Budget(m.Budget), m.Changes, m.ReadAnywhere
	inner.SlowWrites, inner.SlowApply, inner.Ticks, inner.Drift = m.SlowWrites, m.SlowApply, m.Ticks, m.Drift
	inner.Workers, inner.MostStates = m.Workers, m.MostStates
	if m.Progress != nil {
		inner.Progress = func(e explore.Exploration) { m.Progress(explorationOf(e)) }
	}
	return inner
}

// Many means "unlimited" in a field of [Budget]: that kind of event may happen any number of times.
const Many = explore.Many

// Budget bounds the search of [Explore]. It limits how often each kind of event may happen on any path
// from the initial state; 0 means never.
type Budget struct {
	// Terms is the highest term allowed: a member that has reached it starts no campaign. A cluster
	// begins in term 1, or in term 2 if Model.Leader is set. So Timeouts need a higher Terms.
	Terms int
	// Timeouts limits how often members campaign because they hear from no leader.
	Timeouts int
	// Heartbeats limits the ticks of leaders. A leader ticks only if a heartbeat can help another
	// member, for example one that lacks entries. Before such a tick, all messages in flight from
	// or to the leader are lost, because any of them might make the heartbeat unnecessary.
	Heartbeats int
	// These limit the number of requests of each kind:
	//
	//   - Proposals, Reads and Changes go to leaders. With Model.ReadAnywhere, followers also get
	//     reads. With Setup.FollowerCommit, they also get proposals.
	//   - Transfers move leadership from a leader to any other member.
	//   - Compactions remove all applied entries from a member's log.
	Proposals, Reads, Changes, Transfers, Compactions int
	// Crashes limits the number of crashes. Any prefix of a member's pending writes may survive its
	// crash. A write is pending if the member's last action caused it, or if a stall delays it.
	//
	// Stalls limits how often a disk stops completing writes. A stall lasts until the member crashes.
	Crashes, Stalls int
	// Drops limits lost messages, Duplicates messages that arrive twice, and Reorders messages that
	// overtake earlier ones. The copy of a duplicated message joins the end of its link's queue.
	Drops, Duplicates, Reorders int
}

// Exploration is the progress or result of a Model's search.
type Exploration struct {
	// Model is the name of the model.
	Model string
	// States is the number of states found, and Moves the number of transitions between them. Depth
	// is the number of moves from the first state to the last level.
	States, Moves uint64
	Depth         int
	// Left is the number of states that were found, but whose moves were not tried.
	Left uint64
	// Elapsed is the duration of the search, Rate the number of states found per minute.
	Elapsed time.Duration
	Rate    float64
	// Memory is the number of bytes in use.
	Memory uint64
	// Marks shows which situations were reached. It is set at the end of the search.
	Marks *Marks

	// Violation is a broken rule, or nil. Schedule leads to it by the smallest number of moves.
	Violation *Violation
	Schedule  *Schedule
}

func explorationOf(e explore.Exploration) Exploration {
	return Exploration{
		Model: e.Model, States: e.States, Moves: e.Moves, Depth: e.Depth, Left: e.Left,
		Elapsed: e.Elapsed, Rate: e.Rate, Memory: e.Memory, Marks: (*Marks)(e.Marks),
		Violation: violationOf(e.Violation), Schedule: scheduleOf(e.Schedule),
	}
}

func (e Exploration) internal() *explore.Exploration {
	return &explore.Exploration{
		Model: e.Model, States: e.States, Moves: e.Moves, Depth: e.Depth, Left: e.Left,
		Elapsed: e.Elapsed, Rate: e.Rate, Memory: e.Memory, Marks: e.Marks.internal(),
		Violation: e.Violation.internal(), Schedule: e.Schedule.internal(),
	}
}

// Complete reports whether all states were visited and no rule was broken.
func (e *Exploration) Complete() bool { return e.internal().Complete() }

// String formats the exploration in one line.
func (e Exploration) String() string { return e.internal().String() }
