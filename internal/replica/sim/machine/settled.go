package machine

import "slices"

// checkSettled ends a run. It changes the members, and cuts the power of all hosts when that call returns. The leader
// and the hosts without a vote stay down. The others must know of the change, and elect a leader if they are a majority.
func (r *machineRun) checkSettled(g *machineGroup) {
	e := r.drawChange(g)
	isNew := e.what == eventAdd || e.what == eventReplace
	if isNew {
		r.repeatLostMove(g)
	}
	for _, h := range r.hosts {
		if h.id != e.member && h.id != g.newest().Lead {
			h.leastWrite = 2 * stepsPerTick // so it hears of a commit well before it has stored that
		}
	}
	if isNew {
		r.addHost(e.other)
	}
	index, returned := r.changeAndSettle(g.member(e.member), e)
	if !returned || r.failure != nil {
		return
	}
	v := g.newest()
	left := slices.DeleteFunc(slices.Clone(v.Voters), func(id uint64) bool { return id == v.Lead })
	r.recovering = false
	for _, h := range r.hosts {
		r.crash(h, true, noTimeout)
	}
	for _, id := range left {
		r.host(id).startAt = r.now
	}
	isDown := func(id uint64) bool { return g.member(id).sim == nil }
	r.waitUntil(func() bool { return !slices.ContainsFunc(left, isDown) }, "restart after a membership change")
	if r.failure != nil {
		return
	}
	unaware := slices.DeleteFunc(slices.Clone(left), func(id uint64) bool { return g.member(id).sim.CommitAtStart() >= index })
	if 2*len(unaware) >= len(v.Voters) {
		r.fail(Recovers, "the request to %s member %d has returned on member %d before its commit was durable on a majority: "+
			"members %v of the voters %v have not stored it", e.what, e.other, e.member, unaware, v.Voters)
	}
	if 2*len(left) > len(v.Voters) {
		r.waitUntil(func() bool { return g.newest().Lead != 0 }, "replace a leader that is lost just after a membership change")
	}
}

// repeatLostMove follows the advice of a member that runs at another address than the log names. A new member could not reach it.
func (r *machineRun) repeatLostMove(g *machineGroup) {
	for _, h := range r.hosts {
		v := g.newest()
		if logged := v.Members[h.id]; logged != "" && portOf(logged) < h.port {
			r.changeAndSettle(g.member(h.id), machineEvent{what: eventMove, member: h.id, other: h.id})
		}
	}
}

// drawChange draws a change of the members, and the member that asks for it.
func (r *machineRun) drawChange(g *machineGroup) machineEvent {
	v := g.newest()
	draw := func(ids []uint64, salt uint64) uint64 { return ids[r.plan.noise(510, salt)%uint64(len(ids))] }
	caller, other := draw(v.Voters, 1), draw(v.Voters, 2)
	changes := []machineEvent{
		{what: eventRemove, other: caller}, {what: eventRemove, other: other},
		{what: eventDemote, other: other}, {what: eventMove, other: other},
	}
	if len(v.NonVoters) > 0 {
		changes = append(changes, machineEvent{what: eventPromote, other: draw(v.NonVoters, 3)})
	}
	if id := uint64(len(r.hosts)) + 1; id <= mostMachineHosts && !r.plan.beside {
		changes = append(changes, machineEvent{what: eventAdd, other: id}, machineEvent{what: eventReplace, other: id, length: int(other)})
	}
	e := changes[r.plan.noise(510)%uint64(len(changes))]
	e.member = caller
	return e
}

// changeAndSettle performs a whole call that changes the members. It returns an index that a majority must know to be committed.
func (r *machineRun) changeAndSettle(m *machineMember, e machineEvent) (index uint64, returned bool) {
	t, sim := &m.group.truth, m.sim
	r.ask(m, e)
	c := t.clients[len(t.clients)-1]
	change := c.call.Complete()
	var last uint64 // an addition has several entries, and the last one has at least this index
	r.waitUntil(func() bool {
		if v := sim.View(); v.Adds || len(v.Outgoing) > 0 {
			last = v.Index + 1
		}
		if !c.over && m.sim != nil {
			return false
		}
		m.host.active = true
		over, err := change.Advance()
		returned = over && err == nil
		return over
	}, "complete a membership change, and store its commit on a majority")
	if !returned || c.err != nil {
		return 0, false
	}
	if m.group.newest().Members[e.member] == "" {
		return t.place(c), true
	}
	return max(t.place(c), last), true
}
