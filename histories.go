package raft

import (
	"fmt"

	"github.com/raft/raft/raftpb"
)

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
	return r.stopWithMark(fmt.Sprintf("leader %d (term %d) has an entry of term %d at index %d, %s",
		m.From, m.Term, at.term, at.index, contradicted))
}

// secondLeader stops this member, because m comes from another leader of the same term. That breaks
// Election Safety (§5.2). Equal indexes and terms then no longer mean equal entries, so no member
// can tell which entries differ.
func (r *raft) secondLeader(m *raftpb.Message) error {
	return r.stopWithMark(fmt.Sprintf("two leaders in one term: members %d and %d have both led term %d, "+
		"because they disagree about the voters or a member has lost its vote, so one may have an entry %s",
		r.termLeader, m.From, r.term, contradicted))
}

// ClearTwoHistories lets a member start again that has stopped with ErrTwoHistories. Call it while the
// member is stopped, and only when no member runs with the history that you have rejected. See
// https://github.com/raft/raft/blob/main/docs/core/recovery.md.
//
// If the stored HardState has the mark TwoHistories, ClearTwoHistories passes one without it to save,
// which must store and sync it. Otherwise it does nothing.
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
