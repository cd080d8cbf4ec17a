package machine

// This file has the plans in which a cluster begins with one member, and gets several new ones at about the same time.

const (
	// One in growthEvery seeds has a run in which the cluster grows to five or seven members.
	growthEvery = 9
	// Each seed has briefRuns with two additions. They end without healing, so only the rules of safety apply. That makes
	// them cheap enough to try many pairs of faults, of which few meet the right message.
	briefRuns = 2
	briefSign = ", without healing"
)

// grower writes such a plan.
type grower struct {
	*aimer
	at, pace int
}

func newGrower(seed, stream uint64) *grower {
	p := &machinePlan{seed: seed, groups: 1, founders: 1, supervised: true}
	g := &grower{aimer: p.newAimer(stream, p.aimableKinds())}
	g.favourite = eventWipe // which makes a new member forget most
	g.at, g.pace = 15+g.rng.IntN(20), pick(g.rng, 2, 5, 30)
	p.snapshotBytes = 200 + g.rng.Int64N(3000)
	return g
}

func newGrowthPlan(seed uint64) *machinePlan {
	g := newGrower(seed, 91)
	size := pick[uint64](g.rng, 5, 7)
	hosts := size
	replacer := uint64(0)
	if size < mostMachineHosts && g.rng.IntN(2) == 0 {
		hosts++
		replacer = 2 + g.rng.Uint64N(size)
	}
	for id := uint64(2); id <= hosts; id++ {
		g.command(1)
		g.add(id, id == replacer, g.rng.IntN(3) == 0)
	}
	g.pace = 50
	for range 8 {
		g.command(1 + g.rng.Uint64N(hosts))
	}
	return g.machinePlan
}

// newBriefPlan returns the nth brief plan of a seed.
func newBriefPlan(seed, n uint64) *machinePlan {
	const hosts, lastSteps = 3, 300
	g := newGrower(seed, 100+n)
	g.brief, g.longest = true, lastSteps/3
	struck := 2 + g.rng.Uint64N(hosts-1)
	for id := uint64(2); id <= hosts; id++ {
		g.command(1)
		g.add(id, g.rng.IntN(2) == 0, id == struck)
	}
	g.at += lastSteps
	g.command(1)
	return g.machinePlan
}

func (g *grower) command(member uint64) {
	g.at += g.rng.IntN(g.pace)
	g.events = append(g.events, machineEvent{at: g.at, what: eventDo, member: member, other: uint64(len(g.events)) + 1, length: noTimeout})
}

// add asks the founder to add a member, which may replace it.
func (g *grower) add(id uint64, replaces, struck bool) {
	e := machineEvent{at: g.at, what: eventAdd, member: 1, other: id}
	if replaces {
		e.what, e.length = eventReplace, 1
	}
	if struck {
		g.events = append(g.events, g.pairFor(e)...)
	}
	g.events = append(g.events, e)
}
