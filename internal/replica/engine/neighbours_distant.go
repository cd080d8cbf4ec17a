package engine

import "github.com/raft/raft/internal/replica/belonging"

// Two non-voters need each other only for their status, and a full mesh would cost the square of their number. So once
// they have met, each relies on the voters, which watch both and report a silence. If there is any doubt, it watches the
// other one again, and that one responds. A host of 0.14 always watches, and so always gets responses.

// distance is the state of a neighbour that may go unwatched.
type distance struct {
	// witnesses are the voters of the shared groups. It is nil if this host or the neighbour votes in one of them, or is
	// being added or promoted there.
	witnesses belonging.IDs
	unwatched bool
	// askedUntil is the tick until which the neighbour gets signs of life, because it watches this host.
	askedUntil uint64
	// witnessUntil is the tick until which it counts as a witness, because one of its workers runs a shared group.
	witnessUntil uint64
}

// findWitnesses sets distance.witnesses, after a change of the groups or their members.
func (e *Engine) findWitnesses() {
	witnesses, near := map[uint64]belonging.IDs{}, map[uint64]bool{}
	for _, g := range e.order {
		onlyListens := func(id uint64) bool { return g.members.NonVoter(id) && !g.members.Adding(id) }
		listens := onlyListens(e.self)
		for id := range g.members.Addresses {
			if !listens || !onlyListens(id) {
				near[id] = true
				continue
			}
			voters := witnesses[id]
			for _, voter := range g.members.Conf.GetVoters() {
				voters.Add(voter)
			}
			witnesses[id] = voters
		}
	}
	for _, n := range e.neighbours {
		n.witnesses = nil
		if !near[n.id] {
			n.witnesses = witnesses[n.id]
		}
	}
}

// mayLeaveUnwatched reports whether signs of life to and from a neighbour would be no news.
func (e *Engine) mayLeaveUnwatched(n *neighbour) bool {
	if n.witnesses == nil || n.Silent() || n.Full || n.Closing || n.Reserved {
		return false
	}
	if e.full != nil || e.departs() || e.cfg.Load.closing.Load() || !e.hasMet(n) {
		return false
	}
	witnessed := false
	for _, id := range n.witnesses {
		if w := e.neighbour[id]; w != nil && e.now < w.witnessUntil {
			if w.Misses(n.id) {
				return false
			}
			witnessed = true
		}
	}
	return witnessed
}

// hasMet reports whether this host and the present process of a neighbour have connected in both directions, and no
// connection has failed since. Then each knows the other's version, and has compared its directory.
func (e *Engine) hasMet(n *neighbour) bool {
	run, dialed := e.remotes.answering[n.id]
	return n.greeted && dialed && run == e.remotes.greeted[n.id].Run && e.cfg.Contact(n.id).Trouble == ""
}

// talksTo reports whether a neighbour gets the frames that hosts send regularly.
func (e *Engine) talksTo(n *neighbour) bool { return !n.unwatched || e.now < n.askedUntil }
