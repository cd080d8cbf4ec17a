package machine

import "slices"

// tryIdle begins a fault while no client writes, so that no member notices it. Then an operator stops or removes voters.
func (r *trialsRun) tryIdle(g *machineGroup, e machineEvent) {
	r.endFaults()
	defer r.endFaults()
	// The choices use different digits of the argument.
	kind := []string{faultStuck, faultStuck, faultLargeOut}[e.other/10%3]
	removes := e.other/2%2 == 1
	f := r.newFault(machineEvent{what: kind, group: e.group, member: e.member, length: noTimeout})
	if f == nil || r.failure != nil {
		return
	}
	leads := func(m *machineMember) bool { return m.sim != nil && m.sim.View().Leads.Term != 0 }
	if kind == faultLargeOut && slices.ContainsFunc(f.host.members, leads) {
		return // no member tests the large packets of a leader that stays
	}
	r.inflict(f)
	r.changed = r.now
	r.idle = true
	defer func() { r.idle = false }()
	e.member = f.host.id%r.plan.founders + 1
	if removes {
		r.tryRemove(g, e)
	} else {
		r.tryStop(g, e)
	}
}
