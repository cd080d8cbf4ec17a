package engine

import (
	"cmp"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/health"
)

// Hosts with many groups share the work of leading them. Package health says how many groups a host should hand over
// to a neighbour, and whether a group can be led from there.

// mostHandovers limits the groups that a host hands over at a time.
const mostHandovers = 500

// balance hands groups over to a neighbour that can lead some of them. It prefers the neighbour
// that leads the fewest groups.
func (e *Engine) balance() {
	uncertain := e.electing // these elections may even out a surplus
	e.electing /= 4
	var targets []*neighbour
	for _, n := range e.neighbours {
		if e.own.Surplus(&n.Host, e.now) > uncertain {
			targets = append(targets, n)
		}
	}
	slices.SortStableFunc(targets, func(a, b *neighbour) int { return cmp.Compare(a.Load.Leads, b.Load.Leads) })
	for _, n := range targets {
		if handed := e.handOver(n, min(e.own.Surplus(&n.Host, e.now), mostHandovers)); handed > 0 {
			return
		}
	}
}

// handOver hands groups over to a neighbour, up to the given number.
func (e *Engine) handOver(to *neighbour, most uint64) (handed uint64) {
	for _, g := range e.order {
		if handed == most || KeepLeaders.Load() {
			break
		}
		// The next leader would lack the log that is held.
		free := g.leader.isSelf && !g.retention.busy() && g.may(balanceLeaders) && g.rn.BasicStatus().LeadTransferee == raft.None
		if free && g.members.IsVoter(to.id) && g.health.Choose(g.facts(), health.Wish{Relief: to.id}) == to.id {
			if e.own.HasSlowerDisk(&to.Host, e.now) {
				g.giveUpForDisk(g.facts())
			}
			g.transfer(to.id)
			to.Load.Leads++ // an estimate, until the neighbour reports its load again
			handed++
		}
	}
	return handed
}

// Resign hands leadership over, for example before this member stops. The new leader first gets the
// entries that it lacks. resign returns false if this member does not lead, or if no other voter is
// running.
func (e *Engine) Resign(g *Group) bool {
	if g.in(modeEnded) || !g.leader.isSelf {
		return false
	}
	best := g.health.Choose(g.facts(), health.Wish{Leaving: true})
	if best == e.self {
		return false
	}
	g.transfer(best)
	e.watch(best).Load.Leads++ // count this group at once, so that the next group may go to another host
	return true
}

// ResignAll begins to hand over all groups that this engine leads, because the host closes. It returns
// the groups whose handover has begun.
func (e *Engine) ResignAll() []*Group {
	e.sayAlive() // announces that this host is closing, so other hosts hand no groups back to it
	return slices.DeleteFunc(slices.Clone(e.order), func(g *Group) bool { return !e.Resign(g) })
}
