package machine

import (
	"math/rand/v2"
	"path/filepath"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
)

// This file has the faults that damage the state of a member, but not its log. The member must repair itself.

const (
	eventRot    = "rot"    // member M reports that its state is damaged, and its next X restores lack disk space
	eventSpoil  = "spoil"  // host M is killed, the snapshot files of its member are damaged, and it starts again after N steps
	eventUnsync = "unsync" // the next Sync of member M fails, and drops its data
)

var rotKinds = []string{eventRot, eventSpoil, eventUnsync}

// One of rotEvery seeds has a run with these faults.
const rotEvery = 8

// A damaged member reaches the limit of its log after at most so many commands, however small they are.
const mostTakenCommands = 12

// newRotPlan adds damage to the plan of a seed. It leaves out the events that could take the last good state away.
func newRotPlan(seed uint64) *machinePlan {
	p := newPlan(seed)
	p.mostTaken = 1 + int64(p.noise(62)%(mostTakenCommands*wire.TagSize))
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
				other:  p.noise(64, uint64(at), host) % 3,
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
	for range min(len(p.events), rng.IntN(4)) {
		at := p.events[rng.IntN(len(p.events))].at
		group := p.slots()[rng.Uint64N(p.groups)]
		p.events = append(p.events, machineEvent{at: at, what: eventUnsync, group: group, member: 1 + rng.Uint64N(p.founders)})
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
		return other != m && other.founder && !other.rotten && !other.dropped && other.applied >= max(1, g.cutAt)
	}
	if !slices.ContainsFunc(g.members, isGood) {
		return
	}
	m.rotten = true
	g.fetched = true
	if e.what == eventRot {
		m.sim.ReportDamage()
		m.sim.LackSpace(int(e.other))
		return
	}
	names, err := m.sim.SnapshotFiles()
	if err != nil {
		r.fail(Recovers, "the simulator cannot list the snapshot files of %v: %v", m, err)
	}
	r.crash(m.host, false, e.length)
	for _, killed := range m.host.members {
		killed.group.fetched = true
	}
	const bytesKept = 30
	for _, name := range names {
		m.host.fs.Truncate(name, bytesKept)
	}
}

// checkCorruptMajority damages all voters but the leader, while no member can supply a snapshot. They must store more
// than the limit of their logs. Then a snapshot is available, and must repair even a member whose log is full.
func (r *machineRun) checkCorruptMajority(g *machineGroup) {
	v := g.newest()
	leader := g.member(v.Lead)
	var damaged, flawed []*machineMember
	for _, m := range g.members {
		if m != leader && slices.Contains(v.Voters, m.host.id) {
			damaged = append(damaged, m)
		} else if g.has(m) {
			flawed = append(flawed, m)
		}
	}
	if len(damaged) == 0 {
		return
	}
	setFlawed := func(is bool) {
		for _, m := range flawed {
			m.sim.SetFlawed(is)
			m.host.active = true
		}
	}
	setFlawed(true)
	for _, m := range damaged {
		m.sim.ReportDamage()
		m.rotten, m.host.active = true, true
	}
	g.fetched = true
	for range 1 + r.plan.mostTaken/wire.TagSize {
		r.serveWhenThereIsRoom(leader, "commit a command while most members are corrupt, and none can supply a snapshot")
	}
	if r.failure == nil && r.plan.has(eventRestore) {
		c := r.askFor(leader, machineEvent{what: eventRestore, other: firstProgramCommand - mostInBurst, length: noTimeout})
		r.waitUntil(func() bool { return c.over }, "commit a restore while most members are corrupt")
		if r.failure == nil && c.err != nil {
			r.fail(Recovers, "%s on %v fails while most members are corrupt: %v", c.describe(), leader, c.err)
		}
	}

	m := damaged[r.plan.noise(63)%uint64(len(damaged))]
	r.capLog(m.host)
	if r.failure != nil {
		return
	}
	setFlawed(false)
	r.waitUntil(func() bool { // the log may also be too full for the record of the snapshot
		return !m.sim.Damaged() || m.sim.Status().UnreadyCause == base.CauseRepairNeedsSpace
	}, "repair a corrupt member whose log is full")
	m.host.logIsCapped = false
	r.waitUntil(func() bool { return !m.host.sim.Full() && r.atRest() }, "repair a corrupt majority")
	r.serveWhenThereIsRoom(m, "serve a client of a repaired member")
	r.waitUntil(r.atRest, "catch up after the repair of a corrupt majority")
}

// capLog lets another group fill the log of a host. The log may have so many spare files that it does not get full.
func (r *machineRun) capLog(h *machineHost) {
	const mostFills, fillBytes = 50, 20_000
	h.logIsCapped = true
	for i := 0; i < mostFills && r.failure == nil; i++ {
		r.performEvent(machineEvent{what: eventFill, member: h.id, length: fillBytes})
		r.step()
	}
}

func isNewLogFile(name string) bool {
	return filepath.Base(filepath.Dir(name)) == "log" && filepath.Ext(name) == ".new"
}
