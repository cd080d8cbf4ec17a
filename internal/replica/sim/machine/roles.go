package machine

import (
	"slices"

	"github.com/raft/raft/internal/replica/sim/simhost"
)

// This file has the events and the rules for non-voters.

// role is what a client has asked for, and the index at which the log has its request.
type role struct {
	member   uint64
	nonVoter bool
	index    uint64
}

// askRole begins a call that adds a member or changes its role. It returns false if there is nothing to ask.
func (r *machineRun) askRole(c *machineClient, e machineEvent, address string) bool {
	m := c.member
	v := c.member.sim.View()
	former := uint64(0)
	c.role = &role{member: e.other, nonVoter: e.what == eventObserver || e.what == eventDemote}
	if e.what == eventDemote || e.what == eventPromote {
		if v.Members[e.other] == "" {
			return false
		}
		c.call = m.sim.SetRole(e.other, c.role.nonVoter)
		return true
	}
	if e.what != eventAdd {
		former = uint64(e.length)
	}
	replaces := former != 0 || e.what == eventReplace
	if _, known := v.Members[former]; replaces && !known {
		return false // Member.Replace refuses to replace an unknown member
	}
	again := m.group.member(e.other) != nil && !m.host.single
	joiner := r.join(m.group, e.other, false)
	joiner.returns = again
	c.role.nonVoter = c.role.nonVoter || slices.Contains(v.NonVoters, former)
	c.call = m.sim.Add(e.other, address, former, c.role.nonVoter)
	return true
}

// noteRole records the role that a new entry of the log gives to a member.
func (t *machineTruth) noteRole(e simhost.Entry) {
	for _, c := range t.clients {
		if c.role != nil && slices.Contains(c.call.Tags(), e.Tag) {
			t.roles = append(t.roles, role{member: c.role.member, nonVoter: c.role.nonVoter, index: e.Index})
		}
	}
}

// checkRoles checks that each member has the role that was last asked for, and that no non-voter is elected.
func (t *machineTruth) checkRoles(m *machineMember, v simhost.View) {
	if v.Index > t.last() || len(t.roles) == 0 {
		return
	}
	for id := range uint64(mostMachineHosts + 1) {
		if v.Members[id] == "" {
			continue
		}
		nonVoter := t.askedAsNonVoter(id, v.Index)
		wrongRole := nonVoter != slices.Contains(v.NonVoters, id)
		votesAnyway := nonVoter && slices.Contains(v.Voters, id)
		switch {
		case wrongRole || votesAnyway:
			t.r.fail(Roles, "after index %d, %v has the voters %v and the non-voters %v, "+
				"although the last membership change for member %d asked for NonVoter: %t", v.Index, m, v.Voters, v.NonVoters, id, nonVoter)
		case id == m.host.id:
			leads := v.Lead == id // v.Leads is zero while the leader's state is corrupt
			if m.onlyFollows && nonVoter && leads {
				t.r.fail(Roles, "%v has become the leader, although it is a non-voter", m)
			}
			m.onlyFollows = nonVoter && !leads // a demoted leader leads until it has handed over
		}
	}
}

// askedAsNonVoter reports whether the last request for a member's role, up to index, asks for a non-voter.
func (t *machineTruth) askedAsNonVoter(id, index uint64) (nonVoter bool) {
	for _, asked := range t.roles {
		if asked.member == id && asked.index <= index {
			nonVoter = asked.nonVoter
		}
	}
	return nonVoter
}

// checkRestingWithout stops a non-voter of a resting group, but not its host. The group must rest after a
// command, and the non-voter must catch up when it is back.
func (r *machineRun) checkRestingWithout(g *machineGroup) {
	v := g.newest()
	if r.failure != nil || len(v.NonVoters) == 0 {
		return
	}
	m := g.member(v.NonVoters[0])
	m.startAt, m.host.active = noTimeout, true
	m.stop()
	r.waitUntil(func() bool { return m.sim == nil }, "stop a non-voter")
	r.serveWhenThereIsRoom(g.member(v.Voters[0]), "apply a command while a non-voter is stopped")
	r.waitUntil(func() bool { return g.all(isResting) }, "stop the heartbeats of an idle group while a non-voter is stopped")
	m.startAt = r.now
	r.waitUntil(r.atRest, "let a restarted non-voter catch up")
}

func isResting(v simhost.View) bool { return v.Resting }
