package coresim

import (
	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// confirmations is what the rule ReadsAreConfirmed remembers of a leader.
type confirmations struct {
	// count is the number of heartbeat responses so far. last[id] is its value after the last one of
	// member id.
	count uint64
	last  []uint64
	// requests holds the first arrival of each read request.
	requests map[readRequest]arrival
}

type readRequest struct {
	term uint64
	key  string
}

// arrival holds confirmations.count and the leader's configuration when a request arrived.
type arrival struct {
	count  uint64
	config *raftpb.ConfState
}

// noteConfirmation records a read request or a heartbeat response, before a leader handles it.
func (c *Cluster) noteConfirmation(m *Member, msg *raftpb.Message) {
	if !c.timed || m.seen.status.RaftState != raft.StateLeader {
		return
	}
	switch cs := &m.timing.confirmations; msg.Type {
	case raftpb.MsgHeartbeatResp:
		cs.count++
		*at(&cs.last, msg.From) = cs.count
	case raftpb.MsgReadIndex:
		if cs.requests == nil {
			cs.requests = map[readRequest]arrival{}
		}
		request := readRequest{term: m.seen.status.Term, key: string(msg.Entries[0].GetData())}
		if _, known := cs.requests[request]; !known {
			cs.requests[request] = arrival{count: cs.count, config: m.Config}
		}
	}
}

// checkReadConfirmed checks the answer to another member's read. A stale read needs a rare partition
// and an election at the right moment, but this check fails whenever one was possible. It is skipped
// with leases, and if the leader's configuration has changed since the request arrived.
func (c *Cluster) checkReadConfirmed(m *Member, msg *raftpb.Message) {
	cs := &m.timing.confirmations
	arrived, known := cs.requests[readRequest{term: msg.Term, key: string(msg.Entries[0].GetData())}]
	if !known || msg.Reject || c.Setup.LeaseReads || arrived.config != m.Config {
		return
	}
	c.Mark(marks.ReadsAreConfirmedChecked)
	hasConfirmed := func(id uint64) bool {
		leaderOrReader := id == m.ID || id == msg.To
		return leaderOrReader || *at(&cs.last, id) > arrived.count
	}
	if half, confirmed := minority(m.Config, hasConfirmed); half != nil {
		c.brokenBy(simrule.ReadsAreConfirmed, m, msg, "responds to a read request of member %d before a majority has confirmed its leadership: "+
			"of the voters %v, only %d have", msg.To, half, confirmed)
	}
}
