package raft

import (
	"fmt"

	"github.com/raft/raft/internal/core/confchange"
	"github.com/raft/raft/raftpb"
)

// maxNumber is the highest term or index that a peer may send, so that calculations never overflow.
// At a million entries a second, a cluster would reach it after more than a hundred thousand years.
const maxNumber = 1 << 62

// malformed rejects a message that a correct member never sends.
func malformed(m *raftpb.Message, problem string) error {
	return ignored(m, problem, "if this recurs, look for a bug in the transport or in the sender")
}

// ignored rejects a message for a problem that needs its own advice.
func ignored(m *raftpb.Message, problem, advice string) error {
	return &MalformedError{Type: m.GetType(), From: m.GetFrom(), Reason: problem + "; the message was ignored; " + advice}
}

func localMessageError(m *raftpb.Message) error {
	return fmt.Errorf("%w: %v from member %d; "+
		"the message was ignored; pass Step only messages that came from Ready.Messages of a member", ErrStepLocalMsg, m.GetType(), m.GetFrom())
}

// impossible panics, because checkMessage should have rejected the message.
func (r *raft) impossible(m *raftpb.Message) error {
	panic(fmt.Sprintf("raft: internal error: no handler for %v: %s"+reportBug, m.Type, r.describe()))
}

// checkMessage rejects messages that break the protocol, so that no peer can trigger an assertion.
func (r *raft) checkMessage(m *raftpb.Message) error {
	switch {
	case m.To != r.id && m.To != None:
		return ignored(m, fmt.Sprintf("addressed to member %d, but this is member %d", m.To, r.id),
			"check the transport's addresses")
	case m.From == None:
		return malformed(m, "missing sender (From is 0)")
	case m.Term > maxNumber || m.Index > maxNumber || m.LogTerm > maxNumber || m.Commit > maxNumber ||
		m.RejectHint > maxNumber:
		return malformed(m, fmt.Sprintf("a term or index (%d) exceeds the limit of 2^62",
			max(m.Term, m.Index, m.LogTerm, m.Commit, m.RejectHint)))
	}
	switch m.Type {
	case raftpb.MsgProp:
		return checkProposed(m)
	case raftpb.MsgTransferLeader:
		return nil
	}
	switch {
	case m.From == r.id && m.Type != raftpb.MsgReadIndex: // ownRead explains how a read can come back to its sender
		return ignored(m, "the sender has this member's own ID",
			"check for duplicate IDs and wrong addresses")
	case m.Term == 0 && m.Type != raftpb.MsgReadIndex:
		return malformed(m, "missing term (Term is 0)")
	}
	switch m.Type {
	case raftpb.MsgApp:
		return checkAppend(m)
	case raftpb.MsgSnap:
		return checkSnapshot(m)
	case raftpb.MsgReadIndex, raftpb.MsgReadIndexResp:
		return checkRead(m)
	case raftpb.MsgAppResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp,
		raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgTimeoutNow, raftpb.MsgTimeoutNowRefused:
		return nil
	}
	return ignored(m, "unknown message type",
		"check the sender's version, and the transport")
}

func checkProposed(m *raftpb.Message) error {
	if len(m.Entries) == 0 {
		return malformed(m, "empty proposal (no Entries)")
	}
	for _, e := range m.Entries {
		if e == nil {
			return malformed(m, "a proposed entry is nil")
		}
		if e.Type < raftpb.EntryNormal || e.Type > raftpb.EntryConfChangeV2 {
			return malformed(m, fmt.Sprintf("a proposed entry has the unknown type %d", e.Type))
		}
	}
	return nil
}

func checkRead(m *raftpb.Message) error {
	if len(m.Entries) != 1 {
		return malformed(m, fmt.Sprintf("a read message must have exactly one entry, which holds the read's id, but has %d",
			len(m.Entries)))
	}
	return nil
}

// checkAppend checks that a leader of term m.Term could have the entries of m in its log.
func checkAppend(m *raftpb.Message) error {
	if m.Index == 0 && m.LogTerm != 0 {
		return malformed(m, fmt.Sprintf("LogTerm (%d) must be 0 if Index is 0", m.LogTerm))
	}
	if m.FollowerCommit && len(m.Entries) > 0 {
		return malformed(m, fmt.Sprintf("an append with FollowerCommit must have no entries, but has %d", len(m.Entries)))
	}
	if m.FollowerCommit && m.LogTerm != m.Term {
		return malformed(m, fmt.Sprintf("in an append with FollowerCommit, LogTerm (%d) must equal Term (%d)", m.LogTerm, m.Term))
	}
	index, term := m.Index, m.LogTerm
	for _, e := range m.Entries {
		at := entryID{term: e.GetTerm(), index: e.GetIndex()}
		switch {
		case at.index != index+1:
			return malformed(m, fmt.Sprintf("entries are not consecutive: entry %d follows entry %d", at.index, index))
		case at.term < term || at.term == 0:
			return malformed(m, fmt.Sprintf("entry %d has term %d, but must have at least term %d", at.index, at.term, max(1, term)))
		}
		index, term = at.index, at.term
	}
	if term > m.Term {
		return malformed(m, fmt.Sprintf("an entry's term (%d) must not exceed the message's Term (%d)", term, m.Term))
	}
	return nil
}

func checkSnapshot(m *raftpb.Message) error {
	meta := m.Snapshot.GetMetadata()
	switch {
	case meta.GetIndex() == 0 || meta.GetIndex() > maxNumber:
		return malformed(m, fmt.Sprintf("the snapshot's index (%d) must be between 1 and 2^62", meta.GetIndex()))
	case meta.GetTerm() == 0 || meta.GetTerm() > m.Term:
		return malformed(m, fmt.Sprintf("the snapshot's term (%d) must be between 1 and the message's Term (%d)",
			meta.GetTerm(), m.Term))
	case len(meta.GetConfState().GetVoters()) == 0:
		return ignored(m, "the snapshot's ConfState has no voters",
			"the sender must store a ConfState with each snapshot")
	}
	if _, err := confchange.FromConfState(meta.GetConfState()); err != nil {
		return malformed(m, err.Error())
	}
	return nil
}
