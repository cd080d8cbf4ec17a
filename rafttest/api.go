package rafttest

import (
	"context"
	"io"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/rafttest/internal/cluster"
	"github.com/raft/raft/rafttest/internal/explore"
	"github.com/raft/raft/rafttest/internal/marks"
	"github.com/raft/raft/rafttest/internal/schedule"
	"github.com/raft/raft/rafttest/internal/sim"
	"github.com/raft/raft/rafttest/trace"
)

// The following types are aliases of types below rafttest/internal. For an alias, go doc shows only
// the comment in this file. So each comment names all fields and methods of its type.

// Options say what to simulate. All fields have defaults.
//
//   - Seed decides everything that is random. It also picks the cluster and the faults, unless you
//     set them.
//   - Members, Setup and NewStateMachine describe the cluster.
//   - Duration and Faults say what happens to the cluster. Workload says what clients do.
//   - Marks and Pulse let you observe a run.
//
// For details, run go doc rafttest/internal/sim.Options.
type Options = sim.Options

// Setup configures a cluster. A run depends only on its Setup and its actions.
//
//   - Members is the initial number of members. NewStateMachine creates their state machines.
//   - Seed decides the election timeouts, unless FixedTimeouts is set.
//   - Advance and LateAcks say how members acknowledge work.
//   - TornBootstrap makes members crash at their first start.
//   - DropEpoch selects the messages that arrive without their epoch.
//   - DisableForwarding sets raft.Config.DisableProposalForwarding.
//   - These fields mean the same as in raft.Config: ElectionTick, HeartbeatTick, MaxInflightMsgs,
//     MaxSizePerMsg, MaxInflightBytes, MaxCommittedSizePerReady, MaxUncommittedSize,
//     MaxPendingReads, LeaseReads, LeaseDriftTicks, FollowerCommit, DisablePreVote and DisableCheckQuorum.
//
// For details, run go doc rafttest/internal/cluster.Setup.
type Setup = cluster.Setup

// Faults say how often each kind of fault happens. Most fields are rates per second of virtual time
// in the whole cluster, at most 1000. Most of the others are probabilities or durations. Validate
// checks the ranges.
//
//	network    Drop Duplicate Reorder Late Delay Uneven SnapshotLoss Partition Flap
//	processes  Crash CrashLoop CrashAll CrashMidway Pause OtherOptions
//	disks      SlowDisk SlowApply WriteError LoseDisk CorruptDisk
//	clocks     Drift Burst Starve TickPairs
//	operators  Change Transfer Compact Poke
//	transport  DropEpoch
//
// For details, run go doc rafttest/internal/sim.Faults.
type Faults = sim.Faults

// DrawFaults returns the default faults of a run with this seed. Change them to vary the run.
func DrawFaults(seed uint64) *Faults { return sim.DrawFaults(seed) }

// OptionError names the Field of an invalid option, and the Reason.
type OptionError = cluster.OptionError

// StateMachine is a user's deterministic state machine. Each start of a member creates a new one.
//
//	Apply(command []byte) (answer []byte)   executes a command
//	Query(question []byte) (answer []byte)  answers a question, and does not change the state
//	Snapshot() []byte                       returns the whole state; equal states give equal bytes
//	Restore(snapshot []byte) error          replaces the state with that of a snapshot
type StateMachine = cluster.StateMachine

// Workload describes the clients. Command and Question are functions that generate the clients'
// random requests. Model decides which answers are right.
//
// For details, run go doc rafttest/internal/cluster.Workload.
type Workload = cluster.Workload

// Operation is an input of a Workload's Model. If Read is set, Data is a question for
// StateMachine.Query, otherwise a command for Apply.
type Operation = cluster.Operation

// RegisterModel returns the porcupine model of the default state machine, a
// map from keys to values.
func RegisterModel() porcupine.Model { return cluster.RegisterModel() }

// Marks counts how often runs reached certain situations ("sometimes" assertions). It shows which
// situations a simulation has not tested.
//
// Names lists the situations that were reached, and Missing lists those that were not. Count returns
// how often one situation was reached. Add adds the counts of another Marks.
type Marks = marks.Marks

// NewMarks returns empty counters.
func NewMarks() *Marks { return marks.NewMarks() }

// Pulse lets other goroutines watch and stop a run. The zero value is ready for use by one run.
//
// Beats returns the number of actions so far, and Doing describes the last one. Judging reports
// whether the answers to the clients are being checked. Stop ends the run.
type Pulse = sim.Pulse

// Sim is one simulated run, with virtual time, one queue of events and one source of random
// numbers. Equal Options give equal runs. Its method Run performs the whole run.
type Sim = sim.Sim

// New prepares a run.
func New(o Options) (*Sim, error) { return sim.New(o) }

// Result is the result of a run.
//
//   - Seed is the seed of the run. Violation is the first broken rule, or nil.
//   - Stopped is set if Pulse.Stop ended the run.
//   - Undecided is set if checking the clients' answers took longer than ten seconds.
//   - Events, Messages, Commits, Operations and VirtualTime say how much has happened.
type Result = sim.Result

// Capture performs a run, and returns its result and a schedule that repeats it.
//
// Some rules, such as that the cluster recovers, are checked only after the faults have ended. If
// the run breaks such a rule, Schedule.Fair is set. A replay of a fair schedule ends all faults
// after the last action, and then checks that the cluster recovers.
//
// If no schedule reproduces the failure, Schedule.Rule is "". To see such a failure again, repeat
// the run with the same options.
func Capture(o Options) (Result, *Schedule, error) { return sim.Capture(o) }

// Trace performs a run, and returns its result and all its events. Equal options give equal traces.
func Trace(o Options) (Result, *trace.Trace, error) { return sim.Trace(o) }

// Schedule is a cluster and a list of actions. The fields Setup, Actions, Fair, Impaired and
// Workload say what happens. Rule is the rule that the schedule breaks. The methods are:
//
//   - Replay repeats the schedule. Trace repeats it and records what happens.
//   - Shrink searches for a shorter schedule.
//   - WriteTo and String give the text that ParseSchedule reads.
//   - WriteGoTest writes a test that repeats the schedule.
//   - WriteFiles writes the text, the trace and the test into a directory.
//
// For details, run go doc -all rafttest/internal/schedule.
type Schedule = schedule.Schedule

// ParseSchedule parses the text of a schedule. The text contains no state machine and no workload.
// If the run used custom ones, set them in the schedule before you replay it.
func ParseSchedule(r io.Reader) (*Schedule, error) { return schedule.Parse(r) }

// ErrSchedule is matched by errors about the text of a schedule.
var ErrSchedule = schedule.ErrSchedule

// Impaired is a Member that does not recover at the end of a Schedule. How says why: "down", "deaf"
// (receives no messages), "mute" (its messages are lost) or "stalled" (its writes never end).
type Impaired = schedule.Impaired

// Outcome is the result of replaying a schedule. Violation is the first broken rule, or nil. Done is
// the number of actions performed. Commits is the highest committed index.
type Outcome = schedule.Outcome

// GoTest describes a Go test that repeats a schedule.
//
//   - Package defaults to raft_test. Name defaults to a name made from the broken rule.
//   - StateMachine and Workload are Go expressions for the run's custom state machine and workload,
//     if it had any.
type GoTest = schedule.GoTest

// Action is one event of a cluster. String formats it as a line of a Schedule.
//
// Kind says which of the other fields are used:
//   - Member is where the event happens. Target is another member.
//   - N is a number, Data a client's request, and Change a configuration change.
//   - Message selects the message that is delivered or lost.
//
// For details, run go doc rafttest/internal/cluster.Action.
type Action = cluster.Action

// Selector describes a message by its contents, so that a replay finds the message even if other
// actions were removed from the schedule. If several messages fit equally well, the oldest is used.
//
// Type, From, To, Term, Index, LogTerm, Commit, Reject and Context are as in a raftpb.Message.
// Entries is the number of entries. Digest distinguishes messages whose other fields are equal; a
// Digest of 0 matches every message.
type Selector = cluster.Selector

// ActionKind says what an action does. String returns its name in a Schedule.
type ActionKind = cluster.ActionKind

// The kinds of actions. For their meanings, run go doc rafttest/internal/cluster.ActTick.
const (
	ActTick           = cluster.ActTick
	ActLate           = cluster.ActLate
	ActTimeout        = cluster.ActTimeout
	ActDeliver        = cluster.ActDeliver
	ActDrop           = cluster.ActDrop
	ActDuplicate      = cluster.ActDuplicate
	ActWrite          = cluster.ActWrite
	ActApply          = cluster.ActApply
	ActCrash          = cluster.ActCrash
	ActPause          = cluster.ActPause
	ActResume         = cluster.ActResume
	ActRestart        = cluster.ActRestart
	ActStart          = cluster.ActStart
	ActStop           = cluster.ActStop
	ActLose           = cluster.ActLose
	ActCorrupt        = cluster.ActCorrupt
	ActPropose        = cluster.ActPropose
	ActRead           = cluster.ActRead
	ActChange         = cluster.ActChange
	ActTransfer       = cluster.ActTransfer
	ActCampaign       = cluster.ActCampaign
	ActForget         = cluster.ActForget
	ActCompact        = cluster.ActCompact
	ActUnreachable    = cluster.ActUnreachable
	ActSnapshotDone   = cluster.ActSnapshotDone
	ActSnapshotFailed = cluster.ActSnapshotFailed
)

// Violation describes a broken Rule. Detail says which values broke it. Members and
// Cells are the places to look at. A Violation is an error.
type Violation = cluster.Violation

// Cell is the place of an entry: an Index in the log of a Member.
type Cell = trace.Cell

// Rule is a property that must hold in every run.
type Rule = cluster.Rule

// The rules. For meanings and paper sections, run go doc rafttest/internal/cluster.ElectionSafety.
const (
	ElectionSafety         = cluster.ElectionSafety
	VoteRestriction        = cluster.VoteRestriction
	LeaderAppendOnly       = cluster.LeaderAppendOnly
	LogMatching            = cluster.LogMatching
	LeaderCompleteness     = cluster.LeaderCompleteness
	StateMachineSafety     = cluster.StateMachineSafety
	CommittedIsDurable     = cluster.CommittedIsDurable
	OnlyGrows              = cluster.OnlyGrows
	MatchTruth             = cluster.MatchTruth
	PromisesAreDurable     = cluster.PromisesAreDurable
	ConfigurationSafety    = cluster.ConfigurationSafety
	NoConfigGap            = cluster.NoConfigGap
	PreVotePurity          = cluster.PreVotePurity
	LeaseExclusivity       = cluster.LeaseExclusivity
	ReadsAreFresh          = cluster.ReadsAreFresh
	ReadsAreAnsweredOnce   = cluster.ReadsAreAnsweredOnce
	ReadsAreConfirmed      = cluster.ReadsAreConfirmed
	ReadKeysAreNew         = cluster.ReadKeysAreNew
	Linearizability        = cluster.Linearizability
	LeaderIsFollowed       = cluster.LeaderIsFollowed
	Loyalty                = cluster.Loyalty
	VotersWait             = cluster.VotersWait
	AnswersFit             = cluster.AnswersFit
	LeaderIsTold           = cluster.LeaderIsTold
	QuorumKeepsLeader      = cluster.QuorumKeepsLeader
	LateTicks              = cluster.LateTicks
	TransferHoldsProposals = cluster.TransferHoldsProposals
	BoundProposals         = cluster.BoundProposals
	Limits                 = cluster.Limits
	Invariants             = cluster.Invariants
	NoPanic                = cluster.NoPanic
	NoFalseAlarm           = cluster.NoFalseAlarm
	OneLeader              = cluster.OneLeader
	StableTerms            = cluster.StableTerms
	JointExits             = cluster.JointExits
	Convergence            = cluster.Convergence
	Progress               = cluster.Progress
	Calm                   = cluster.Calm
	ReadsAreAnswered       = cluster.ReadsAreAnswered
	TransfersSucceed       = cluster.TransfersSucceed
	AckedWritesSurvive     = cluster.AckedWritesSurvive
)

// Many, as a limit of a Budget, allows any number of events.
const Many = explore.Many

// Model describes a search by Explore: a cluster, and how often each event may happen to it.
//
//   - Name and About describe the model.
//   - Setup is the cluster. If Leader is set, member 1 leads at the beginning.
//   - Joiners is the number of members that may be added.
//   - Changes are the configuration changes that may be proposed.
//   - Budget limits the events.
//   - ReadAnywhere, SlowWrites, SlowApply, Ticks and Drift enable further kinds of events.
//   - Workers, MostStates and Progress control the search.
//
// For details and simplifications, run go doc rafttest/internal/explore.Model.
type Model = explore.Model

// Budget limits how often each kind of event may happen on the way to a state. The limits are
// Timeouts, Heartbeats, Proposals, Reads, Changes, Transfers, Compactions, Crashes, Stalls, Drops,
// Duplicates and Reorders. A limit of 0 forbids the event, and the constant Many allows any number.
// The field Terms is the highest term that a member may reach.
//
// For details, run go doc rafttest/internal/explore.Budget.
type Budget = explore.Budget

// Exploration is the progress or result of a Model's search. String formats it in one line.
//
//   - States and Moves are the numbers of states and transitions found.
//   - Depth is the depth reached. Left is the number of states that remain to be visited.
//   - Violation is the broken rule, or nil. Schedule leads to the violation.
//   - Elapsed, Rate and Memory show the costs. Marks counts the situations reached.
//   - Complete reports whether all states were visited and no rule was broken.
type Exploration = explore.Exploration

// Explore visits all states that a model can reach, breadth first, and makes all checks of safety
// after every move. The result does not depend on the number of workers. Explore returns an error if
// the model is invalid.
//
// The search stops early if it reaches Model.MostStates, if ctx ends, or if a rule is broken. After
// a broken rule, it still completes the current level of the breadth-first search.
func Explore(ctx context.Context, m Model) (Exploration, error) { return explore.Explore(ctx, m) }

// Models returns the models that come with the package. Each is explored within seconds.
func Models() []Model { return explore.Models() }

// LargeModels returns the general ones of these models with larger budgets.
// They take many minutes on several cores.
func LargeModels() []Model { return explore.LargeModels() }
