// Package corehooks lets other packages of this library do things to a raft.RawNode for which the core's API has
// no method. Package raft sets the variables. Each takes a *raft.RawNode.
package corehooks

import "github.com/raft/raft/raftpb"

// SetApplyLimit changes Config.MaxCommittedSizePerReady.
var SetApplyLimit func(node any, bytes uint64)

// StepDown makes a leader a follower, as if it had lost its quorum.
var StepDown func(node any)

// Withdraw makes a pre-candidate a follower, unless it may still get late votes. Its election timer runs on.
var Withdraw func(node any)

// CommitKnown raises the commit index of a leader to an index that was committed before its election.
var CommitKnown func(node any, index uint64)

// ExcuseDisk lets a leader pass its next quorum check, however slow its disk is.
var ExcuseDisk func(node any)

// Resume gives a node that has neither a log nor a term this state. The caller must store it before any later one.
var Resume func(node any, hs *raftpb.HardState)

// ProlongTransfer lets the running leadership transfer take this many ticks more than an election timeout.
var ProlongTransfer func(node any, ticks uint64)

// MayChangeAfter reports whether the log may hold a configuration change after an index, committed or not.
var MayChangeAfter func(node any, index uint64) bool

// UseFormerRules makes a new *raft.RawNode behave as the versions did that wrote recordings of formats 1 and 2.
// Package record replays those with it.
var UseFormerRules func(node any)

// PermitAll lets a leader send a follower permits for its whole log, as if that follower had proposed the last entry.
var PermitAll func(node any, follower uint64)
