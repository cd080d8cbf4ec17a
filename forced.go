package raft

// An operator may force a cluster to continue with one member, after the others are lost: a tool
// appends changes that remove them to the stored log, and stores that these are committed. The member
// may have been catching up. It must then stop waiting for the missing entries.
//
// A member that returns with an empty disk may also be the only voter of an old configuration, and
// must go on waiting. docs/core/configuration-changes.md, "A forced cluster of one", shows why the
// conditions below exclude that member.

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
	if !r.forced || len(r.conf.Voters) != 1 || r.conf.Voters[0] != r.id || r.conf.Joint() {
		return nil
	}
	pending, err := r.unappliedConfChange()
	if err != nil {
		return r.fail(err)
	}
	if pending == 0 {
		r.logger().Error("forced to continue alone: committed entries are lost", "term", r.term,
			"last", r.log.last(), "committed_up_to", r.catchUp)
		r.forced, r.catchUp = false, 0
		r.out.handedCommit = NoLimit
	}
	return nil
}
