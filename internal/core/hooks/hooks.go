// Package hooks has the types through which other packages of this library use the core and raftlog
// beyond their API. Those packages implement them, and demand a Key, so that no user calls them.
//
//	hooks.go     what replica may do to a raft.RawNode
//	log.go       what it shares with raftlog
//	observer.go  what rafttest sees of a member
//	encoder.go   how a model checker encodes states and messages
package hooks

import "github.com/raft/raft/raftpb"

// Key is the first parameter of an exported function that is only for this library. Other modules
// cannot name it.
type Key struct{ _ struct{} }

// Of returns the hooks of a *raft.RawNode, without allocating.
func Of(node interface{ Hooks(Key) Hooks }) Hooks { return node.Hooks(Key{}) }

// Hooks are further methods of a raft.RawNode.
type Hooks interface {
	// SetApplyLimit changes Config.MaxCommittedSizePerReady. With 0, no entries are handed out.
	SetApplyLimit(bytes uint64)
	// ApplyingSize returns the memory of the entries that were handed out, and are not applied.
	ApplyingSize() (bytes uint64)
	// TrimBacklog reports whether entries are ready to be handed out. If so, and if the end of the log
	// takes more memory than this, it drops them from memory. They are read from the Storage later.
	TrimBacklog(bytes uint64) (exists bool)
	// FetchAppends turns on one part of Config.BackgroundFetch: TakeFetches returns the reads of
	// entries for followers. Snapshots and entries to apply are still read at once, elections do
	// not change, and no applied entries are kept in memory.
	FetchAppends()
	// ReportNoLeader replaces the warning NoLeader. The member calls report instead, at each further campaign.
	ReportNoLeader(report func())
	// StepDown makes a leader a follower, as if it had lost its quorum.
	StepDown()
	// Withdraw makes a pre-candidate a follower, unless it may still get late votes. Its election
	// timer runs on.
	Withdraw()
	// YieldToRival reports whether m asks a pre-candidate for a pre-vote, and its sender has a better
	// log, or the same log and a lower id. If so, it calls Withdraw, but only once until the member
	// learns of a leader or a new term.
	YieldToRival(m *raftpb.Message) (outranked bool)
	// CommitKnown raises the commit index of a leader to an index that was committed before its
	// election.
	CommitKnown(index uint64)
	// AnnounceChange tells the voters that the last applied configuration change is committed.
	AnnounceChange()
	// ExcuseDisk lets a leader pass its next quorum check, however slow its disk is. A majority
	// must still have responded.
	ExcuseDisk()
	// ExcuseApply says that the state machine has made progress. If a voter must wait for it before
	// it campaigns, the wait so far is not reported as a stall. Elections do not change.
	ExcuseApply()
	// Resume gives a node that has neither a log nor a term this state. The caller must store it
	// before any later one.
	Resume(hs *raftpb.HardState)
	// ProlongTransfer lets the running leadership transfer take this many ticks more than an
	// election timeout.
	ProlongTransfer(ticks uint64)
	// MayChangeAfter reports whether the log may hold a configuration change after an index,
	// committed or not.
	MayChangeAfter(index uint64) bool
	// PermitAll lets a leader send a follower permits for its whole log, as if that follower had
	// proposed the last entry.
	PermitAll(follower uint64)

	// AppendState appends an encoding of this member's state to b, and returns the longer slice. If two
	// members have equal Configs, equal Storages and equal encodings, they behave equally from then on.
	// Tools such as model checkers use this to recognize a state that they have seen. Encodings of
	// different versions of the library cannot be compared.
	//
	// rename supports symmetry reduction: it maps a member's id to the name that stands for it in the
	// encoding. Different members need different names. If rename is nil, the ids are used. Sets of
	// members are sorted by their new names. So if two states differ only in the ids of the members, a
	// suitable rename makes their encodings equal.
	//
	// The encoding replaces some things, or leaves them out:
	//
	//   - Times are relative: the number of ticks until a future event. Past events are left out.
	//   - A Mark that is not acknowledged yet is replaced by the position of its write among the
	//     unacknowledged ones. If a caller encodes Marks, it must subtract the last acknowledged Mark.
	//   - The id of a read on this member is replaced by the number of later reads. If a caller encodes
	//     ids, it must do the same.
	//   - The order of two messages to different members is left out if it has no effect.
	//   - The texts of errors are left out, and everything about a member that has stopped.
	//   - Caches, BasicStatus.ConfigVersion, and the fields of Status after Progress are left out.
	//
	// Two things are not replaced: the keys of reads that were sent to a leader, and the numbers of
	// heartbeat rounds. Messages in flight contain them, and an old number must not equal a new one.
	//
	// The caller must encode the rest: Storage, Config, the state that determines the next numbers of
	// Config.Rand, each Fetch that it has taken and not answered, and messages in flight to or from
	// this member (see AppendCanonicalMessage).
	AppendState(b []byte, rename func(id uint64) uint64) []byte
}

// The warning of a voter whose campaigns have long been in vain.
const (
	NoLeader       = "no leader is known, and this voter wins no election"
	NoLeaderRemedy = "check that a majority of the voters are running, and can all reach each other"
)
