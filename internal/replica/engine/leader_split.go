package engine

import (
	"fmt"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/raftpb"
)

// errFormerSide is the refusal of a member for which belonging.State.IsSplit holds.
var errFormerSide = fmt.Errorf("%w: a member was recovered, and has run without this cluster, which therefore refuses reads and commands: "+
	"see https://github.com/raft/raft/blob/main/docs/operate/disasters.md#two-clusters", base.ErrSplit)

// judgeSplit keeps a recovered member in this cluster while it runs. Its removal ends the refusal, so both clusters
// would acknowledge commands. A contact from before the request proves nothing: the operator may have just stopped it.
func (g *Group) judgeSplit(change *raftpb.ConfChangeV2) refusal {
	now, l := g.engine.now, &g.leader
	for _, c := range change.GetChanges() {
		met, recent := g.belonging.LastMet(c.NodeId)
		if c.Type != raftpb.ConfChangeRemoveNode || !recent {
			continue
		}
		if l.awaitsSilence == nil || now > l.awaitsSilence.askedAt+ElectionTicks {
			l.awaitsSilence = &splitRemoval{beganAt: now}
		}
		l.awaitsSilence.askedAt = now
		if met <= l.awaitsSilence.beganAt+ElectionTicks { // a frame may have been under way
			return tryAgain
		}
		l.awaitsSilence = nil
		return refusedSplit
	}
	return accepted
}

// splitRemoval holds the ticks of the first and the latest attempt to remove a recovered member.
type splitRemoval struct{ beganAt, askedAt uint64 }
