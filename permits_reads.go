package raft

import (
	"slices"

	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// A follower may have answered a permitted entry, so a read usually waits until that entry is committed. If no
// follower can store it, the read goes on as soon as a heartbeat round has shown that.

// indexForReads returns, on a leader, the highest index that any member may have committed.
func (r *raft) indexForReads() uint64 {
	index := r.log.committed
	for i := range r.leader.table {
		index = max(index, r.leader.table[i].Permitted)
	}
	return index
}

// heldRead is a confirmed read whose index is not known to be committed. The caller must not get that index yet:
// the next leader's log may end before it, and the read would wait for ever.
type heldRead struct {
	read
	index uint64
	// On a leader, round is the first heartbeat round since the read is held, or 0.
	round uint64
	// A follower asks again at the tick retryAt.
	retryAt uint64
}

func (rd *reads) hold(h heldRead) {
	rd.held = append(rd.held, h)
	rd.pending++
}

func (rd *reads) holdsAny() bool { return rd != nil && len(rd.held) > 0 }

// heldNeedRound reports whether a read was held since the last round began.
func (rd *reads) heldNeedRound() bool { return rd.holdsAny() && rd.held[len(rd.held)-1].round == 0 }

// noteUnusedPermits handles the answer to a round. If the follower had synced no uncommitted entry, it
// cannot have committed one before the round began. Its commit index would not prove that: a restart may lower it.
func (r *raft) noteUnusedPermits(pr *progress.Progress, m *raftpb.Message, round uint64) {
	if m.FollowerCommit && m.Index <= r.log.committed {
		pr.UnusedRound = max(pr.UnusedRound, round)
	}
}

// permitsUnused reports whether this leader's commit index covers all that followers had committed when a round began.
func (r *raft) permitsUnused(round uint64) bool {
	if round == 0 {
		return false
	}
	for i := range r.leader.table {
		if pr := &r.leader.table[i]; pr.Permitted > r.log.committed && pr.UnusedRound < round {
			return false
		}
	}
	return true
}

// retryHeld asks the leader to hold the reads that this follower has held for too long.
func (r *raft) retryHeld() {
	if !r.reads.holdsAny() {
		return
	}
	var late []read
	r.reads.held = slices.DeleteFunc(r.reads.held, func(h heldRead) bool {
		due := h.retryAt <= r.clock.now && h.index > r.log.committed
		if due {
			late = append(late, h.read)
		}
		return due
	})
	if len(late) > 0 {
		r.askLeader(false, askedReads{reads: late})
	}
}

// releaseReads answers the held reads whose index is committed, or no longer needed.
func (r *raft) releaseReads() {
	if r.reads == nil {
		return
	}
	r.reads.held = slices.DeleteFunc(r.reads.held, func(h heldRead) bool {
		if h.index > r.log.committed && !r.permitsUnused(h.round) {
			return false
		}
		r.answer(readRound{index: min(h.index, r.log.committed), reads: []read{h.read}})
		return true
	})
}

// failHeld fails the held reads of this member, and drops those of others.
func (rd *reads) failHeld(reason string) {
	if rd == nil {
		return
	}
	for _, h := range rd.held {
		if h.from == None {
			rd.states.add(ReadState{ID: h.id, Err: &ReadDroppedError{Reason: reason}})
		}
	}
	rd.pending -= len(rd.held)
	rd.held = nil
}
