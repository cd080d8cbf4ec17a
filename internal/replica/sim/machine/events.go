package machine

import (
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/sim/simhost"
)

func (r *machineRun) performEvent(e machineEvent) {
	if slices.Contains(lastingKinds, e.what) {
		if f := r.newFault(e); f != nil {
			r.inflict(f)
		}
		return
	}
	if e.what == eventFlaky {
		r.flaky[e.member] = flakiness{oneIn: e.other, until: r.now + e.length}
		return
	}
	h, other := r.host(e.member), r.host(e.other)
	if h == nil || h.sim == nil {
		return
	}
	h.active = true
	switch e.what {
	case eventKill:
		r.crash(h, false, e.length)
	case eventPower:
		h.powerIn = int(e.other)
	case eventStall:
		h.stalledUntil = r.now + e.length
	case eventSlow:
		h.slowUntil = r.now + e.length
	case eventLag:
		h.lagUntil = r.now + e.length
	case eventFull:
		h.fs.Capacity = 1
		h.fullUntil = r.now + e.length
	case eventFill:
		if err := h.sim.Fill(e.length); err != nil && !h.off {
			r.fail(Recovers, "the simulator cannot fill the log of host %d: %v", h.id, err)
		}
	case eventWipe:
		r.wipe(h, e.length)
	case eventDamage:
		r.damage(h, e.other, e.length)
	case eventImage:
		r.takeImage(h, e.length)
	case eventRevert:
		r.revert(h, e.other, e.length)
	case eventAlias, faultName:
		r.performAlias(h, e)
	case eventUpgrade:
		r.upgrade(h, e.length)
	case eventCut:
		r.cut[[2]uint64{min(h.id, e.other), max(h.id, e.other)}] = r.now + e.length
		fallthrough
	case eventBreak:
		if other != nil && other != h {
			r.breakConnections(h, other)
			r.seemsGone(h, other) // a false alarm
		}
	default:
		g := r.inSlot(e.group)
		if g == nil {
			return
		}
		if m := g.member(h.id); m != nil && m.sim != nil && m.lost == nil {
			r.performIn(m, e)
		}
	}
}

// performIn performs an event that concerns one group.
func (r *machineRun) performIn(m *machineMember, e machineEvent) {
	switch e.what {
	case eventLead:
		m.sim.Lead(e.other)
	case eventRot, eventSpoil:
		r.rot(m, e)
	case eventFlaw:
		r.reportFlaw(m, e.length)
	case eventDiverge:
		r.diverge(m, e)
	case eventFail:
		r.failCalls(m, e)
	case eventRetire:
		r.retire(m)
	case eventHang:
		m.hangsUntil = r.now + e.length
	case eventJoiners:
		r.startJoiners(m.group, e.other, e.length)
	case eventStranger:
		r.disturb(m, e.other, e.length%2 == 0)
	case eventStop:
		m.startAt = r.now + e.length
		m.stop()
	case eventRenew:
		m.group.over = true
		for _, m := range m.group.members {
			m.startAt = 0
			if m.sim != nil {
				m.stop()
			}
		}
		r.begin(e.group, e.other)
	case eventLeading:
		r.askLeading(m)
	case eventDecide:
		r.askDecided(m.group, e)
	case eventSubmit:
		r.submit(m, e)
	case eventWait:
		r.wait(m, r.now+e.length)
	case eventMove:
		r.ask(m, e)
		r.relocate(m.group, e.other, e.length)
	default:
		r.ask(m, e)
	}
}

func (r *machineRun) ask(m *machineMember, e machineEvent) {
	g := m.group
	c := &machineClient{member: m, what: e.what, knownIndex: g.truth.highest, giveUp: r.now + noTimeout}
	address := r.address(e.other, r.now)
	if other := g.member(e.other); other != nil && other.foreign && e.what != eventDo && e.what != eventRemove {
		address = r.beside.address(e.other, 1)
	}
	switch e.what {
	case eventDo, eventDecide:
		c.what = eventDo
		c.giveUp = r.now + e.length
		var how simhost.CallOptions
		if e.what == eventDecide {
			c.lead, how.Leads = g.truth.lead, g.truth.lead.leads
		}
		if !r.sendCommand(c, e.other, how) {
			return
		}
	case eventRestore, eventSnapshot, eventVerify:
		if !r.askState(c, e) {
			return
		}
	case eventRead:
		c.call = m.sim.Read(time.Duration(r.now) * stepLength)
	case eventStale:
		now := time.Duration(r.now) * stepLength
		age := time.Duration(e.length) * stepLength
		if m.sim.ReadStale(now, age) {
			g.truth.checkRead(m, g.truth.highestAt(r.now-e.length), "a stale read")
		}
		return
	case eventAdd, eventReplace, eventObserver, eventDemote, eventPromote:
		if !r.askRole(c, e, address) {
			return
		}
	case eventForeign:
		if r.beside == nil || g.member(e.other) != nil {
			return
		}
		r.join(g, e.other, false).foreign = true
		c.role = &role{member: e.other}
		c.call = m.sim.Add(e.other, r.beside.address(e.other, 1), 0, false)
	case eventRemove:
		c.call = m.sim.Remove(e.other)
	case eventMove:
		c.call = m.sim.Move(e.other, address)
	}
	g.truth.clients = append(g.truth.clients, c)
}

// sendCommand lets a client send the command with this number, and reports whether that has worked.
func (r *machineRun) sendCommand(c *machineClient, n uint64, how simhost.CallOptions) bool {
	var err error
	c.command = r.commandNumber(r.plan.seed, n)
	if c.call, err = c.member.sim.Do(c.command, how); err != nil {
		r.fail(Deterministic, "the command %s cannot be encoded: %v", show(c.command), err)
	}
	return err == nil
}
