package machine

import (
	"math/rand/v2"
	"slices"
)

// Every peersEvery-th seed has a second run, whose members have replica.Config.Peers.
const peersEvery = 5

// In such a run, M and X are the numbers of servers, and these events have a meaning of their own:
//   - eventWipe: server M loses its disk, unless that costs the majority and X is not 0. It starts again after N steps.
//   - eventAdd: a further server starts, which the running ones do not list. If X is 0, its list lacks its own address.
//   - eventStranger: a stranger asks all members to be added, and claims the address of server X.
//   - eventMove: server M stops, and starts at a new address after N steps.
const (
	peersSign    = ", with Peers"
	nonVoterSign = ", no vote for server "
)

// These events exist only in such a run. Those of names last N steps, and affect all addresses if X is 0.
const (
	eventAstray  = "astray"  // for server M, the address of server X leads to another server
	eventNowhere = "nowhere" // for server M, the address of server X leads to nothing
	eventAbroad  = "abroad"  // for server M, the address of server X leads to the foreign cluster
	eventIntrude = "intrude" // for a host of the foreign cluster, the address of the other one leads to server M
	// eventMislist waits until the cluster has converged. Server M then loses its disk, and also lists a foreign address.
	eventMislist = "mislist"

	eventLate  = "late"  // server M runs with an empty directory for N steps; if X is odd, only until it is being added
	eventShift = "shift" // servers M and X stop, and each starts at the address of the other within N steps
)

var (
	nameKinds   = []string{eventAstray, eventNowhere, eventAbroad, eventIntrude, eventMislist}
	volumeKinds = []string{eventLate, eventShift, eventMove}
)

func newPeersPlan(seed uint64) *machinePlan {
	rng := rand.New(rand.NewPCG(seed, 2))
	p := &machinePlan{
		seed:          seed,
		groups:        1,
		peers:         true,
		founders:      []uint64{3, 3, 3, 3, 1, 2, 5, 5}[rng.IntN(8)],
		snapshotBytes: 200 + rng.Int64N(1000),
	}
	p.rests = rng.IntN(3) == 0
	p.slowReads = p.hasSlowReads()
	p.onRequest = p.bootstrapsOnRequest()
	faults := []string{eventWipe, eventWipe, eventWipe}
	for _, kind := range []string{eventKill, eventPower, eventStall, eventSlow, eventCut, eventCut, eventBreak, eventLag, eventAdd, eventStranger} {
		if rng.IntN(2) == 0 {
			faults = append(faults, kind)
		}
	}
	at := []int{1, 150}[rng.IntN(2)]
	pace := 1 + rng.IntN(40)
	servers := p.founders
	reckless := rng.IntN(3) == 0
	for n := range uint64(20 + rng.IntN(60)) {
		at += rng.IntN(2 * pace)
		if p.rests && rng.IntN(12) == 0 {
			at += rng.IntN(300) // often long enough for the group to rest
		}
		e := machineEvent{
			at:     at,
			what:   eventDo,
			member: 1 + rng.Uint64N(servers),
			other:  1 + rng.Uint64N(servers),
			length: 1 + rng.IntN([]int{10, 100, 300}[rng.IntN(3)]),
		}
		if roll := rng.IntN(10); roll < 4 {
			e.what = faults[rng.IntN(len(faults))]
		} else if roll < 5 {
			e.what = eventRead
		}
		switch e.what {
		case eventDo:
			e.other = n + 1
			e.length = noTimeout
		case eventPower:
			e.other = rng.Uint64N(12)
		case eventWipe:
			if reckless && rng.IntN(4) == 0 {
				p.addDisaster(rng, e, servers)
				continue
			} else if reckless {
				e.other = rng.Uint64N(2)
			}
		case eventAdd:
			if servers == min(p.founders+3, mostMachineHosts) {
				continue
			}
			servers, e.other = servers+1, rng.Uint64N(3)
		}
		p.events = append(p.events, e)
	}
	p.addMixUps(servers)
	return p
}

// addMixUps adds wrong names, volumes in wrong places and a non-voter, each to some of the plans. It has a random
// source of its own, so the other events of a seed do not depend on it.
func (p *machinePlan) addMixUps(servers uint64) {
	rng := rand.New(rand.NewPCG(p.seed, 40))
	if servers > 1 && rng.IntN(5) == 0 {
		p.nonVoter = 2 + rng.Uint64N(servers-1)
	}
	end := p.events[len(p.events)-1].at
	draw := func(what string, at int) machineEvent {
		length := 1 + rng.IntN([]int{10, 100, 300}[rng.IntN(3)])
		return machineEvent{at: at, what: what, member: 1 + rng.Uint64N(servers), other: 1 + rng.Uint64N(servers), length: length}
	}
	if rng.IntN(5) < 2 {
		p.addWrongNames(rng, end, draw)
	}
	for _, kind := range volumeKinds {
		if rng.IntN(3) > 0 {
			continue
		}
		for range 1 + rng.IntN(3) {
			// Some come last, so that no later request wakes a resting group.
			p.addVolumeFault(rng, draw(kind, min(end+200, rng.IntN(end*3/2+200))), servers)
		}
	}
	if p.founders == 1 && rng.IntN(2) == 0 { // a lone founder watches for signs of a former cluster
		p.events = append(p.events, machineEvent{at: rng.IntN(100), what: eventIntrude, member: 1, length: 1 + rng.IntN(100)})
	}
	slices.SortStableFunc(p.events, func(a, b machineEvent) int { return a.at - b.at })
}

// addWrongNames misleads servers while they found, while they heal, and at any time.
func (p *machinePlan) addWrongNames(rng *rand.Rand, end int, draw func(what string, at int) machineEvent) {
	kinds := nameKinds[:2+2*rng.IntN(2)] // the foreign cluster costs time
	add := func(at int, server uint64) {
		e := draw(kinds[rng.IntN(len(kinds))], at)
		if server != 0 {
			e.member = server
		}
		if rng.IntN(3) == 0 {
			e.other = 0
		}
		p.events = append(p.events, e)
	}
	for _, e := range p.events {
		if e.what == eventWipe && rng.IntN(2) == 0 {
			add(e.at+e.length, e.member)
		}
	}
	for range rng.IntN(4) {
		add(rng.IntN(3)*rng.IntN(10), 1+rng.Uint64N(p.founders))
	}
	for range rng.IntN(4) {
		add(rng.IntN(end+1), 0)
	}
	if p.has(eventAbroad, eventIntrude) {
		p.events = append(p.events, draw(eventMislist, end))
	}
}

// addVolumeFault adds e, and often further events that make it harder.
func (p *machinePlan) addVolumeFault(rng *rand.Rand, e machineEvent, servers uint64) {
	if e.what == eventLate && e.other%2 == 1 {
		e.length += 100 // long enough for an addition to begin
	}
	p.events = append(p.events, e)
	switch roll := rng.IntN(4); {
	case e.what == eventShift && roll == 0: // three volumes rotate
		e.other = 1 + rng.Uint64N(servers)
		p.events = append(p.events, e)
	case e.what == eventShift && roll < 3: // one of the volumes is lost
		p.events = append(p.events, machineEvent{at: e.at, what: eventWipe, member: e.other, other: 1, length: 1 + rng.IntN(400)})
	case e.what == eventMove && roll == 0: // all servers move
		for e.member = 1; e.member <= servers; e.member++ {
			p.events = append(p.events, e)
		}
	}
}

// addDisaster wipes most servers at once, while the server of e is down or cut off for a long time.
func (p *machinePlan) addDisaster(rng *rand.Rand, e machineEvent, servers uint64) {
	away, cut := 100+e.length, rng.IntN(2) == 0
	if !cut {
		p.events = append(p.events, machineEvent{at: e.at, what: eventKill, member: e.member, length: away})
	}
	for server := uint64(1); server <= servers; server++ {
		if server != e.member && cut {
			p.events = append(p.events, machineEvent{at: e.at, what: eventCut, member: e.member, other: server, length: away})
		}
		if server != e.member && rng.IntN(8) > 0 {
			p.events = append(p.events, machineEvent{at: e.at, what: eventWipe, member: server, length: 1 + rng.IntN(20)})
		}
	}
}
