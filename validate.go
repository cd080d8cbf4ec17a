package raft

import (
	"fmt"

	"github.com/raft/raft/internal/confchange"
	"github.com/raft/raft/raftpb"
)

// maxNumber is the highest term or index that a peer may send, so that calculations never overflow.
// At a million entries a second, a cluster would reach it after more than a hundred thousand years.
const maxNumber = 1 << 62

func malformed(m *raftpb.Message, reason string) error {
	return &MalformedError{Type: m.GetType(), From: m.GetFrom(), Reason: reason}
}

// secondLeader rejects a message of another leader in the same term. Two leaders in one term break
// Election Safety (§5.2), and no member can repair that.
func (r *raft) secondLeader(m *raftpb.Message) error {
	err := malformed(m, fmt.Sprintf("two leaders in one term: %d leads", r.lead))
	if m.Type == raftpb.MsgHeartbeat { // log only for heartbeats: they recur, so that is enough
		r.rivalHeard(m, err)
	}
	return err
}

// impossible panics, because checkMessage should have rejected the message.
func (r *raft) impossible(m *raftpb.Message) error {
	panic(fmt.Sprintf("raft: no rule for %v: %s", m.Type, r.describe()))
}

// checkMessage rejects messages that break the protocol, so that no peer can trigger an assertion.
func (r *raft) checkMessage(m *raftpb.Message) error {
	switch {
	case m == nil:
		return malformed(m, "there is none")
	case m.To != r.id && m.To != None:
		return malformed(m, fmt.Sprintf("it is for %d, and this is %d", m.To, r.id))
	case m.From == None:
		return malformed(m, "it names no sender")
	case m.Term > maxNumber || m.Index > maxNumber || m.LogTerm > maxNumber || m.Commit > maxNumber ||
		m.RejectHint > maxNumber:
		return malformed(m, "a number is out of range")
	}
	switch m.Type {
	case raftpb.MsgProp:
		return checkProposed(m)
	case raftpb.MsgTransferLeader:
		return nil
	}
	switch {
	case m.From == r.id && m.Type != raftpb.MsgReadIndex: // ownRead explains how a read can come back to its sender
		return malformed(m, "it names this member as its sender")
	case m.Term == 0 && m.Type != raftpb.MsgReadIndex:
		return malformed(m, "it has no term")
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
	return malformed(m, "its type is unknown")
}

func checkProposed(m *raftpb.Message) error {
	if len(m.Entries) == 0 {
		return malformed(m, "it proposes nothing")
	}
	for _, e := range m.Entries {
		if e == nil || e.Type < raftpb.EntryNormal || e.Type > raftpb.EntryConfChangeV2 {
			return malformed(m, "it proposes an entry of an unknown type")
		}
	}
	return nil
}

func checkRead(m *raftpb.Message) error {
	if len(m.Entries) != 1 {
		return malformed(m, fmt.Sprintf("it has %d entries in place of the one that holds the read's id",
			len(m.Entries)))
	}
	return nil
}

// checkAppend checks that a leader of term m.Term could have the entries of m in its log.
func checkAppend(m *raftpb.Message) error {
	if m.Index == 0 && m.LogTerm != 0 {
		return malformed(m, "the entry before the first has a term")
	}
	if m.FollowerCommit && (len(m.Entries) > 0 || m.LogTerm != m.Term) {
		return malformed(m, "it is a permit with entries, or for an entry of another term")
	}
	index, term := m.Index, m.LogTerm
	for _, e := range m.Entries {
		at := entryID{term: e.GetTerm(), index: e.GetIndex()}
		switch {
		case at.index != index+1:
			return malformed(m, fmt.Sprintf("entry %d follows entry %d", at.index, index))
		case at.term < term || at.term == 0:
			return malformed(m, fmt.Sprintf("entry %d has term %d after term %d", at.index, at.term, term))
		}
		index, term = at.index, at.term
	}
	if term > m.Term {
		return malformed(m, fmt.Sprintf("an entry has term %d, and the leader is in term %d", term, m.Term))
	}
	return nil
}

func checkSnapshot(m *raftpb.Message) error {
	meta := m.Snapshot.GetMetadata()
	switch {
	case meta.GetIndex() == 0 || meta.GetIndex() > maxNumber:
		return malformed(m, fmt.Sprintf("its snapshot has index %d", meta.GetIndex()))
	case meta.GetTerm() == 0 || meta.GetTerm() > m.Term:
		return malformed(m, fmt.Sprintf("its snapshot has term %d, and the leader is in term %d", meta.GetTerm(),
			m.Term))
	case len(meta.GetConfState().GetVoters()) == 0:
		return malformed(m, "its snapshot has a configuration without voters")
	}
	if _, err := confchange.FromConfState(meta.GetConfState()); err != nil {
		return malformed(m, err.Error())
	}
	return nil
}
