package machine

import (
	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/internal/testing/simrule"
)

// This file has the events and the rules for Member.Leading and Member.Wait.

// leadContext is a context of Leading. It lasts as long as the process of its member, because a program
// may use it after it has ended.
type leadContext struct {
	member *machineMember
	sim    *simhost.Member
	leads  simhost.Leadership
	index  uint64 // what the member had applied when Leading returned
}

// askLeading calls Leading on the member that m takes for the leader.
func (r *machineRun) askLeading(m *machineMember) {
	leader := m.group.member(m.sim.View().Lead)
	runs := leader != nil && leader.sim != nil && leader.lost == nil
	if !runs || leader.sim.View().Leads.Term == 0 {
		return
	}
	leader.host.active = true
	lead := &leadContext{member: leader, sim: leader.sim, leads: leader.sim.View().Leads}
	m.group.truth.clients = append(m.group.truth.clients, &machineClient{
		member: leader,
		what:   eventLeading,
		lead:   lead,
		call:   leader.sim.Leading(lead.leads),
		giveUp: r.now + noTimeout,
	})
}

// leads checks that Leading has returned after all commands of earlier terms.
func (t *machineTruth) leads(c *machineClient) {
	lead := c.lead
	lead.index = c.member.sim.Applied()
	if lead.index == 0 || t.entries[lead.index-1].Term < lead.leads.Term {
		t.r.fail(simrule.Linearizability, "Leading on %v has returned in term %d, before the member has applied an entry of that term", c.member, lead.leads.Term)
	}
	if c.member.sim.View().Leads == lead.leads {
		t.lead = lead
	}
}

// askDecided sends a command with the latest context of Leading.
func (r *machineRun) askDecided(g *machineGroup, e machineEvent) {
	if lead := g.truth.lead; lead != nil && lead.member.sim == lead.sim {
		lead.member.host.active = true
		r.ask(lead.member, e)
	}
}

// checkBound checks a command that was sent with a context of Leading, and is at this index of the log.
func (t *machineTruth) checkBound(c *machineClient, index uint64) {
	if term := t.entries[index-1].Term; term != c.lead.leads.Term {
		t.r.fail(simrule.BoundProposals, "%s on %v was sent with the Leading context of term %d, but is applied in term %d",
			c.describe(), c.member, c.lead.leads.Term, term)
	}
	for _, restore := range t.restores {
		if c.lead.index < restore.restoredAt && restore.restoredAt < index {
			t.r.fail(simrule.BoundProposals, "%s on %v was sent with a Leading context from before the restore at index %d, "+
				"but is applied after that restore, at index %d", c.describe(), c.member, restore.restoredAt, index)
		}
	}
}

// wait makes a client of m wait for a change of the state, up to a step.
func (r *machineRun) wait(m *machineMember, until int) {
	if m.waitsUntil == 0 {
		m.sim.AddWaiters(1)
	}
	m.waitsUntil = max(m.waitsUntil, until)
	m.host.active = true
	r.ask(m, machineEvent{what: eventRead})
}

// endWait lets the waiting clients of m give up when their time is over.
func (r *machineRun) endWait(m *machineMember) {
	if m.waitsUntil != 0 && r.now >= m.waitsUntil {
		m.waitsUntil = 0
		m.sim.AddWaiters(-1)
	}
}

// noticeSteps is enough for three frames, two writes and a task. It is less than the pause of the
// heartbeats in a group that may rest.
const noticeSteps = 5 * stepsPerTick

// checkWaiter checks that a follower with a waiting client applies a command of the leader at once.
func (r *machineRun) checkWaiter(g *machineGroup) {
	if r.failure == nil && r.plan.has(eventFull) {
		r.serveWhenThereIsRoom(g.member(g.newest().Lead), "apply a command after a full disk has space again")
	}
	v := g.newest()
	for _, m := range g.members {
		if r.failure != nil || m.host.id == v.Lead || !g.has(m) {
			continue
		}
		r.wait(m, noTimeout)
		r.waitUntil(r.atRest, "serve the read of a client that waits on a follower")
		leader := g.member(g.newest().Lead)
		before := g.truth.last()
		if r.failure != nil {
			return
		}
		term := leader.sim.View().Leads
		r.serve(leader)
		r.waitUntil(func() bool { return g.truth.last() > before }, "apply a command for which a client waits on a follower")
		began := r.now
		r.waitUntil(func() bool { return m.sim.Applied() > before }, "replicate a command to a follower on which a client waits")
		if r.now > began+noticeSteps && leader.sim.View().Leads == term {
			r.fail(Recovers, "%v has applied a command too late, %d simulation steps after its leader; "+
				"a follower on which a client waits must apply it within %d", m, r.now-began, noticeSteps)
		}
		m.waitsUntil = r.now
		r.waitUntil(r.atRest, "catch up after a client has waited on a follower")
		return
	}
}
