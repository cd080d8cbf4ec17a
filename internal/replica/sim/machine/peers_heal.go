package machine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/internal/testing/simrule"
)

// This file has the rule Converges, and the end of a run with Peers.

const (
	// convergeSteps is the time in which the members must become the Peers after the last fault.
	convergeSteps = 600 * stepsPerTick
	// strandedSteps is how long a cluster without a majority is watched.
	strandedSteps = 100 * stepsPerTick
	// answersSteps: a voter that has followed one leader for so long, without a fault in the network, has been heard.
	answersSteps = 20 * stepsPerTick
)

// heal ends all faults. If a majority was kept, all servers must become its members, without a request that
// wakes them, and by themselves unless the leader does not expect them.
// Otherwise they must not found a second cluster, until the remaining disks are wiped, too.
func (r *peersRun) heal() {
	for r.failure == nil && slices.ContainsFunc(r.servers, func(s *peerServer) bool { return s.unmounted != nil }) {
		r.step()
	}
	clear(r.cut)
	clear(r.flaky)
	r.wrongNames = nil
	for _, s := range r.servers {
		h := s.host
		h.stalledUntil, h.slowUntil, h.lagUntil, h.powerIn, s.outside = 0, 0, 0, -1, false
		if !r.shifted {
			h.startAt = 0 // after a shift, it matters who starts first
		}
	}
	since := r.now
	r.waitUntil(Converges, convergeSteps, "converge", func() bool {
		if !r.stranded(nil) {
			since = r.now
		}
		for _, s := range r.servers {
			if r.now >= since+strandedSteps && s.begun {
				r.wipe(s, 0)
			} else if s.sim != nil && s.begun && r.looksAt(s) && s.sim.Status().UnreadyCause == base.CauseOtherCluster {
				r.moveAside(s)
			} else if s.sim != nil && r.needsRestart(s) {
				r.crash(s.host, false, 0)
			}
		}
		return r.converged()
	})
	r.healWithForeignAddress()
	if r.failure != nil {
		return
	}
	for i, s := range r.servers {
		r.performEvent(machineEvent{what: eventDo, member: s.host.id, other: lastCommand + uint64(i), length: noTimeout})
	}
	r.waitUntil(Recovers, healSteps, "serve a client on each member", func() bool {
		return r.whole() && !slices.ContainsFunc(r.servers[0].group.truth.clients, func(c *machineClient) bool { return !c.over })
	})
	r.waitUntil(Converges, convergeSteps, "keep its members unchanged", func() bool {
		return r.converged() && (r.foreign == nil || r.foreign.converged())
	})
	if r.failure != nil {
		return
	}
	for _, s := range r.servers {
		s.group.truth.checkRead(s.machineMember, s.group.truth.last(), "the final read")
	}
	for _, g := range r.groups {
		g.truth.checkEnd()
	}
}

// needsRestart reports whether the operator restarts a running server: to correct its list, or on its advice.
// Wrong names alone are no reason for that advice.
func (r *peersRun) needsRestart(s *peerServer) bool {
	switch {
	case slices.ContainsFunc(s.listed, func(address string) bool { return r.hostAt(address) == nil }):
		return true
	case slices.ContainsFunc(r.servers, func(s *peerServer) bool { return s.begun }):
		return r.shifted && len(s.listed) < len(r.servers)
	case len(s.listed) < len(r.servers):
		return true // founders need the same list
	}
	mayNeedAdvice := len(r.groups) > 0 || r.shifted
	return mayNeedAdvice && r.readsAdvice(s, "restart")
}

// looksAt reports whether the operator now reads what a server reports.
func (r *peersRun) looksAt(s *peerServer) bool {
	// A host may be active at each multiple of its own periods, so this period is a prime.
	const advicePeriod = 101
	return r.now%advicePeriod == 0 && !s.host.active
}

// readsAdvice reports whether the operator now finds these words. It is for new members: whatever they wait for, their
// cause is base.CauseJoining, and only the text names the next step.
func (r *peersRun) readsAdvice(s *peerServer, words string) bool {
	return r.looksAt(s) && strings.Contains(s.sim.Explain(), words)
}

// moveAside gives a server an empty directory, on its advice. That says that nothing is lost, which must be true.
func (r *peersRun) moveAside(s *peerServer) {
	if advice := s.sim.Explain(); !strings.Contains(advice, "move its data directory aside") {
		r.fail(Advice, "%v cannot take part in the cluster, but its advice does not end that: %s", s, advice)
	}
	if !r.mayBeStray(s) {
		r.fail(Advice, "%v advises the operator to move its data directory aside, which could lose data: its cluster may have committed commands",
			s)
	}
	r.crash(s.host, false, 0)
	r.renew(s)
}

func (r *peersRun) converged() bool {
	return r.whole() && (!r.plan.rests || r.servers[0].sim.View().Resting)
}

// whole reports whether all servers know that they are the members, and have applied the whole log.
func (r *peersRun) whole() bool {
	for _, s := range r.servers {
		if s.sim == nil || !s.begun || s.sim.Applied() < s.group.truth.last() {
			return false
		}
		if v := s.sim.View(); v.Lead == 0 || !r.listsAll(v) {
			return false
		}
	}
	return true
}

// listsAll reports whether the members are those on the present disks, with their addresses and roles.
func (r *peersRun) listsAll(v simhost.View) bool {
	changing := len(v.Outgoing) > 0 || v.Adds
	if changing || len(v.Members) != len(r.servers) {
		return false
	}
	listedWrongly := func(s *peerServer) bool {
		votes := slices.Contains(v.Voters, s.id)
		follows := slices.Contains(v.NonVoters, s.id)
		switch {
		case v.Members[s.id] != s.address:
			return true
		case r.shifted && r.plan.nonVoter != 0: // a new member inherits the role of the one that it replaces
			return !votes && !follows
		case s.host.id == r.plan.nonVoter:
			return !follows
		}
		return !votes
	}
	return !slices.ContainsFunc(r.servers, listedWrongly)
}

// disturbed reports whether a fault may delay or drop frames between running hosts.
func (r *peersRun) disturbed() bool {
	for _, until := range r.cut {
		if r.now < until {
			return true
		}
	}
	return slices.ContainsFunc(r.wrongNames, func(name wrongName) bool { return r.now < name.until }) ||
		slices.ContainsFunc(r.hosts, func(h *machineHost) bool { return r.now < max(h.stalledUntil, h.slowUntil, h.lagUntil) })
}

// checkKept fails the run if the view of s shows that a voter was removed although it has answered.
func (r *peersRun) checkKept(s *peerServer, v simhost.View) {
	if s.lead != v.Lead {
		s.lead, s.followsSince = v.Lead, r.now
	}
	if v.Lead != s.id {
		return
	}
	for _, other := range r.servers {
		votes := slices.Contains(v.Voters, other.id)
		if votes {
			other.votes = true
		} else if other.votes && v.Index >= s.group.truth.last() {
			other.votes = false
			if since := max(other.followsSince, s.followsSince, r.calmSince); other.sim != nil && other.lead == s.id && r.now >= since+answersSteps {
				r.fail(Converges, "%v was removed as a voter, although it has been responding to its leader for %d ticks",
					other, (r.now-since)/stepsPerTick)
			}
		}
	}
}

func (r *peersRun) waitUntil(rule simrule.Rule, steps int, to string, done func() bool) {
	for end := r.now + steps; r.failure == nil && !done(); {
		r.step()
		if r.now < end {
			continue
		}
		states := ""
		for _, s := range r.servers {
			if s.sim != nil {
				states += fmt.Sprintf("; %v at %s has applied index %d, and sees %+v: %s",
					s, s.address, s.sim.Applied(), s.sim.View(), s.sim.Explain())
			}
		}
		r.fail(rule, "the cluster with Peers does not %s within %d ticks after all faults have ended%s", to, steps/stepsPerTick, states)
	}
}
