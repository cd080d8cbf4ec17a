package machine

import (
	"slices"

	"github.com/raft/raft/internal/replica/sim/simhost"
)

// This file has the faults that may mix two clusters, or split one, although no data are lost.

// startOtherCluster starts a cluster with the same founders and groups, adds a member, and lets it
// elect some leaders. Then one of its hosts is gone, and a host of this cluster gets its address.
func (r *machineRun) startOtherCluster() {
	p := r.plan
	plan := &machinePlan{seed: p.seed, founders: p.founders, groups: p.groups, snapshotBytes: p.snapshotBytes, rests: p.rests}
	for _, slot := range p.slots() {
		founders := p.foundersOf(slot)
		for i, e := range []machineEvent{
			{what: eventAdd, other: p.founders + 1}, {what: eventDo, other: 2 * lastCommand, length: noTimeout},
			{what: eventLead, other: p.founders + 1}, {what: eventLead, other: founders[0]}, {what: eventLead, other: p.founders + 1},
		} {
			e.at = 100 + 100*i
			e.group = slot
			e.member = founders[0]
			plan.events = append(plan.events, e)
		}
	}
	slices.SortStableFunc(plan.events, func(a, b machineEvent) int { return a.at - b.at })
	other := r.newRun(plan)
	other.name, other.beside, r.beside = "other", r, other
	other.play()
	other.waitUntil(other.atRest, "elect a leader and catch up")
	// A member that has founded a group alone would rightly take itself for the host that is gone.
	groups := p.slots()
	for _, e := range p.events {
		if e.what == eventRenew {
			groups = append(groups, e.other)
		}
	}
	id := 1 + p.noise(13)%p.founders
	if !slices.ContainsFunc(groups, func(g uint64) bool { return slices.Equal(p.foundersOf(g), []uint64{id}) }) {
		other.crash(other.host(id), false, noTimeout)
		other.reused = id
	}
}

func (r *machineRun) adoptFailure() {
	if f := r.beside.failure; f != nil {
		r.fail(f.Rule, "in a second, unrelated cluster of the simulation: %s", f.Detail)
	}
}

// checkOtherCluster gives the other cluster its host back. It must then work as if it had been alone.
func (r *machineRun) checkOtherCluster() {
	if r.failure == nil {
		r.beside.reused = 0
		r.beside.heal()
		r.adoptFailure()
	}
}

// startJoiners starts several members that are to be added, with the same list of members.
func (r *machineRun) startJoiners(g *machineGroup, first uint64, n int) {
	var hosts []uint64
	for id := first; id < first+uint64(n); id++ {
		if g.member(id) == nil {
			hosts = append(hosts, id)
		}
	}
	for _, id := range hosts {
		r.join(g, id, false).with = hosts
	}
}

// disturb lets a stranger talk to a member. Only a certificate could unmask a stranger that knows both
// the cluster's id and a member's. In a cluster without an id, a member's id is enough until its directory id is stored.
func (r *machineRun) disturb(m *machineMember, from uint64, withID bool) {
	if r.plan.unnamed && from <= mostMachineHosts {
		return
	}
	if err := m.sim.Disturb(from, withID && from > mostMachineHosts); err != nil {
		r.fail(Recovers, "%v fails on simulated messages from outside its cluster: %v", m, err)
	}
}

// upgrade restarts a host with a later version, or with this one if it has the later version already.
func (r *machineRun) upgrade(h *machineHost, down int) {
	if h.version == simhost.Current {
		h.version = simhost.Later
	} else {
		h.version = simhost.Current
	}
	if h.sim != nil {
		r.crash(h, false, down)
	}
}

// named reports whether all members know the ids of their groups.
func (r *machineRun) named() bool {
	return !slices.ContainsFunc(r.running(), func(g *machineGroup) bool {
		return !g.all(func(v simhost.View) bool { return v.Cluster != 0 })
	})
}

// checkBelongs checks that a member takes part in no other cluster than its group, and never after it
// has lost what it had stored. It also checks that new voters have applied entries.
func (r *machineRun) checkBelongs(m *machineMember) {
	g, v := m.group, m.sim.View()
	newID := v.Cluster != m.cluster
	switch {
	case m.alone():
		runsAgain := m.lost.restarted && v.Lead != 0
		noFullDisk := m.host.fullUntil == 0 // a full disk cannot store the refusal
		if m.lost.refusals > 0 && runsAgain && noFullDisk {
			r.fail(OneHistory, "%v lost its disk and was refused by its cluster, but runs again after a restart; it must stay stopped", m)
		}
		return
	case !v.Begun:
		return
	case m.lost != nil && m.lost.begun:
		r.fail(OneHistory, "%v has rejoined under its old ID after it lost its disk; it must be refused", m)
	case newID && v.Cluster != 0 && g.hasOtherID(v.Cluster):
		r.fail(OneHistory, "%v belongs to cluster %016x, but other members of its group have another cluster ID", m, v.Cluster)
	case newID && r.beside != nil && r.beside.hasID(v.Cluster):
		r.fail(OneHistory, "%v has given its cluster the ID of another cluster; cluster IDs must be unique", m)
	}
	m.begun = true
	m.applied = max(m.applied, m.sim.Applied())
	m.cluster = v.Cluster
	r.checkVote(m)
	r.checkVersion(m, false)
	g.truth.checkRoles(m, v)
	r.checkAlarm(m, v.Diverged)
	for _, id := range v.Voters {
		if voter := g.member(id); voter != nil && !voter.founder && voter.applied == 0 {
			r.fail(Recovers, "%v has become a voter before it has applied any entry; a new member must catch up first", voter)
		}
	}
}

// hasOtherID reports whether a member has given the group another id.
func (g *machineGroup) hasOtherID(id uint64) bool {
	return slices.ContainsFunc(g.members, func(m *machineMember) bool {
		return m.cluster != 0 && m.cluster != id
	})
}

func (r *machineRun) hasID(cluster uint64) bool {
	return slices.ContainsFunc(r.groups, func(g *machineGroup) bool {
		return slices.ContainsFunc(g.members, func(m *machineMember) bool { return m.cluster == cluster })
	})
}
