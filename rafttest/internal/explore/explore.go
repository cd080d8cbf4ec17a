// Package explore visits all states that a small cluster can reach, and checks the rules of Raft in
// each of them.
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

// Budget limits how often each kind of event may happen on the way to a state; 0 means never.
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
//   - Answers that are too late to have any effect are delivered at once.
//   - A request for a pre-vote, or its answer, is not sent again while the same message is on its
//     way, unless the sender's state has changed.
//   - States that differ only in the names of members count as one.
type Model struct {
	// Name is a short name, and About describes the model in one line.
	Name, About string
	// Setup is the cluster at the beginning. All its timeouts are fixed.
	Setup coresim.Setup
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

// Exploration is the result of a search, or its result so far.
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
	Marks *marks.Marks

	// Violation is a broken rule, or nil. Schedule leads to it by the smallest number of moves.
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
