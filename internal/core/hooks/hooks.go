// Package hooks has the types through which other packages of this library use the core and raftlog
// beyond their API. Those packages implement them, and demand a Key, so that no user calls them.
//
//	hooks.go     what replica may do to a raft.RawNode
//	log.go       what it shares with raftlog
//	observer.go  what rafttest sees of a member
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
}

// The warning of a voter whose campaigns have long been in vain.
const (
	NoLeader       = "no leader is known, and this voter wins no election"
	NoLeaderRemedy = "check that a majority of the voters are running, and can all reach each other"
)
