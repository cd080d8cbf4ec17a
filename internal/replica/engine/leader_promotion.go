package engine

import (
	"slices"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A new member becomes a voter only when its state machine has the state. To have stored the log is
// not enough: if Restore or Apply then failed, a majority would count on a member that has ended.

// askCandidates asks the new members that have caught up to report when their state machines have
// applied all that is committed now. Earlier versions cannot report that, and are promoted at once.
func (g *Group) askCandidates(caughtUp []uint64) {
	for _, id := range caughtUp {
		if _, candidate := g.members.Candidates[id]; !candidate {
			continue
		}
		if known, greeted := g.engine.remotes.features[id]; greeted && !known.Has(wire.FeatureApplied) {
			g.promote(id)
			return // one change at a time
		}
		g.sendNumbers(id, wire.FrameAskApplied, wire.Numbers{g.rn.BasicStatus().Commit})
	}
}

// promote proposes to turn a new member into a voter, if it has caught up.
func (g *Group) promote(id uint64) {
	former, candidate := g.members.Candidates[id]
	if !candidate || !g.leader.isSelf || !slices.Contains(g.caughtUp(), id) {
		return
	}
	change := &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeAddNode, NodeId: id}}}
	if _, present := g.members.Addresses[former]; present { // the member to replace may be gone already
		change.Changes = append(change.Changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode, NodeId: former})
	}
	refused := g.judge(change)
	if refused == accepted {
		if err := g.rn.ProposeConfChange(change); err != nil {
			refused = refusalOf(err)
		}
	}
	if refused != accepted {
		g.logger.Info("a member that has caught up is not made a voter yet", "id", id, "why", refused)
	}
}
