package machine

import (
	"math/rand/v2"
)

// These events are the calls of programs beyond Do and Read. M, X and N are as for the other events.
const (
	eventObserver = "observer" // M is asked to add the new member X as a non-voter, in place of member N unless that is 0
	eventDemote   = "demote"   // M is asked to take the vote from member X
	eventPromote  = "promote"  // M is asked to give member X a vote
	eventLeading  = "leading"  // a program calls Leading on the member that M takes for the leader
	eventDecide   = "decide"   // as eventDo, with the latest context of Leading, and on its member
	eventWait     = "wait"     // a client of M waits for a change of the state, for at most N steps
	eventSubmit   = "submit"   // a client submits a few commands from number X on to M, and gives up after N steps
	eventRestore  = "restore"  // M is asked to restore the state after a few commands from number X on; then as eventDo
	eventSnapshot = "snapshot" // M is asked to take a snapshot
	eventVerify   = "verify"   // M is asked to compare the states
)

var programKinds = []string{
	eventObserver, eventDemote, eventPromote, eventLeading, eventDecide, eventWait, eventSubmit, eventRestore, eventSnapshot, eventVerify,
}

// programs are the kinds of events that a plan gets together.
var programs = [][]string{
	{eventDemote, eventPromote},
	{eventLeading, eventDecide, eventDecide, eventLead},
	{eventWait},
	{eventSubmit},
	{eventRestore},
	{eventRestore, eventLeading, eventDecide, eventDecide},
	{eventSnapshot},
	{eventVerify},
}

// The commands of these events have numbers from firstProgramCommand on.
const firstProgramCommand = 10 * lastCommand

// addPrograms puts calls of programs between the events of a plan. It has random numbers of its own, so a
// new kind of call leaves the faults of each seed as they are.
func (p *machinePlan) addPrograms() {
	rng := rand.New(rand.NewPCG(p.seed, 2))
	var kinds []string
	for _, program := range programs {
		if rng.IntN(7) == 0 || p.earlier && rng.IntN(3) == 0 {
			kinds = append(kinds, program...)
		}
	}
	if rng.IntN(7) == 0 {
		p.verifyTicks = 10 + rng.Uint64N(60)
		if p.rests {
			p.verifyTicks += 200 // so that all groups rest at times
		}
	}
	observers := rng.IntN(3) == 0
	placed := map[uint64][]uint64{}
	for _, slot := range p.slots() {
		placed[slot] = p.foundersOf(slot)
	}
	var events []machineEvent
	for _, e := range p.events {
		if len(events) > 0 {
			e.at = max(e.at, events[len(events)-1].at)
		}
		switch e.what {
		case eventRenew:
			placed[e.group] = p.foundersOf(e.other)
		case eventAdd, eventReplace:
			placed[e.group] = append(placed[e.group], e.other)
			if observers && rng.IntN(2) == 0 {
				if e.what == eventAdd {
					e.length = 0
				}
				e.what = eventObserver
			}
		}
		if len(kinds) > 0 && rng.IntN(3) == 0 {
			slot := p.slots()[rng.Uint64N(p.groups)]
			call := newProgramEvent(rng, kinds[rng.IntN(len(kinds))], placed[slot], uint64(len(events)))
			call.at, call.group = e.at, slot
			events = append(events, call)
			if call.what == eventSubmit {
				events = submitMore(rng, events, placed[slot])
			}
			e.at = events[len(events)-1].at
		}
		events = append(events, e)
	}
	p.events = events
}

// newProgramEvent draws the arguments of the nth event of a plan.
func newProgramEvent(rng *rand.Rand, kind string, placed []uint64, n uint64) machineEvent {
	e := machineEvent{what: kind, member: placed[rng.IntN(len(placed))], other: placed[rng.IntN(len(placed))], length: 1 + rng.IntN(300)}
	if kind == eventDecide || kind == eventSubmit || kind == eventRestore {
		e.other = firstProgramCommand + n*mostInBurst
		e.length = 1 + rng.IntN(60)
		if rng.IntN(4) > 0 {
			e.length = noTimeout
		}
	}
	return e
}

// submitMore lets the client of the last event go on, while connections break and leaders change.
func submitMore(rng *rand.Rand, events []machineEvent, placed []uint64) []machineEvent {
	for range rng.IntN(3) {
		last := events[len(events)-1]
		fault := machineEvent{
			at:     last.at + rng.IntN(3),
			what:   eventBreak,
			member: last.member,
			other:  placed[rng.IntN(len(placed))],
			length: 1,
		}
		if rng.IntN(2) == 0 {
			fault.what, fault.group = eventLead, last.group
		}
		more := newProgramEvent(rng, eventSubmit, placed, uint64(len(events)))
		more.at = fault.at + rng.IntN(15)
		more.group = last.group
		more.member = last.member
		events = append(events, fault, more)
	}
	return events
}

// newLonePlan returns a plan in which a lone founder gets further members, and then loses its disk.
func newLonePlan(p *machinePlan, rng *rand.Rand) *machinePlan {
	p.groups, p.founders = 1, 1
	w := &planWriter{machinePlan: p, rng: rng, hosts: 1, placed: map[uint64][]uint64{0: {1}}, at: 100, pace: 5 + rng.IntN(20)}
	w.faults = []string{eventAdd}
	n := uint64(0)
	for ; w.hosts < 3 || n < 30; n++ {
		w.write(n)
	}
	w.at += rng.IntN(300)
	w.events = append(w.events, machineEvent{at: w.at, what: eventWipe, member: 1, length: 1 + rng.IntN(200)})
	w.faults = []string{eventKill, eventCut, eventBreak}[:rng.IntN(4)]
	for range 20 {
		n++
		w.write(n)
	}
	return p
}
