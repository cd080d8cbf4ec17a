package raft

// A recording of package rafttest/record holds a member's inputs, and digests of its outputs. It
// replays only if the core still gives the same outputs for these inputs. So if a release changes
// the outputs, it raises the format version of recordings, and keeps the earlier behaviour behind a
// field of formerRules.
//
// Only the replay of a recording of format 1 or 2 sets these fields. On any other member they are
// all false, so a reader of the protocol can skip each branch that tests raft.former.

// formerRules lists how earlier versions behaved differently.
type formerRules struct {
	// ignoreSlowDisks turns the rules of slow_disk.go off. A leader's disk counts as stalled after
	// one quorum check.
	ignoreSlowDisks bool
	// resendProbes repeats even a large probe with its entries. A follower's answer to an empty one
	// omits pending writes.
	resendProbes bool
	// awaitIncarnation makes answers to heartbeats wait for the write of a new incarnation.
	awaitIncarnation bool
}

func (r hooks) UseFormerRules() {
	r.former = formerRules{ignoreSlowDisks: true, resendProbes: true, awaitIncarnation: true}
}
