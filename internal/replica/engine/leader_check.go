package engine

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftpb"
)

// The leader that a member knows may be a former one. For example, member 2 wins term 3 with the vote of member 3, and
// member 1 still leads term 2 until the next message reaches it. Only a majority can say who leads now.
//
// A check asks that majority with a ReadIndex request. Unlike a read, it waits neither for the state machine nor for
// the disk, so it also works on a member that is slow, corrupt or full. For that, a follower sends the request itself,
// with a random key: package raft would first store a number that makes its keys unique.

// LeaderCheck finds out whether a majority follows Leader at some time after the check was made.
type LeaderCheck struct {
	// ID is random. Confirmed needs a buffer.
	ID, Leader uint64
	Confirmed  chan struct{}
	readID     uint64 // of the leader's own request, while that is under way
}

func (c *LeaderCheck) key() []byte { return binary.BigEndian.AppendUint64(nil, c.ID) }

// CheckLeader makes one attempt. If that fails, nothing happens, and the caller may ask again. Call EndLeaderCheck afterwards.
func (e *Engine) CheckLeader(g *Group, c *LeaderCheck) {
	if !g.may(sendRequests) {
		return
	}
	g.wakeAll()
	e.touch(g)
	if !slices.Contains(g.leader.checks, c) {
		g.leader.checks = append(g.leader.checks, c)
	}
	switch s := g.rn.BasicStatus(); {
	case s.Lead != c.Leader:
	case s.Lead != e.self:
		m := &raftpb.Message{Type: raftpb.MsgReadIndex, From: e.self, To: s.Lead, Index: s.LastIndex, Entries: []*raftpb.Entry{{Data: c.key()}}}
		_ = g.send(m) // like a lost frame
	case c.readID == 0:
		c.readID, _ = g.rn.ReadIndex() // 0 after an error
	}
}

// EndLeaderCheck forgets a check.
func (e *Engine) EndLeaderCheck(g *Group, c *LeaderCheck) {
	g.leader.checks = slices.DeleteFunc(g.leader.checks, func(other *LeaderCheck) bool { return other == c })
}

// answerOwnChecks handles the results of ReadIndex. A leader that is handing over does not confirm itself.
func (n *node) answerOwnChecks(states []raft.ReadState) {
	for _, c := range n.leader.checks {
		i := slices.IndexFunc(states, func(state raft.ReadState) bool { return state.ID == c.readID })
		if i < 0 {
			continue
		}
		c.readID = 0
		if s := n.rn.BasicStatus(); states[i].Err == nil && s.Lead == c.Leader && s.LeadTransferee == raft.None {
			notify.Send(c.Confirmed)
		}
	}
}

// answerSentChecks handles a MsgReadIndexResp. The leader may have counted this member towards the majority, so the
// response holds only while this member is in its term.
func (n *node) answerSentChecks(m *raftpb.Message) {
	for _, c := range n.leader.checks {
		answers := len(m.Entries) == 1 && bytes.Equal(m.Entries[0].GetData(), c.key())
		if answers && !m.Reject && m.From == c.Leader && m.Term == n.rn.BasicStatus().Term {
			notify.Send(c.Confirmed)
		}
	}
}
