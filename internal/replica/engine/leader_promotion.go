package engine

import (
	"slices"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A new member becomes a voter only when its state machine has the state. To have stored the log is
// not enough: if Restore or Apply then failed, a majority would count on a member that has ended.

// askCandidates is called at each tick. It asks the new members that have caught up to report when their state
// machines have applied all that is committed now.
func (g *Group) askCandidates() {
	if !g.leader.isSelf || len(g.members.Candidates) == 0 {
		return
	}
	for _, id := range g.caughtUp() {
		if _, candidate := g.members.Candidates[id]; candidate {
			g.sendNumbers(id, wire.FrameAskApplied, wire.Numbers{g.rn.BasicStatus().Commit})
		}
	}
}

// promote is called when the machine of a member has reported the state.
func (g *Group) promote(id uint64) {
	if _, candidate := g.members.Candidates[id]; candidate && slices.Contains(g.caughtUp(), id) {
		g.belong(belonging.CaughtUp{Candidate: id})
	}
}

// proposeOwn proposes a change that this leader has decided on, and for which no caller waits.
func (g *Group) proposeOwn(change *raftpb.ConfChangeV2) refusal {
	if refused := g.judge(change); refused != accepted {
		return refused
	}
	if err := g.rn.ProposeConfChange(change); err != nil {
		return refusalOf(err)
	}
	return accepted
}
