package engine

import (
	"cmp"
	"slices"

	"github.com/raft/raft"
)

// Hosts with many groups share the work of leading them. A host that leads more groups than a
// neighbour hands some of them over to that neighbour. A host with a slow disk hands over all its
// groups.

const (
	// A disk counts as slow if a write takes at least slowWrite microseconds, and slowFactor times
	// as long as on the neighbour.
	slowWrite  = 20_000
	slowFactor = 4
	// mostHandovers limits the groups that a host hands over at a time.
	mostHandovers = 500
)

// slower reports whether load l shows a much slower disk than load `other`.
func (l load) slower(other load) bool {
	return l.write >= slowWrite && l.write/slowFactor >= other.write
}

// surplus returns how many groups a host with load l should hand over to a neighbour:
//   - all of them, if the host's disk is much slower than the neighbour's;
//   - otherwise a quarter of the difference, if the host leads more groups than the neighbour. Half
//     would be too many, because other hosts may hand groups to the same neighbour.
func (l load) surplus(other load) uint64 {
	switch {
	case l.slower(other):
		return l.leads
	case other.slower(l) || l.leads < other.leads+2:
		return 0
	}
	return max(1, (l.leads-other.leads)/4)
}

// balance hands groups over to a neighbour that can lead some of them. It prefers the neighbour
// that leads the fewest groups.
func (e *Engine) balance(own load) {
	var targets []*neighbour
	for _, n := range e.neighbours {
		if !n.silent && e.priorities[n.id] == e.priorities[e.self] && own.surplus(n.load) > 0 {
			targets = append(targets, n)
		}
	}
	slices.SortStableFunc(targets, func(a, b *neighbour) int { return cmp.Compare(a.load.leads, b.load.leads) })
	for _, n := range targets {
		if e.handOver(n, min(own.surplus(n.load), mostHandovers)) {
			return
		}
	}
}

// handOver hands groups over to a neighbour, up to the given number. It returns false if the
// neighbour can lead none of them.
func (e *Engine) handOver(to *neighbour, most uint64) bool {
	left := most
	for _, g := range e.order {
		if left == 0 {
			break
		}
		if g.leader.isSelf && g.canLead(to.id) && !g.retention.holds() && !g.isRestoring() { // the next leader would lack the log that is held
			e.Transfer(g, to.id)
			to.load.leads++ // an estimate, until the neighbour reports its load again
			left--
		}
	}
	return left < most
}

// canLead reports whether this leader can hand its group over to a member. The member must run,
// and have the whole log.
func (g *Group) canLead(id uint64) (can bool) {
	if g.err != nil || !g.mayLead(id) || !g.hears(id) {
		return false
	}
	s := g.rn.BasicStatus()
	g.rn.WithProgress(func(p raft.PeerStatus) { can = can || p.ID == id && p.Match == s.LastIndex })
	return can && s.LeadTransferee == raft.None
}

// Resign hands leadership over, for example before this member stops. The new leader first gets the
// entries that it lacks. resign returns false if this member does not lead, or if no other voter is
// running.
func (e *Engine) Resign(g *Group) bool {
	if g.err != nil || !g.leader.isSelf {
		return false
	}
	var voters []raft.PeerStatus
	g.rn.WithProgress(func(p raft.PeerStatus) {
		if p.ID != e.self && !p.Learner && g.hears(p.ID) && !e.closes(p.ID) {
			voters = append(voters, p)
		}
	})
	if len(voters) == 0 {
		return false
	}
	best := slices.MaxFunc(voters, g.compareSuccessors).ID
	e.Transfer(g, best)
	e.watch(best).load.leads++ // count this group at once, so that the next group may go to another host
	return true
}

// compareSuccessors returns a positive number if voter a is a better next leader than voter b, and a
// negative number if b is better. The comparisons below are in order of importance.
func (g *Group) compareSuccessors(a, b raft.PeerStatus) int {
	e := g.engine
	fit := func(p raft.PeerStatus) uint64 {
		return oneIf(p.Match >= g.leader.committedBefore && g.mayLead(p.ID))
	}
	loadA, loadB := e.watch(a.ID).load, e.watch(b.ID).load
	return cmp.Or(
		cmp.Compare(fit(a), fit(b)),
		cmp.Compare(e.priorities[a.ID], e.priorities[b.ID]),
		cmp.Compare(oneIf(loadB.slower(loadA)), oneIf(loadA.slower(loadB))),
		cmp.Compare(a.Match, b.Match),
		cmp.Compare(loadB.leads, loadA.leads),
	)
}

// ResignAll begins to hand over all groups that this engine leads, because the host closes. It returns
// the groups whose handover has begun.
func (e *Engine) ResignAll() []*Group {
	e.sayAlive() // announces that this host is closing, so other hosts hand no groups back to it
	return slices.DeleteFunc(slices.Clone(e.order), func(g *Group) bool { return !e.Resign(g) })
}
