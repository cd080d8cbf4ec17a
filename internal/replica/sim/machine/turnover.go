package machine

// This file has the plans in which a member is away while the others are replaced, one after another. When it
// returns, it may know no member of its group, and must catch up all the same.

// Host M is shut down for good, if a majority knows that its member was removed. Until then, it may still answer for the new ones.
const eventRetire = "retire"

// One of turnoverEvery seeds has such a run. The number is odd, as rotEvery is.
const turnoverEvery = 17

func newTurnoverPlan(seed uint64) *machinePlan {
	const changeSteps = 100
	g := newGrower(seed, 72)
	rng := g.rng
	g.founders, g.rests = pick[uint64](rng, 3, 3, 4), rng.IntN(4) == 0
	g.at, g.pace, g.favourite = changeSteps, 10, ""
	add := func(what string, member, other uint64, length int) {
		e := machineEvent{at: g.at, what: what, member: member, other: other, length: length}
		if rng.IntN(8) == 0 {
			g.events = append(g.events, g.pairFor(e)...)
		}
		g.events = append(g.events, e)
	}

	away, next := g.founders, g.founders+1
	if g.founders == 3 && rng.IntN(3) == 0 { // a new member, which may not know much yet
		add(pick(rng, eventReplace, eventObserver), 1, next, int(away))
		away, next = next, next+1
		g.at += rng.IntN(changeSteps)
	}
	absence := pick(rng, noTimeout, noTimeout, rng.IntN(6*changeSteps))
	if how := pick(rng, eventKill, eventStall, eventCut); how != eventCut {
		add(how, away, 0, absence)
	} else {
		for other := uint64(1); other <= mostMachineHosts; other++ {
			add(eventCut, away, other, absence)
		}
	}

	for former := uint64(1); former < g.founders; former, next = former+1, next+1 {
		g.at += changeSteps
		for range rng.IntN(10) {
			g.command(former)
		}
		if rng.IntN(3) > 0 {
			add(eventReplace, former, next, int(former))
			continue
		}
		add(eventAdd, former, next, 0)
		g.at += changeSteps
		add(eventRemove, former, former, 0)
	}
	g.at += 2 * changeSteps
	for former := uint64(1); former < g.founders; former++ {
		add(eventRetire, former, 0, 0)
	}
	g.command(next - 1)
	return g.machinePlan
}

func (r *machineRun) retire(m *machineMember) {
	voters, aware := m.group.newest().Voters, 0
	for _, id := range voters {
		if voter := m.group.member(id); voter.sim != nil && voter.sim.View().Removed[m.host.id] != "" {
			aware++
		}
	}
	if m.host.single && 2*aware > len(voters) {
		r.crash(m.host, false, 0)
		m.gone = true
	}
}
