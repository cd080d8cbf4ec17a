package engine

import (
	"slices"

	"github.com/raft/raft"
)

// The leader that a member knows may be a former one. For example, member 2 wins term 3 with the vote of member 3, and
// member 1 still leads term 2 until the next message reaches it. Only a majority can say who leads now.
//
// A check asks that majority with a ReadIndex request. Unlike a read, it does not wait for the state machine, so it
// also works on a member whose state machine is slow or corrupt.

// leaderCheck is a ReadIndex request that waits for its response.
type leaderCheck struct {
	readID, leader uint64
	confirmed      chan<- struct{}
}

// CheckLeader signals on confirmed if a majority follows this leader at some time after the call. Otherwise nothing
// happens, and the caller may ask again. The channel needs a buffer, and has one request under way at most.
func (e *Engine) CheckLeader(g *Group, leader uint64, confirmed chan<- struct{}) {
	if !g.may(sendRequests) {
		return
	}
	g.wakeAll()
	e.touch(g)
	if slices.ContainsFunc(g.leader.checks, func(c leaderCheck) bool { return c.confirmed == confirmed }) {
		return
	}
	if id, err := g.rn.ReadIndex(); err == nil {
		g.leader.checks = append(g.leader.checks, leaderCheck{readID: id, leader: leader, confirmed: confirmed})
	}
}

// endLeaderChecks handles the responses to ReadIndex requests. A leader that is handing over confirms no check of its own.
func (n *node) endLeaderChecks(states []raft.ReadState) {
	for _, state := range states {
		i := slices.IndexFunc(n.leader.checks, func(c leaderCheck) bool { return c.readID == state.ID })
		if i < 0 {
			continue
		}
		c := n.leader.checks[i]
		n.leader.checks = slices.Delete(n.leader.checks, i, i+1)
		if s := n.rn.BasicStatus(); state.Err == nil && s.Lead == c.leader && s.LeadTransferee == raft.None {
			select {
			case c.confirmed <- struct{}{}:
			default: // an earlier check has signalled
			}
		}
	}
}
