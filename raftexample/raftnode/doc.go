// Package raftnode runs the loop around a raft.Node for a replicated key-value store. It saves the
// contents of each Ready, sends the messages, applies the committed entries, and answers each
// request when its entry is applied.
//
// A Node implements the interfaces Raft and SnapshotSink of a [rafthttp.Transport]. The example
// combines three members, on disk and over HTTP.
//
// The work of a Ready is divided among goroutines, so that slow parts do not delay the others:
//
//	ticks        advances the clock, and never waits
//	effects      receives each Ready, and sends its messages at once
//	save         writes and syncs, with one write for everything that waits; then AckAppend
//	apply        updates state machine and membership, while later entries are saved; then AckApply
//	compaction   removes the part of the log that no member should need
//
// When entries are committed, many requests get their answers at once, and their goroutines often
// propose again. The member lets these goroutines run before raft handles its next input, so that
// the new proposals share a Ready: see the type courtesy.
//
// A Ready that changes only the commit index is not written: after a restart, the applied index is
// used instead. Such a Ready is acknowledged together with the next one that is written.
//
// A proposal is only valid in the term in which it was made, and may be lost when the leader
// changes. If this member applies an entry of a later term, but has not applied the proposal, the
// proposal is lost. The member then proposes the command again: see [raft.RawNode.ProposeIn].
//
// Any failure in one of the goroutines stops the member permanently: see Node.Err.
//
// majority.go and membership.go decide which changes of the members are refused.
package raftnode
