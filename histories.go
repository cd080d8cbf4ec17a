package raft

import (
	"fmt"

	"github.com/raft/raft/raftpb"
)

// A member that finds two histories may hold the only copy of acknowledged writes. After a restart,
// the evidence may be gone: the other side compacts its log, and its snapshot overwrites this member.
// So the member stops in two steps:
//  1. It fails at once, and takes no further part in the protocol. But it hands out a last Ready,
//     whose HardState has the mark TwoHistories. The calls of the caller's loop still succeed, so
//     that the loop saves this Ready like any other.
//  2. Once that write is acknowledged, they return the error too. No member starts with the mark.

// noteTeller is called when the vote message m has committed an entry. That may have happened in any term
// up to its sender's. The leaders between the entry's term and that one need not have it (figure 8).
func (r *raft) noteTeller(m *raftpb.Message, committed entryID) {
	term := m.Term
	if m.Type == raftpb.MsgPreVote {
		term--
	}
	if term > committed.term+1 {
		r.toldTerm = max(r.toldTerm, term)
	}
}

// contradictedBy stops this member, because the leader that sent m has another entry at a committed index.
//
// But a pre-vote, or an ignored vote request, tells of a commit without raising the term. A leader of an earlier
// term than its sender's may only be deposed. If it does have another history, that shows in a later term.
func (r *raft) contradictedBy(m *raftpb.Message, at entryID) error {
	if m.Term < r.toldTerm {
		r.becomeFollower(r.toldTerm, None)
		return r.staleTerm(m)
	}
	return r.stopForTwoHistories(fmt.Sprintf("leader %d (term %d) has an entry of term %d at index %d, %s",
		m.From, m.Term, at.term, at.index, contradicted))
}

// secondLeader stops this member, because m comes from another leader of the same term. That breaks
// Election Safety (§5.2). Equal indexes and terms then no longer mean equal entries, so no member
// can tell which entries differ.
func (r *raft) secondLeader(m *raftpb.Message) error {
	return r.stopForTwoHistories(fmt.Sprintf("two leaders in one term: members %d and %d have both led term %d, "+
		"because they disagree about the voters or a member has lost its vote, so one may have an entry %s",
		r.termLeader, m.From, r.term, contradicted))
}

func (r *raft) stopForTwoHistories(reason string) error {
	r.storingMark = true
	r.out.version++
	return r.fail(&DataLossError{Reason: reason})
}

// ended reports whether this member has failed, and waits for no write.
func (r *raft) ended() bool { return r.failed != nil && !r.storingMark }

// markIsDue reports whether the last Ready is still to be handed out.
func (r *raft) markIsDue() bool { return r.storingMark && r.out.handedVersion < r.out.version }

// lastReady is nextReady for a member that has failed.
func (r *raft) lastReady(rd *Ready) error {
	if r.ended() {
		return r.failed
	}
	rd.Mark = r.out.mark
	if r.markIsDue() {
		// No further entry is handed out, so the commit index must not advance either.
		rd.HardState = &raftpb.HardState{
			Term: r.term, Vote: r.vote, Commit: r.out.handedCommit, Incarnation: r.incarnation, CatchUp: r.catchUp,
			TwoHistories: true,
		}
		rd.MustSync = true
		rd.Mark++
	}
	if r.observer != nil {
		r.observeOffer(rd)
	}
	return nil
}

// unmarkedError returns the error of a member that is stopped before its mark is known to be stored.
func (r *raft) unmarkedError() error {
	return fmt.Errorf("%w; do not restart this member: it was stopped before the mark that prevents a restart was acknowledged as stored", r.failed)
}

// checkUnmarked refuses the start of a member that has found two histories.
func checkUnmarked(hs *raftpb.HardState) error {
	if !hs.GetTwoHistories() {
		return nil
	}
	return &DataLossError{Reason: "this member does not start until its mark is cleared (raft.ClearTwoHistories): " +
		"an earlier run found that a leader may have an entry " + contradicted}
}

// ClearTwoHistories lets a member start again that has stopped with ErrTwoHistories. Call it while the
// member is stopped, and only when no member runs with the history that you have rejected. See
// https://github.com/raft/raft/blob/main/docs/core/recovery.md.
//
// If the stored HardState has the mark, ClearTwoHistories passes one without it to save, which must
// store and sync it. Otherwise it does nothing.
func ClearTwoHistories(storage Storage, save func(*raftpb.HardState) error) error {
	hs, _, err := storage.InitialState()
	if err != nil {
		return storageError("the initial state", "InitialState", err)
	}
	if !hs.GetTwoHistories() {
		return nil
	}
	// CatchUp may come from the rejected history. The member would wait for its entries, and never campaign.
	return save(&raftpb.HardState{Term: hs.Term, Vote: hs.Vote, Commit: hs.Commit, Incarnation: hs.Incarnation})
}
