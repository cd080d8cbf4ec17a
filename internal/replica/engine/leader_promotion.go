package engine

import (
	"slices"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A new member becomes a voter only when its state machine has the state. To have stored the log is
// not enough: if Restore or Apply then failed, a majority would count on a member that has ended.

// askCandidates asks the new members that have caught up to report when their state machines have
// applied all that is committed now.
func (g *Group) askCandidates(caughtUp []uint64) {
	for _, id := range caughtUp {
		if _, candidate := g.members.Candidates[id]; candidate {
			g.sendNumbers(id, wire.FrameAskApplied, wire.Numbers{g.rn.BasicStatus().Commit})
		}
	}
}

// promote proposes to turn a candidate into a voter or a non-voter, if it has caught up.
func (g *Group) promote(id uint64) {
	_, candidate := g.members.Candidates[id]
	if !candidate || !g.leader.isSelf || !slices.Contains(g.caughtUp(), id) || g.isRestoring() {
		return
	}
	if refused := g.proposeOwn(g.members.Completion(id)); refused != accepted {
		g.logger.Info("a new member has caught up, but its addition cannot end yet", "id", id, "why", refused)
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
