package machine

// This file has short plans in which damage strikes while a member's runner has work half done. Then the member may
// restart, and find no other one to repair it. A replica.Resumer must go on from its own state meanwhile.

// Member M, if it can resume, reports a flaw in its state. Unless it is repaired, it finds none any more after N steps.
const eventFlaw = "flaw"

// One of repairsEvery seeds has such a run. The number is odd, as rotEvery is.
const repairsEvery = 5

// canResume reports whether damaged members need no good state. They cannot replay a restore, and cannot trust their
// files after a failed write.
func (r *machineRun) canResume() bool {
	return r.plan.resumes && r.persistent && !r.plan.has(eventRestore, eventFail, eventSpoil, eventWipe)
}

func (r *machineRun) reportFlaw(m *machineMember, steps int) {
	if r.canResume() && m.sim.Applied() > 0 {
		m.sim.ReportFlaw(true)
		m.state.flawedUntil, m.group.fetched = r.now+steps, true
	}
}

type repairPlanner struct{ *grower }

func newRepairsPlan(seed uint64) *machinePlan {
	g := repairPlanner{newGrower(seed, 74)}
	rng := g.rng
	g.founders, g.snapshotBytes = pick[uint64](rng, 2, 3, 3, 3), 1+rng.Int64N(pick[int64](rng, 100, 1000))
	g.resumes, g.lastSnapshots = rng.IntN(4) > 0, true
	g.kinds, g.favourite = aimedKinds, ""
	g.at, g.pace = 100, 10
	restores, fails := rng.IntN(3) == 0, rng.IntN(4) == 0
	for range 1 + rng.IntN(3) {
		if fails {
			g.put(machineEvent{what: eventFail, member: g.anyHost(), other: drawFailingCalls(rng), length: 1 + rng.IntN(500)})
		}
		g.round(restores)
	}
	return g.machinePlan
}

func (g repairPlanner) anyHost() uint64 { return 1 + g.rng.Uint64N(g.founders) }

func (g repairPlanner) put(e machineEvent) {
	e.at = g.at
	g.events = append(g.events, e)
}

func (g repairPlanner) commands(n int) {
	for range n {
		g.command(g.anyHost())
	}
}

// round brings about a moment, and aims damage and further faults at it.
func (g repairPlanner) round(restores bool) {
	rng := g.rng
	during := pick(rng, duringApply, duringApply, duringInstall, duringInstall, duringSave, duringComparison)
	cause := machineEvent{what: eventSnapshot, member: g.anyHost()}
	g.commands(rng.IntN(5))
	if rng.IntN(4) == 0 {
		g.put(machineEvent{what: eventFlaw, member: g.anyHost(), length: 1 + rng.IntN(300)})
	}
	switch {
	case during == duringComparison:
		cause.what = eventVerify
	case restores && rng.IntN(2) == 0:
		during = pick(rng, during, duringRestore)
		cause.what, cause.other, cause.length = eventRestore, firstProgramCommand+uint64(len(g.events))*mostInBurst, noTimeout
	case during == duringInstall: // the member misses so much that it needs a snapshot
		g.put(machineEvent{what: eventKill, member: cause.member, length: 200})
		g.commands(30)
	case during == duringApply: // the state machine gets ahead of the commit index on the disk
		cause.what, cause.length = pick(rng, eventSlow, eventHang), rng.IntN(200)
	}
	g.put(machineEvent{what: eventRot, aim: aim{moment: during, depth: rng.IntN(pick(rng, 1, 1, 10)), member: pick(rng, atSubject, atSubject, atAll), other: atNone}})
	alone := 0
	if rng.IntN(3) > 0 {
		alone = 100 + rng.IntN(300)
		g.put(machineEvent{what: eventCut, length: alone, aim: aim{moment: afterStrike, member: atSubject, other: atAll}})
	}
	switch rng.IntN(4) {
	case 0, 1: // before or after the mark of the damage is durable
		restart := aim{moment: afterStrike, depth: rng.IntN(4 * stepsPerTick), member: atSubject, other: atNone}
		g.put(machineEvent{what: eventKill, length: 1 + rng.IntN(20), aim: restart})
	case 2:
		g.put(g.fault(afterStrike, g.at, 0))
	}
	g.put(cause)
	g.commands(5 + rng.IntN(10))
	g.at += alone + rng.IntN(200)
	g.put(machineEvent{what: eventRead, member: g.anyHost()})
}
