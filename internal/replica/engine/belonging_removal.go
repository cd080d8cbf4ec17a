package engine

import (
	"fmt"
	"slices"

	"github.com/raft/raft/internal/replica/wire"
)

// lingerTicks is how long a removed member still votes after another member has confirmed its
// removal. Some voters may not know yet that the removal is committed, and may still need the
// removed member's vote (docs/configuration-changes.md, "When a removed member may be stopped").
const lingerTicks = 3 * ElectionTicks

// votes reports whether this member is a voter.
//
// Only a voter may tell a removed member of its removal, because that news makes the member stop. A
// learner may know of the removal before the voters do, and until the voters know of it, they may
// need the removed member's vote.
func (g *Group) votes() bool { return slices.Contains(g.members.Conf.GetVoters(), g.engine.self) }

// isRemoved reports whether this member has applied its own removal, or learned of it from another
// member.
func (g *Group) isRemoved() bool {
	_, spent := g.members.Removed[g.engine.self]
	return spent || g.belonging.removedAt > 0
}

// tellRemoved answers a frame of a removed member, and reports whether it has done so.
func (g *Group) tellRemoved(f *wire.Frame) bool {
	_, spent := g.members.Removed[f.From]
	switch {
	case f.Kind == wire.FrameRemoved:
		return false
	case g.belonging.doubted != nil && g.belonging.doubted.expelled.has(f.From) && f.Known:
		buf := g.engine.out.Frames.to(wire.Route{Host: f.From})
		*buf = wire.AppendNumbers(*buf, wire.Target{Group: g.id, Cluster: f.Cluster}, wire.FrameRemoved, wire.Numbers{byRecovery}) // it still has the former id
	case spent && g.votes() && !g.ofOtherCluster(f):
		g.sendNumbers(f.From, wire.FrameRemoved, wire.Numbers{})
	default:
		return false
	}
	return true
}

// byRecovery is the number in a FrameRemoved for a member that Recover has removed.
const byRecovery = 1

// errExpelled ends such a member.
var errExpelled = fmt.Errorf("%w by a recovery on another host. Keep its data: they may hold answered commands that the recovered group lacks", ErrRemoved)

// toldRemoved handles a FrameRemoved.
func (g *Group) toldRemoved(by uint64, expelled bool) {
	g.belonging.expelled = g.belonging.expelled || expelled
	if g.belonging.removedAt == 0 {
		g.logger.Warn("this member was removed from the cluster", "by", by)
		g.belonging.removedAt = g.engine.now + 1
	}
}

// leave is called at each tick of a removed member, and refuses the member's calls. The member asks
// the others to confirm its removal. It ends lingerTicks after the first confirmation.
func (g *Group) leave(periodic bool) {
	g.calls.refuse(ErrRemoved)
	g.reads.end(ErrRemoved)
	switch ends := g.belonging.removedAt > 0 && g.engine.now >= g.belonging.removedAt+lingerTicks; {
	case ends && g.belonging.expelled:
		g.engine.Remove(g, errExpelled)
	case ends:
		g.engine.Remove(g, ErrRemoved)
	case g.belonging.removedAt == 0 && periodic:
		g.askIfRemoved()
	}
}

// askIfRemoved finds out whether this member was removed. It sends all others an empty FrameFence,
// only to provoke an answer: a voter answers any frame of a removed member with a FrameRemoved.
func (g *Group) askIfRemoved() {
	for id := range g.members.Addresses {
		if id != g.engine.self {
			g.sendNumbers(id, wire.FrameFence, wire.Numbers{})
		}
	}
}
