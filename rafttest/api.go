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

// These types are defined in packages below rafttest/internal, but go doc shows only the
// comments of this file. So the comments name all fields and methods.

// Options say what to simulate. All fields have defaults. The Seed decides everything that is
// random, including the cluster and its faults if they are not set. Members, Setup and
// NewStateMachine describe the cluster. Duration and Faults say what happens to it, and Workload
// says what clients do. Marks and Pulse show what a run does.
//
// For details, run go doc rafttest/internal/sim.Options.
type Options = sim.Options

// Setup configures a cluster. A run depends only on its Setup and its actions. These fields mean
// the same as in raft.Config: ElectionTick, HeartbeatTick, MaxInflightMsgs, MaxSizePerMsg,
// MaxInflightBytes, MaxCommittedSizePerReady, MaxUncommittedSize, MaxPendingReads, LeaseReads,
// LeaseDriftTicks, DisablePreVote and DisableCheckQuorum. DisableForwarding sets
// DisableProposalForwarding. Members is the initial number of members. Seed or FixedTimeouts
// decides the election timeouts. Advance and LateAcks say how members acknowledge work. With
// TornBootstrap, members crash at their first start. NewStateMachine creates the state machines of
// the members.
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

// Workload describes the clients. The functions Command and Question draw their random requests.
// Model decides which answers are right.
//
// For details, run go doc rafttest/internal/cluster.Workload.
type Workload = cluster.Workload

// Operation is an input of a Workload's Model. If Read is set, Data is a question for
// StateMachine.Query, otherwise a command for Apply.
type Operation = cluster.Operation

// RegisterModel returns the porcupine model of the default state machine, a
// map from keys to values.
func RegisterModel() porcupine.Model { return cluster.RegisterModel() }

// Marks counts how often runs reached certain situations ("sometimes" assertions). A simulation
// that never reaches a situation does not test it. Names lists the situations that were reached,
// and Missing the others. Count returns how often one situation was reached. Add adds other Marks.
type Marks = marks.Marks

// NewMarks returns empty counters.
func NewMarks() *Marks { return marks.NewMarks() }

// Pulse shows other goroutines the progress of a run, and lets them stop it. Beats counts the
// actions, and Doing describes the last one. Judging reports whether the answers to the clients
// are being checked. Stop ends the run. The zero value is ready for use by one run.
type Pulse = sim.Pulse

// Sim is one simulated run, with virtual time, one queue of events and one source of random
// numbers. Equal Options give equal runs. Its method Run performs the whole run.
type Sim = sim.Sim

// New prepares a run.
func New(o Options) (*Sim, error) { return sim.New(o) }

// Result is the result of the run with the given Seed. Violation is the first broken rule, or nil.
// Stopped: a Pulse ended the run. Undecided: checking the clients' answers took longer than ten
// seconds. Events, Messages, Commits, Operations and VirtualTime say how much has happened.
type Result = sim.Result

// Capture performs a run, and returns its result and a schedule that repeats it. Some rules must
// hold only after the faults have ended. If the run breaks such a rule, the schedule has Fair set:
// after its last action there are no more faults. If no schedule breaks the rule again,
// Schedule.Rule is "", and only a run with the same options can show the failure.
func Capture(o Options) (Result, *Schedule, error) { return sim.Capture(o) }

// Trace performs a run, and returns its result and all its events. Equal options give equal traces.
func Trace(o Options) (Result, *trace.Trace, error) { return sim.Trace(o) }

// Schedule is a cluster and a list of actions. It can be repeated, shortened and stored in a file.
//
// The fields Setup, Actions, Fair, Impaired and Workload say what happens, and Rule is the rule that
// the schedule breaks. Replay repeats the schedule. Trace also records what happens. Shrink searches
// for a shorter schedule. WriteTo and String give the text that ParseSchedule reads. WriteGoTest
// writes a test that repeats the schedule, and WriteFiles writes all files that show it.
//
// For details, run go doc -all rafttest/internal/schedule.
type Schedule = schedule.Schedule

// ParseSchedule parses the text of a schedule. If the run had its own state machine or workload, set
// these in the schedule before you replay it.
func ParseSchedule(r io.Reader) (*Schedule, error) { return schedule.Parse(r) }

// ErrSchedule is matched by errors about the text of a schedule.
var ErrSchedule = schedule.ErrSchedule

// Impaired is a Member that does not recover at the end of a Schedule. How says why: "down", "deaf"
// (receives no messages), "mute" (its messages are lost) or "stalled" (its writes never end).
type Impaired = schedule.Impaired

// Outcome is the result of replaying a schedule: the first Violation or nil, the number of
// actions that were Done, and the highest committed index as Commits.
type Outcome = schedule.Outcome

// GoTest describes a Go test that repeats a schedule: its Package ("" means raft_test), its Name
// ("" means one made from the rule), and expressions for the run's own StateMachine and Workload.
type GoTest = schedule.GoTest

// Action is one event of a cluster. Its Kind says which of the other fields it has: the Member
// that it happens to, a Target, a number N, the Data of a request, a configuration Change, or
// the Message that is delivered or lost. String formats it as a line of a Schedule.
//
// For details, run go doc rafttest/internal/cluster.Action.
type Action = cluster.Action

// Selector describes a message by its contents. So a replay finds the message even if other actions
// were removed from the schedule. If several messages fit equally well, the oldest one is taken.
// The fields are those of a raftpb.Message: Type, From, To, Term, Index, LogTerm, Commit, the
// number of Entries, Reject and Context. Digest distinguishes messages whose other fields are
// equal; 0 matches all.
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
// Setup is the cluster, and Joiners is the number of members that may be added. With Leader, member
// 1 leads at the beginning. Budget limits the events. Changes are the configuration changes that
// may be proposed. ReadAnywhere, SlowWrites, SlowApply, Ticks and Drift allow more events. Workers,
// MostStates and Progress control the search. Name and About describe the model.
//
// For details and simplifications, run go doc rafttest/internal/explore.Model.
type Model = explore.Model

// Budget limits how often each kind of event may happen on the way to a state: Timeouts,
// Heartbeats, Proposals, Reads, Changes, Transfers, Compactions, Crashes, Stalls, Drops,
// Duplicates and Reorders. 0 means never, and Many any number of times. Terms is the highest term.
//
// For details, run go doc rafttest/internal/explore.Budget.
type Budget = explore.Budget

// Exploration is the progress or result of a Model's search. It has the numbers of States and Moves
// found, the Depth, and the number of states Left to visit. Violation is the broken rule or nil, and
// Schedule leads to it. Elapsed, Rate and Memory show the costs. Marks counts the situations
// reached. Complete reports whether all states were visited and no rule was broken. String formats
// the Exploration in one line.
type Exploration = explore.Exploration

// Explore visits all states that a model can reach, breadth first, and makes all checks of safety
// after every move. It ends when all states were visited, at the end of the first level on which a
// rule is broken, at Model.MostStates, or when ctx ends. The result does not depend on the number of
// workers. Explore returns an error if the model is invalid.
func Explore(ctx context.Context, m Model) (Exploration, error) { return explore.Explore(ctx, m) }

// Models returns the models that come with the package. Each is explored within seconds.
func Models() []Model { return explore.Models() }

// LargeModels returns the same models with larger budgets. They take many minutes on several cores.
func LargeModels() []Model { return explore.LargeModels() }
