package rafttest

import (
	"context"
	"io"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/explore"
	"github.com/raft/raft/rafttest/internal/marks"
	"github.com/raft/raft/rafttest/internal/schedule"
	"github.com/raft/raft/rafttest/trace"
)

// The following types are aliases of types below rafttest/internal. For an alias, go doc shows only
// the comment in this file. So each comment names all fields and methods of its type.

// Setup configures a simulated cluster. A run depends only on its Setup and its actions.
//
// The fields are:
//
//	// Members is the initial number of members, 1 to 9.
//	Members int
//	// Seed decides the election timeouts.
//	Seed uint64
//	// FixedTimeouts: all election timeouts have the maximum length, 2*ElectionTick-1 ticks.
//	FixedTimeouts bool
//
//	// These fields mean the same as in raft.Config; 0 means the default.
//	ElectionTick, HeartbeatTick                                       int
//	MaxInflightMsgs                                                   int
//	MaxSizePerMsg, MaxInflightBytes                                   uint64
//	MaxCommittedSizePerReady, MaxUncommittedSize                      uint64
//	MaxPendingReads                                                   int
//	LeaseReads, DisablePreVote, DisableCheckQuorum, DisableForwarding bool
//	LeaseDriftTicks                                                   int
//
//	// FollowerCommit and BackgroundFetch mean the same as in raft.Config.
//	FollowerCommit, BackgroundFetch bool
//
//	// Advance: a member that has no pending work left calls RawNode.Advance instead of AckAppend or
//	// AckApply.
//	Advance bool
//	// LateAcks: members acknowledge applied entries to the library only from time to time. So a
//	// member may compact an entry that it has applied but not yet acknowledged.
//	LateAcks bool
//
//	// TornBootstrap, if not 0, makes each member crash during its first write. This write has n
//	// parts: the entries and the hard state. On the member with the id i, the first
//	// (TornBootstrap+i-2) % (n+1) parts survive the crash. A member that lacks parts is
//	// bootstrapped again or, in some clusters, gets the missing entries from the leader.
//	TornBootstrap int
//
//	// DropEpoch makes the transport deliver messages without their Epoch, also after the faults
//	// have ended. It is a sum that selects the messages: 1 appends, 2 snapshots, 4 heartbeats, 8 all
//	// others. If 16 is added, about half of the selected messages keep their Epoch.
//	DropEpoch int
//
//	// NewStateMachine creates a state machine; nil means a map from keys to values.
//	NewStateMachine func() StateMachine
type Setup = coresim.Setup

// OptionError reports an invalid simulation option. Field names the option, and Reason says why it is
// invalid.
type OptionError = coresim.OptionError

// StateMachine is a user's deterministic state machine. Each start of a member creates a new one.
// The simulator filters duplicate commands before Apply.
//
//	Apply(command []byte) (response []byte)  executes a command
//	Query(query []byte) (response []byte)    serves a read, and does not change the state
//	Snapshot() []byte                        returns the whole state; equal states give equal bytes
//	Restore(snapshot []byte) error           replaces the state with that of a snapshot
type StateMachine = coresim.StateMachine

// Workload describes the requests that simulated clients send, and how the responses are checked for
// linearizability. A "question" is a read-only query. Package rand below is math/rand/v2.
//
// The fields are:
//
//	// Command returns a random command for StateMachine.Apply, and Question a random argument for
//	// Query. Each operation of a run gets a different number. By default, commands are "key=number",
//	// such as "ka0=7", and questions are keys.
//	Command  func(r *rand.Rand, number uint64) []byte
//	Question func(r *rand.Rand, number uint64) []byte
//	// Model decides which responses are correct. Its inputs are Operations. Its outputs are responses as
//	// []byte, which is []byte(nil) if the outcome of the operation is unknown. If Step is nil, the history is not
//	// checked. RegisterModel is the model of a map from keys to values.
//	Model porcupine.Model
type Workload = coresim.Workload

// Operation is an input of a Workload's Model. If Read is set, Data is a read-only query for
// StateMachine.Query, otherwise a command for Apply.
type Operation = coresim.Operation

// RegisterModel returns the porcupine model of the default state machine, a
// map from keys to values.
func RegisterModel() porcupine.Model { return coresim.RegisterModel() }

// Marks holds coverage counters for simulated runs. The simulator has a built-in list of named
// situations that a test should reach, such as "a leader stepped down" or "a disk was lost", and Marks
// counts how often each one occurred. A count of 0 shows what the runs have not tested.
//
// Names lists the situations that were reached, and Missing lists those that were not. Count returns
// how often one situation was reached. Add adds the counts of another Marks.
type Marks = marks.Marks

// NewMarks returns a set of coverage counters, all 0. Set it as Options.Marks to count how often a
// simulation reaches each of the simulator's predefined situations, such as "a leader stepped down".
func NewMarks() *Marks { return marks.NewMarks() }

// Schedule is a replayable simulation: a cluster's Setup, and the Actions performed on it. If Fair is
// set, a replay ends all faults after the last action, and checks that the cluster recovers, apart
// from the Impaired members. Workload makes and checks the clients' requests. Rule is the rule that
// the schedule breaks. The methods are:
//
//	// Replay repeats the schedule. Trace also records what happens.
//	Replay() (Outcome, error)
//	Trace() (Outcome, *trace.Trace, error)
//	// Shrink searches for a shorter schedule. progress may be nil.
//	Shrink(ctx context.Context, progress func(actions, tried int)) *Schedule
//	// WriteTo and String give the text that ParseSchedule reads.
//	WriteTo(w io.Writer) (int64, error)
//	String() string
//	// WriteGoTest writes a test that repeats the schedule.
//	WriteGoTest(w io.Writer, t GoTest) error
//	// WriteFiles writes the text, the trace and the test into a directory, and returns their paths.
//	WriteFiles(dir string, t GoTest) ([]string, error)
type Schedule = schedule.Schedule

// ParseSchedule parses the text of a schedule. The text contains no state machine and no workload.
// If the run used custom ones, set them in the schedule before you replay it.
//
// The text may have up to 1 GiB. It must be UTF-8, or UTF-16 with a byte-order mark. Lines that begin with # are comments.
func ParseSchedule(r io.Reader) (*Schedule, error) { return schedule.Parse(r) }

// ErrSchedule is matched by the error that [ParseSchedule] returns for malformed input.
var ErrSchedule = schedule.ErrSchedule

// Impaired identifies a Member whose fault is permanent. At the end of a [Schedule], the simulator can
// stop all other faults, and check that the cluster recovers without this member. How names the fault:
// "down", "deaf" (receives no messages), "mute" (its messages are lost) or "stalled" (its writes never
// end).
type Impaired = schedule.Impaired

// Outcome is the result of replaying a schedule. Violation is the first broken rule, or nil. Done is
// the number of actions performed. Commits is the highest committed index.
type Outcome = schedule.Outcome

// GoTest holds the options for generating the source of a Go test that replays a [Schedule].
//
//   - Package defaults to raft_test. Name defaults to a name made from the broken rule.
//   - StateMachine and Workload are Go expressions for the run's custom state machine and workload,
//     if it had any.
type GoTest = schedule.GoTest

// Action is one step of a simulation, such as a tick, a message delivery or a crash. String formats it
// as a line of a Schedule.
//
// Kind says which of the other fields are used:
//   - Member is where the event happens. Target is another member.
//   - N is a number, Data a client's request, and Change a configuration change.
//   - Message selects the message that is delivered or lost.
//
// [ActionKind] explains each kind.
type Action = coresim.Action

// Selector identifies the in-flight message that an [Action] delivers, drops or duplicates. It matches
// by contents, so that a replay still finds the message after other actions were removed to shorten the
// schedule. If several messages fit equally well, the oldest is used.
//
// Type, From, To, Term, Index, LogTerm, Commit, Reject and Context are as in a raftpb.Message.
// Entries is the number of entries. Digest distinguishes messages whose other fields are equal; a
// Digest of 0 matches every message.
type Selector = coresim.Selector

// ActionKind says what an action does. String returns its name in a Schedule.
type ActionKind = coresim.ActionKind

// Violation describes a broken Rule. Detail says which values broke it. Members and Cells identify the
// members and log entries involved. A Violation is an error.
type Violation = coresim.Violation

// Cell identifies a log entry: an Index in the log of a Member.
type Cell = trace.Cell

// Rule is a property that must hold in every run of the simulator.
//
// A bug in your state machine usually breaks StateMachineSafety, Linearizability or NoPanic. The
// rules of [Watch] and [Program] are in
// https://github.com/raft/raft/blob/main/docs/core/contract.md.
type Rule = simrule.Rule

// Many means "unlimited" in a field of [Budget]: that kind of event may happen any number of times.
const Many = explore.Many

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
//
// The fields are:
//
//	// Name is a short name, and About describes the model in one line.
//	Name, About string
//	// Setup is the cluster at the beginning. All its timeouts are fixed.
//	Setup Setup
//	// Joiners is the number of additional members, with empty disks and in no configuration.
//	Joiners int
//	// Leader: member 1 leads at the beginning, and all others follow it.
//	Leader bool
//	// Budget limits the events.
//	Budget Budget
//	// Changes are the configuration changes that may be proposed.
//	Changes []*raftpb.ConfChangeV2
//	// ReadAnywhere: followers also get reads.
//	ReadAnywhere bool
//	// With SlowWrites, other events may happen before a write is durable. With SlowApply, other
//	// events may happen before a committed configuration change is applied.
//	SlowWrites, SlowApply bool
//	// If Ticks is not 0, each state includes the members' clocks. They advance tick by tick, and
//	// stop at Ticks. A clock may be at most Drift ticks ahead of the slowest one.
//	Ticks, Drift int
//
//	// Workers is the number of cores to use; 0 means all.
//	Workers int
//	// MostStates limits the number of states; 0 means no limit. The search may exceed the limit,
//	// because it stops only at the end of a level. A level is the set of states at the same
//	// distance from the first state.
//	MostStates uint64
//	// Progress, if set, is called once a second with the progress of the search.
//	Progress func(Exploration)
type Model = explore.Model

// Budget bounds the search of [Explore]. It limits how often each kind of event may happen on any path
// from the initial state; 0 means never.
//
// The fields are:
//
//	// Terms is the highest term allowed: a member that has reached it starts no campaign. A cluster
//	// begins in term 1, or in term 2 if Model.Leader is set. So Timeouts need a higher Terms.
//	Terms int
//	// Timeouts limits how often members campaign because they hear from no leader.
//	Timeouts int
//	// Heartbeats limits the ticks of leaders. A leader ticks only if a heartbeat can help another
//	// member, for example one that lacks entries. Before such a tick, all messages in flight from
//	// or to the leader are lost, because any of them might make the heartbeat unnecessary.
//	Heartbeats int
//	// These limit the number of requests of each kind:
//	//
//	//   - Proposals, Reads and Changes go to leaders. With Model.ReadAnywhere, followers also get
//	//     reads. With Setup.FollowerCommit, they also get proposals.
//	//   - Transfers move leadership from a leader to any other member.
//	//   - Compactions remove all applied entries from a member's log.
//	Proposals, Reads, Changes, Transfers, Compactions int
//	// Crashes limits the number of crashes. Any prefix of a member's pending writes may survive its
//	// crash. A write is pending if the member's last action caused it, or if a stall delays it.
//	//
//	// Stalls limits how often a disk stops completing writes. A stall lasts until the member crashes.
//	Crashes, Stalls int
//	// Drops limits lost messages, Duplicates messages that arrive twice, and Reorders messages that
//	// overtake earlier ones. The copy of a duplicated message joins the end of its link's queue.
//	Drops, Duplicates, Reorders int
type Budget = explore.Budget

// Exploration is the progress or result of a Model's search. String formats it in one line.
//
//   - States and Moves are the numbers of states and transitions found.
//   - Depth is the depth reached. Left is the number of states that remain to be visited.
//   - Violation is the broken rule, or nil. Schedule leads to the violation.
//   - Elapsed, Rate and Memory show the costs. Marks counts the situations reached.
//   - Complete reports whether all states were visited and no rule was broken.
type Exploration = explore.Exploration

// Explore is a model checker: it visits all cluster states that a model can reach, breadth first, and
// checks all safety properties after every transition. The result does not depend on the number of
// workers. Explore returns an error if the model is invalid.
//
// The search stops early if it reaches Model.MostStates, if ctx is done, or if a rule is broken. After
// a broken rule, it still completes the current level of the breadth-first search.
func Explore(ctx context.Context, m Model) (Exploration, error) { return explore.Explore(ctx, m) }

// Models returns the predefined scenarios for the model checker [Explore]. Each is explored within
// seconds.
func Models() []Model { return explore.Models() }

// LargeModels returns the general-purpose models of [Models], with larger budgets. Together, they take
// about ten minutes on two cores.
func LargeModels() []Model { return explore.LargeModels() }
