package machine

import "math/rand/v2"

// Every peersEvery-th seed has a second run, whose members have replica.Config.Peers.
const peersEvery = 5

// In such a run, M and X are the numbers of servers, and these events have a meaning of their own:
//   - eventWipe: server M loses its disk, unless that costs the majority and X is not 0. It starts again after N steps.
//   - eventAdd: a further server starts. If X is 0, its list lacks its own address.
//   - eventStranger: a stranger asks all members to be added, and claims the address of server X.
const peersSign = ", with Peers"

func newPeersPlan(seed uint64) *machinePlan {
	rng := rand.New(rand.NewPCG(seed, 2))
	p := &machinePlan{seed: seed, groups: 1, peers: true, founders: []uint64{3, 3, 3, 3, 1, 2, 5, 5}[rng.IntN(8)], snapshotBytes: 200 + rng.Int64N(1000)}
	p.rests = rng.IntN(3) == 0
	faults := []string{eventWipe, eventWipe, eventWipe}
	for _, kind := range []string{eventKill, eventPower, eventStall, eventSlow, eventCut, eventCut, eventBreak, eventLag, eventAdd, eventStranger} {
		if rng.IntN(2) == 0 {
			faults = append(faults, kind)
		}
	}
	at, pace, servers, reckless := []int{1, 150}[rng.IntN(2)], 1+rng.IntN(40), p.founders, rng.IntN(3) == 0
	for n := range uint64(20 + rng.IntN(60)) {
		if at += rng.IntN(2 * pace); p.rests && rng.IntN(12) == 0 {
			at += rng.IntN(300) // often long enough for the group to rest
		}
		e := machineEvent{at: at, what: eventDo, member: 1 + rng.Uint64N(servers), other: 1 + rng.Uint64N(servers), length: 1 + rng.IntN([]int{10, 100, 300}[rng.IntN(3)])}
		if roll := rng.IntN(10); roll < 4 {
			e.what = faults[rng.IntN(len(faults))]
		} else if roll < 5 {
			e.what = eventRead
		}
		switch e.what {
		case eventDo:
			e.other, e.length = n+1, noTimeout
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
	return p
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
