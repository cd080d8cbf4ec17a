package rafttest

import (
	"math/rand/v2"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/rafttest/internal/coresim"
)

// Setup configures a simulated cluster. A run depends only on its Setup and its actions.
type Setup struct {
	// Members is the initial number of members, 1 to 9.
	Members int
	// Seed decides the election timeouts.
	Seed uint64
	// FixedTimeouts: all election timeouts have the maximum length, 2*ElectionTick-1 ticks.
	FixedTimeouts bool

	// These fields mean the same as in raft.Config; 0 means the default.
	ElectionTick, HeartbeatTick                                       int
	MaxInflightMsgs                                                   int
	MaxSizePerMsg, MaxInflightBytes                                   uint64
	MaxCommittedSizePerReady, MaxUncommittedSize                      uint64
	MaxPendingReads                                                   int
	LeaseReads, DisablePreVote, DisableCheckQuorum, DisableForwarding bool
	LeaseDriftTicks                                                   int

	// FollowerCommit and BackgroundFetch mean the same as in raft.Config.
	FollowerCommit, BackgroundFetch bool

	// Advance: a member that has no pending work left calls RawNode.Advance instead of AckAppend or
	// AckApply.
	Advance bool
	// LateAcks: members acknowledge applied entries to the library only from time to time. So a
	// member may compact an entry that it has applied but not yet acknowledged.
	LateAcks bool

	// TornBootstrap, if not 0, makes each member crash during its first write. This write has n
	// parts: the entries and the hard state. On the member with the id i, the first
	// (TornBootstrap+i-2) % (n+1) parts survive the crash. A member that lacks parts is
	// bootstrapped again or, in some clusters, gets the missing entries from the leader.
	TornBootstrap int

	// DropEpoch makes the transport deliver messages without their Epoch, also after the faults
	// have ended. It is a sum that selects the messages: 1 appends, 2 snapshots, 4 heartbeats, 8 all
	// others. If 16 is added, about half of the selected messages keep their Epoch.
	DropEpoch int

	// NewStateMachine creates a state machine; nil means a map from keys to values.
	NewStateMachine func() StateMachine
}

// OptionError reports an invalid simulation option. Field names the option, and Reason says why it is
// invalid.
type OptionError = coresim.OptionError

// StateMachine is a user's deterministic state machine. Each start of a member creates a new one.
// The simulator filters duplicate commands before Apply.
type StateMachine = interface {
	// Apply executes a command.
	Apply(command []byte) (response []byte)
	// Query serves a read, and does not change the state.
	Query(query []byte) (response []byte)
	// Snapshot returns the whole state. Equal states must give equal bytes.
	Snapshot() []byte
	// Restore replaces the state with that of a snapshot.
	Restore(snapshot []byte) error
}

// Workload describes the requests that simulated clients send, and how the responses are checked for
// linearizability. A "question" is a read-only query.
type Workload struct {
	// Command returns a random command for StateMachine.Apply, and Question a random argument for
	// Query. Each operation of a run gets a different number. By default, commands are "key=number",
	// such as "ka0=7", and questions are keys.
	Command  func(r *rand.Rand, number uint64) []byte
	Question func(r *rand.Rand, number uint64) []byte
	// Model decides which responses are correct. Its inputs are Operations. Its outputs are responses as
	// []byte, which is []byte(nil) if the outcome of the operation is unknown. If Step is nil, the history is not
	// checked. RegisterModel is the model of a map from keys to values.
	Model porcupine.Model
}

// Operation is an input of a Workload's Model.
type Operation = struct {
	// If Read is set, Data is a read-only query for StateMachine.Query, otherwise a command for Apply.
	Read bool
	Data []byte
}

// A user's Model asserts that its input is an Operation, so the simulator's type must be identical.
var _ *coresim.Operation = (*Operation)(nil)

// RegisterModel returns the porcupine model of the default state machine, a
// map from keys to values.
func RegisterModel() porcupine.Model { return coresim.RegisterModel() }
