package engine

import (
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
	v := g.facts()
	for _, m := range v.Members {
		if _, candidate := g.members.Candidates[m.ID]; candidate && g.health.CaughtUp(&m) {
			g.sendNumbers(m.ID, wire.FrameAskApplied, wire.Numbers{v.Commit})
		}
	}
}

// promote is called when the machine of a member has reported the state.
func (g *Group) promote(id uint64) {
	if _, candidate := g.members.Candidates[id]; candidate && !g.hasDiverged(id) && g.health.CaughtUp(g.facts().Member(id)) {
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
