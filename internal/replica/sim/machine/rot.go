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
	eventRot   = "rot"   // member M reports that its state is damaged
	eventSpoil = "spoil" // host M is killed, the snapshot files of its member are damaged, and it starts again after N steps
)

var rotKinds = []string{eventRot, eventSpoil, eventFail, eventDiverge, eventFlaw}

// One of rotEvery seeds has a run with these faults. The number is odd, because raftsim tests a state on disk with the even seeds.
const rotEvery = 7

// A damaged member reaches the limit of its log after at most so many commands, however small they are.
const mostTakenCommands = 12

// newRotPlan adds damage to the plan of a seed. It leaves out the events that could take the last good state away.
func newRotPlan(seed uint64) *machinePlan {
	p := newPlan(seed)
	p.mostTaken = 1 + int64(p.noise(62)%(mostTakenCommands*wire.TagSize))
	rng := rand.New(rand.NewPCG(seed, 61))
	p.snapshotBytes = 1 + p.snapshotBytes>>rng.IntN(5) // a log that was never cut can replace any state
	p.events = slices.DeleteFunc(p.events, func(e machineEvent) bool {
		return slices.Contains([]string{eventWipe, eventDamage, eventImage, eventRevert, eventRemove, eventReplace, eventObserver}, e.what)
	})
	losses := []string{eventRot, eventRot, eventSpoil}
	if !p.unnamed && rng.IntN(2) == 0 {
		losses = append(losses, eventWipe, eventWipe)
	}
	for range min(len(p.events), 2+rng.IntN(5)) {
		p.addRot(rng, p.events[rng.IntN(len(p.events))].at, losses)
	}
	slices.SortStableFunc(p.events, func(a, b machineEvent) int { return a.at - b.at })
	return p
}

// addRot lets the states of several members break at once, or their disks, or both. Further faults follow during the repair.
func (p *machinePlan) addRot(rng *rand.Rand, at int, losses []string) {
	group := p.slots()[rng.Uint64N(p.groups)]
	add := func(after int, kind string, host, other uint64, length int) {
		e := machineEvent{at: at + after, what: kind, group: group, member: host, other: other, length: length}
		if slices.Contains(ofHost, kind) {
			e.group = 0
		}
		p.events = append(p.events, e)
	}
	hosts := p.foundersOf(group)
	rng.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	struck := 1 + rng.IntN(len(hosts))
	rots, failing, steps := rng.IntN(4) > 0, drawFailingCalls(rng), 1+rng.IntN(1000)
	for _, host := range hosts[:struck] {
		if !rots || rng.IntN(4) > 0 {
			add(0, eventFail, host, failing, steps)
		}
		for range rng.IntN(4) { // each calls Sync, and may cut the log
			add(rng.IntN(2*steps), eventSnapshot, host, 0, 0)
		}
		if rots {
			add(0, rotKinds[rng.IntN(3)/2], host, 0, 1+rng.IntN(50))
		}
		if rng.IntN(2) == 0 {
			crash := []string{eventPower, eventKill}[rng.IntN(3)/2]
			add(rng.IntN([]int{80, 2 * steps}[rng.IntN(2)]), crash, host, rng.Uint64N(25), 1+rng.IntN(50))
		}
	}
	if rots && rng.IntN(3) > 0 {
		loss := losses[rng.IntN(len(losses))]
		for _, host := range hosts[min(struck, len(hosts)-1):] {
			add(steps-rng.IntN(1+steps/2), loss, host, 0, 1+rng.IntN(50))
		}
	}
}

// isDonor reports whether the damaged members of the group can get a good state from m, sooner or later.
func (m *machineMember) isDonor() bool {
	g, s := m.group, &m.state
	// The commands after a snapshot give the present state, unless a backup was restored among them.
	canReplay := s.hasGoodSnapshot && !m.host.run.plan.has(eventRestore)
	isGood := !s.rotten && !s.disk.Dropped || canReplay
	return isGood && m.founder && m.lost == nil && m.applied >= max(1, g.cutAt)
}

func (m *machineMember) hasOtherDonor() bool {
	return slices.ContainsFunc(m.group.members, func(other *machineMember) bool { return other != m && other.isDonor() })
}

// isLastDonor reports whether a damaged member could never be repaired without m.
func (m *machineMember) isLastDonor() bool {
	return slices.ContainsFunc(m.group.members, func(other *machineMember) bool { return other.state.rotten }) && !m.hasOtherDonor()
}

// rot damages a member, if another one is left whose state is good, and which the logs of the damaged ones reach back to.
// A member that can resume needs none.
func (r *machineRun) rot(m *machineMember, e machineEvent) {
	g := m.group
	if !m.begun || m.sim.Applied() == 0 || m.sim.View().Ended {
		return
	}
	g.cutAt = max(g.cutAt, m.sim.NewestSnapshot(), m.sim.FirstIndex()-1)
	if !m.hasOtherDonor() && !r.canResume() {
		return
	}
	m.state.rotten = true
	m.state.hasGoodSnapshot = m.state.hasGoodSnapshot && m.sim.Damaged() && e.what == eventRot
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
	if r.failure != nil {
		return
	}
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
		m.state.rotten, m.host.active = true, true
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
