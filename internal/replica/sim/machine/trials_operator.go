package machine

import (
	"errors"
	"slices"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/replica"
)

// This file has an operator who believes what the members say.

// hasUntriedLink reports whether the large packets of a host are dropped, and its member has had no command since.
// It has then sent none as a follower, so only a survey can find the fault.
func (r *trialsRun) hasUntriedLink(g *machineGroup) bool {
	return slices.ContainsFunc(g.members, func(m *machineMember) bool {
		f, c := m.host.suffers(faultLargeOut), r.callers[m]
		return f != nil && (c == nil || c.client == nil && c.sent < f.since)
	})
}

// votersFrom returns the voters that run, beginning with the chosen member.
func (g *machineGroup) votersFrom(host uint64) []*machineMember {
	voters := g.newest().Voters
	first := max(0, slices.Index(g.members, g.chosen(host)))
	return slices.DeleteFunc(slices.Concat(g.members[first:], g.members[:first]), func(m *machineMember) bool {
		return m.sim == nil || !slices.Contains(voters, m.host.id)
	})
}

func (g *machineGroup) votersWithout(m *machineMember) []uint64 {
	return slices.DeleteFunc(slices.Clone(g.newest().Voters), func(id uint64) bool { return id == m.host.id })
}

// turnOff stops the host of a member. how is the argument of faultDown.
func (r *trialsRun) turnOff(m *machineMember, how uint64) {
	f := &lastingFault{kind: faultDown, group: m.group, host: m.host, size: int(how), since: r.now, until: r.now + noTimeout/2}
	r.inflict(f)
	r.changed = r.now
}

// survey makes a survey as ok-to-stop does.
func (r *trialsRun) survey(m *machineMember) *simhost.Survey {
	s := m.sim.Survey(uint64(r.now))
	s.AwaitDisks()
	m.host.active = true
	for waits := true; waits; {
		waits = !r.work(simhost.SurveyTicks*stepsPerTick, s.Complete) && r.failure == nil && s.AwaitsDisks()
	}
	return s
}

// tryStop asks the voters in turn whether they may stop, and stops each one that says so. The next one is asked at once,
// before it can have missed the former.
func (r *trialsRun) tryStop(g *machineGroup, e machineEvent) {
	var stopped []uint64
	for _, m := range g.votersFrom(e.member) {
		survey := r.survey(m)
		if r.failure != nil {
			return
		}
		if why := survey.End().MustStay; why == "" {
			r.turnOff(m, e.other)
			stopped = append(stopped, m.host.id)
		} else if stopped == nil && survey.Complete() && m.condition() == sound && g.spare(g.newest().Voters, sound) > 0 {
			r.failIn(g, TrueStatus, "%v reports that it must not be stopped (%s), although the others are a healthy majority", m, why)
		}
	}
	if stopped != nil {
		r.goesOn(g, "members %v reported that they can be stopped safely", stopped)
	}
}

// trySpare stops as many voters as a member says may fail, and those first that work best.
func (r *trialsRun) trySpare(g *machineGroup, e machineEvent) {
	m := g.chosen(e.member)
	if m == nil {
		return
	}
	spare := m.sim.Status().Spare
	if r.hasUntriedLink(g) {
		if m.condition() != sound {
			return // a member cannot test its own link, and an unfit one tests none
		}
		spare = r.survey(m).End().Spare
	}
	voters := g.votersFrom(e.other % 3)
	slices.SortStableFunc(voters, func(a, b *machineMember) int { return int(b.condition() - a.condition()) })
	for _, voter := range voters[:min(max(spare, 0), len(voters))] {
		r.turnOff(voter, e.other)
	}
	if spare > 0 {
		r.goesOn(g, "%v reported that the cluster can lose %d voters", m, spare)
	}
}

// request makes a request on a sound member other than `not`, and waits for the answer. It returns nil if it cannot be made.
func (r *trialsRun) request(g *machineGroup, not *machineMember, e machineEvent) *machineClient {
	members := slices.DeleteFunc(g.soundMembers(), func(m *machineMember) bool { return m == not })
	if len(members) == 0 || !g.hasSoundMajority() {
		return nil
	}
	c := r.askFor(members[r.plan.noise(uint64(r.now), 403)%uint64(len(members))], e)
	if c != nil && !r.work(3*r.patience(), func() bool { return c.over }) {
		r.failIn(g, simrule.Progress, "%v does not respond to %s, although it belongs to a healthy majority", c.member, c.describe())
	}
	if r.failure != nil {
		return nil
	}
	return c
}

// tryRemove takes a voter away. If that is accepted, commands must go on. If not, the reason must be true.
func (r *trialsRun) tryRemove(g *machineGroup, e machineEvent) {
	m := g.chosen(e.member)
	if m == nil || len(g.newest().Voters) < 3 {
		return
	}
	what := []string{eventRemove, eventDemote}[e.other%2]
	left := g.votersWithout(m)
	soundLeft := slices.DeleteFunc(g.soundMembers(), func(m *machineMember) bool { return !slices.Contains(left, m.host.id) })
	safe := 2*len(soundLeft) > len(left)
	m.leaves = true
	c := r.request(g, m, machineEvent{what: what, other: m.host.id})
	switch {
	case c == nil:
	case c.err == nil:
		m.aside = true
		r.goesOn(g, "the request to %s %v was accepted", what, m)
	case errors.Is(c.err, replica.ErrNoEffect) && (safe || !errors.Is(c.err, engine.RefusedMajority) && !errors.Is(c.err, engine.RefusedDeparting)):
		r.failIn(g, TrueStatus, "the request to %s %v is refused with a reason that does not apply: %v", what, m, c.err)
	}
}

// tryAdd checks that a new member gets the state and its role, although the faults go on.
func (r *trialsRun) tryAdd(g *machineGroup, e machineEvent) {
	id := uint64(len(r.hosts)) + 1
	if id > mostMachineHosts || !g.hasSoundMajority() || len(g.soundMembers()) == 0 {
		return
	}
	m := r.join(g, id, false)
	m.aside = true
	m.hangsUntil = 0
	what := []string{eventAdd, eventObserver}[e.other%2]
	c := r.request(g, m, machineEvent{what: what, other: id})
	switch {
	case c == nil:
	case errors.Is(c.err, replica.ErrNoEffect):
		r.failIn(g, TrueStatus, "the request to add %v is refused, although a majority is healthy: %v", m, c.err)
	case c.err == nil:
		hasJoined := func() bool { return m.sim != nil && m.sim.Applied() > c.knownIndex && !m.sim.View().Adds }
		if inTime := r.work(snapshotSteps+3*r.patience(), hasJoined); !inTime {
			r.failIn(g, simrule.Progress, "the newly added %v does not catch up and get its role in time", m)
		}
	}
}

// tryRestore checks that commands go on after a restore, also if a member cannot store it.
func (r *trialsRun) tryRestore(g *machineGroup, e machineEvent) {
	r.restoring = true
	c := r.request(g, nil, machineEvent{what: eventRestore, other: firstProgramCommand + e.other, length: noTimeout})
	r.restoring = false
	if c != nil {
		r.goesOn(g, "a restore has returned (error: %v)", c.err)
	}
}

// hindrances are the faults with which a member may come back in a roll. Each ends after hinderedSteps, unless the member is ready by then.
var hindrances = []string{faultHidden, faultHidden, faultMachine, faultLargeIn, faultStuck}

const hinderedSteps = 40 * stepsPerTick

// tryRoll restarts the voters of a healthy group, each as soon as the former one is ready.
func (r *trialsRun) tryRoll(g *machineGroup, e machineEvent) {
	r.endFaults()
	if len(g.newest().Voters) < 3 {
		return
	}
	for _, m := range g.votersFrom(e.member) {
		noise := r.plan.noise(e.other, m.host.id, 404)
		hindrance := r.newFault(machineEvent{
			what:   hindrances[noise%uint64(len(hindrances))],
			group:  g.slot,
			member: m.host.id,
			length: noTimeout,
		})
		r.turnOff(m, noise/10)
		r.goesOn(g, "%v was stopped for a rolling restart while the others reported that they were ready", m)
		for _, same := range m.host.members {
			same.aside = true
		}
		r.lasting, m.host.startAt = nil, 0
		if hindrance != nil && noise/100%3 > 0 {
			r.inflict(hindrance)
		}
		known := g.truth.highest
		ready := func() bool {
			return !slices.ContainsFunc(m.host.members, func(m *machineMember) bool {
				return m.group.has(m) && (m.sim == nil || m.sim.Status().Unready != "")
			})
		}
		if !r.work(hinderedSteps, ready) {
			r.lasting = nil
			if !r.work(2*progressSteps, ready) {
				r.failIn(g, simrule.NoFalseAlarm, "%v does not become ready after a restart", m)
				return
			}
		}
		if m.sim.Applied() < known {
			r.failIn(g, TrueStatus, "%v reports that it is ready, although it has not applied index %d, which was acknowledged before it started",
				m, known)
		}
	}
	r.lasting = nil
	r.settle()
}
