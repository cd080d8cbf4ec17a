package raft

// An operator may force a cluster to continue with one member, after the others are lost: a tool
// appends changes that remove them to the stored log, and stores that these are committed. The
// member may have been catching up. It must then stop waiting for the missing entries.
//
// It does so if all of this holds:
//  1. At its start, its whole log was stored as committed, and ended with an entry of its term. No
//     leader has changed the log since.
//  2. It has applied all changes, and is the only voter.
//  3. DisableStepDownOnRemoval is not set, or the member has voted in that term.
//
// A member that returns with an empty disk may also be the only voter of an old configuration, and
// must go on waiting. To see that the conditions exclude it, suppose that a leader, not a tool,
// wrote the log of 1 and 2. Then the leader of the member's present term has lost its vote, and
// left the member as the only voter. Such a leader accepts no further change. So in this term, the
// member is never removed, and no entry is committed without it. CatchUp came from a leader of this
// term or an earlier one, so the member cannot lack an entry up to that index.
//
// With DisableStepDownOnRemoval, that leader can go on, remove the member, and add it again with an
// empty disk. But then the member has no vote of this term stored, so 3 excludes it.
//
// The simulator forces no clusters, so only the tests of this package cover this file.

// mayBeForced reports whether a member that starts with this stored commit index lacks committed
// entries, and has a log that a tool may have forced.
func (r *raft) mayBeForced(commit uint64) bool {
	last := r.log.lastID()
	if last.index >= r.catchUp || commit != last.index || last.term != r.term {
		return false
	}
	// A leader that stays without a vote can write such a log, too. But then this member has lost
	// its disk in this term, and has no vote stored.
	return !r.cfg.DisableStepDownOnRemoval || r.vote != None
}

// endCatchUpIfForced gives up the missing entries if this member was forced to continue alone.
func (r *raft) endCatchUpIfForced() error {
	if !r.forced || len(r.conf.Voters) != 1 || r.conf.Voters[0] != r.id || r.conf.Joint() || r.mayHideConfChange() {
		return nil
	}
	pending, err := r.unappliedConfChange()
	if err != nil {
		return r.fail(err)
	}
	if pending == 0 {
		r.logger().Error("forced to continue as a single-member cluster: committed entries are lost", "term", r.term,
			"last", r.log.last(), "committed_up_to", r.catchUp)
		r.forced, r.catchUp = false, 0
		r.out.catchUpChanged = true
	}
	return nil
}
