package machine

import (
	"math/rand/v2"
	"slices"
)

// This file has the faults that damage the state of a member, but not its log. The member must mend itself.

const (
	eventRot   = "rot"   // member M reports that its state is damaged
	eventSpoil = "spoil" // host M is killed, the snapshot files of its member are damaged, and it starts again after N steps
)

var rotKinds = []string{eventRot, eventSpoil}

// One of rotEvery seeds has a run with these faults.
const rotEvery = 8

// newRotPlan adds damage to the plan of a seed. It leaves out the events that could take the last good state away.
func newRotPlan(seed uint64) *machinePlan {
	p := newPlan(seed)
	rng := rand.New(rand.NewPCG(seed, 61))
	p.events = slices.DeleteFunc(p.events, func(e machineEvent) bool {
		return slices.Contains([]string{eventWipe, eventDamage, eventImage, eventRevert, eventRemove, eventReplace, eventObserver}, e.what)
	})
	for range min(len(p.events), 2+rng.IntN(5)) {
		at := p.events[rng.IntN(len(p.events))].at
		group := p.slots()[rng.Uint64N(p.groups)]
		for range 1 + rng.IntN(3) { // on several members at once
			host := 1 + rng.Uint64N(p.founders)
			p.events = append(p.events, machineEvent{
				at:     at,
				what:   rotKinds[rng.IntN(3)/2],
				group:  group,
				member: host,
				length: 1 + rng.IntN(50),
			})
			if rng.IntN(2) == 0 { // with a crash during the repair
				crash := []string{eventPower, eventKill}[rng.IntN(3)/2]
				p.events = append(p.events, machineEvent{
					at:     at + rng.IntN(80),
					what:   crash,
					member: host,
					other:  rng.Uint64N(25),
					length: 1 + rng.IntN(50),
				})
			}
		}
	}
	slices.SortStableFunc(p.events, func(a, b machineEvent) int { return a.at - b.at })
	return p
}

// rot damages a member, if another one is left whose state is good, and which the logs of the damaged ones reach back to.
func (r *machineRun) rot(m *machineMember, e machineEvent) {
	g := m.group
	if !m.begun || m.sim.Applied() == 0 || m.sim.View().Ended {
		return
	}
	g.cutAt = max(g.cutAt, m.sim.NewestSnapshot(), m.sim.FirstIndex()-1)
	isGood := func(other *machineMember) bool {
		return other != m && other.founder && !other.rotten && other.applied >= max(1, g.cutAt)
	}
	if !slices.ContainsFunc(g.members, isGood) {
		return
	}
	m.rotten = true
	g.fetched = true
	if e.what == eventRot {
		m.sim.ReportDamage()
		return
	}
	names, err := m.sim.SnapshotFiles()
	if err != nil {
		r.fail(Recovers, "the simulator cannot list the snapshot files of %v: %v", m, err)
	}
	r.crash(m.host, false, e.length)
	const bytesKept = 30
	for _, name := range names {
		m.host.fs.Truncate(name, bytesKept)
	}
}
