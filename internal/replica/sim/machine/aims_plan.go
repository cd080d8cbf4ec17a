package machine

import (
	"math/rand/v2"
	"slices"
)

// aimer draws aimed faults for a plan. It has random numbers of its own, so the other events of a seed stay as they are.
type aimer struct {
	*machinePlan
	rng *rand.Rand
	// kinds are a few of the kinds of faults, so that a run has many of each, and none hides the others in all runs.
	kinds []string
	// favourite, unless it is empty, is the kind of half of the first faults.
	favourite string
	// longest limits the length of a fault that does not last.
	longest int
}

const (
	// A message takes up to 3 steps, so the second fault comes within a few.
	mostFollowSteps = 10
	// Only every aimsEvery-th plan gets aims, because they make the work that they strike fail more often.
	aimsEvery = 2
)

// aimedKinds are the faults that any run with timed events can aim. Those with a weight of two occur twice.
var aimedKinds = []string{eventKill, eventKill, eventPower, eventStall, eventSlow, eventLag, eventCut, eventCut, eventBreak}

func (p *machinePlan) newAimer(stream uint64, kinds []string) *aimer {
	a := &aimer{machinePlan: p, rng: rand.New(rand.NewPCG(p.seed, stream)), longest: 300}
	a.drawKinds(kinds)
	return a
}

func (a *aimer) drawKinds(from []string) {
	a.kinds = nil
	for range 1 + a.rng.IntN(3) {
		a.kinds = append(a.kinds, pick(a.rng, from...))
	}
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

// withAims aims faults at the moments that the events of a plan bring about.
func withAims(p *machinePlan) *machinePlan {
	a := p.newAimer(90, p.aimableKinds())
	if a.rng.IntN(aimsEvery) > 0 || p.has(eventImage) { // an image needs an auditor that answers in time
		return p
	}
	p.supervised = !p.peers
	var events []machineEvent
	if a.rng.IntN(3) == 0 {
		events = a.pair(duringBootstrap, 0, pick(a.rng, p.slots()...))
	}
	for _, e := range p.events {
		if a.rng.IntN(2) == 0 {
			events = append(events, a.pairFor(e)...)
		}
		events = append(events, e)
	}
	p.events = events
	return p
}

// aimableKinds returns the faults that the rules of this run allow.
func (p *machinePlan) aimableKinds() []string {
	kinds := aimedKinds
	if !p.peers {
		kinds = slices.Concat(kinds, []string{eventFull, eventHang, eventLead})
	}
	switch {
	case p.mostTaken > 0: // these leave a good state, which a lost disk might not
		return slices.Concat(kinds, []string{eventRot, eventSpoil})
	case p.unnamed:
		return kinds
	}
	return slices.Concat(kinds, []string{eventWipe})
}

// pairFor aims a pair of faults at a moment that an event may bring about. It returns nil if there is none.
func (a *aimer) pairFor(e machineEvent) []machineEvent {
	addition := []moment{duringAdmission, duringPromotion}
	var during moment
	var of uint64
	switch {
	case a.peers && e.what == eventAdd:
		during = pick(a.rng, addition...)
	case a.peers && e.what == eventWipe: // the leader replaces the member
		during, of = pick(a.rng, addition...), e.member
	case e.what == eventAdd || e.what == eventObserver || e.what == eventReplace:
		during, of = pick(a.rng, addition...), e.other
	case e.what == eventPromote:
		during, of = duringPromotion, e.other
	case e.what == eventRot || e.what == eventSpoil:
		during, of = duringRepair, e.member
	case e.what == eventRestore:
		during = duringRestore
	case e.what == eventVerify:
		during = duringComparison
	case e.what == eventLead || a.trials && slices.Contains(lastingKinds, e.what):
		during = duringHandover
	default:
		return nil
	}
	pair := a.pair(during, e.at, e.group)
	pair[0].aim.of = of
	return pair
}

// pair draws a fault that strikes during a moment, and a second one that follows it. Both are armed at the step `at`.
func (a *aimer) pair(during moment, at int, slot uint64) []machineEvent {
	return []machineEvent{a.fault(during, at, slot), a.fault(afterStrike, at, slot)}
}

// fault draws the kind, the arguments and the aim of a fault. The first of a pair mostly hits the subject, and the second
// one the leader. Each is often at the very beginning of its moment, where the last step is done and the next one is not.
func (a *aimer) fault(during moment, at int, slot uint64) machineEvent {
	rng := a.rng
	e := machineEvent{at: at, what: pick(rng, a.kinds...), group: slot, member: rng.Uint64N(mostMachineHosts), other: rng.Uint64N(12)}
	if during == afterStrike {
		e.aim = aim{depth: rng.IntN(mostFollowSteps), member: pick(rng, atLeader, atLeader, atLeader, atSubject, atBystander)}
		e.length = 1 + rng.IntN(pick(rng, 20, 100, a.longest))
	} else {
		e.aim = aim{depth: rng.IntN(pick(rng, 1, 3, 10, 30)), member: pick(rng, atSubject, atSubject, atSubject, atLeader, atBystander)}
		e.length = 1 + rng.IntN(pick(rng, 5, 20, a.longest))
		if a.favourite != "" && rng.IntN(2) == 0 {
			e.what = a.favourite
		}
	}
	e.aim.moment, e.aim.other = during, atNone
	switch {
	case slices.Contains(lastingKinds, e.what):
		e.other = a.newLastingEvent(rng, e.what, slot).other
		e.length = pick(rng, noTimeout, 50+rng.IntN(500))
	case e.what == eventCut || e.what == eventBreak || e.what == eventLead:
		others := []target{atSubject, atLeader, atBystander, atAll, atAll}
		e.aim.other = pick(rng, slices.DeleteFunc(others, func(t target) bool { return t == e.aim.member })...)
	}
	return e
}
