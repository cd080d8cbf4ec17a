package machine

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// This file gives hosts a second name, as a proxy does, or a host name beside an IP address. The log lists the
// first name, and the host announces its alias.

const (
	// Host M gets its alias in its Config, which takes effect with its next start.
	eventAlias = "alias"
	// One name of host M leads nowhere for N steps: the listed one if X is even, otherwise the alias.
	faultName = "name-down"
)

var aliasKinds = []string{eventAlias, faultName}

const aliasPrefix = "alias."

// addAliases gives a quarter of the plans hosts with two names, and most of those with an older copy of a disk. Like
// addPrograms, it has random numbers of its own.
func (p *machinePlan) addAliases() {
	rng := rand.New(rand.NewPCG(p.seed, 731))
	if i := slices.IndexFunc(p.events, func(e machineEvent) bool { return e.what == eventImage }); i >= 0 && rng.IntN(3) > 0 {
		p.events = slices.Insert(p.events, i, machineEvent{at: p.events[i].at, what: eventAlias, member: p.events[i].member})
		p.breakAliased(rng, i+2)
	}
	if rng.IntN(4) > 0 || len(p.events) == 0 {
		return
	}
	for range 1 + rng.IntN(3) {
		i, host := rng.IntN(len(p.events)), 1+rng.Uint64N(p.founders)
		at := p.events[i].at
		p.events = slices.Insert(p.events, i,
			machineEvent{at: at, what: eventAlias, member: host}, machineEvent{at: at, what: eventKill, member: host, length: 1 + rng.IntN(50)})
		p.breakAliased(rng, i+2)
	}
}

// breakAliased adds faults from this index on. They hit the host of the event before it.
func (p *machinePlan) breakAliased(rng *rand.Rand, from int) {
	const longestOutage = 400 * stepsPerTick // a host compares the names when a connection has lasted for half of that
	host := p.events[from-1].member
	for range rng.IntN(4) {
		e := machineEvent{what: eventBreak, member: host, other: 1 + rng.Uint64N(p.founders)}
		if rng.IntN(2) == 0 {
			e = machineEvent{what: faultName, member: host, other: rng.Uint64N(2), length: 1 + rng.IntN(longestOutage)}
		}
		i := from + rng.IntN(len(p.events)-from+1)
		e.at = p.events[i-1].at
		p.events = slices.Insert(p.events, i, e)
	}
}

// performAlias performs an event of the aliasKinds.
func (r *machineRun) performAlias(h *machineHost, e machineEvent) {
	switch {
	case e.what == faultName:
		r.inflict(&lastingFault{kind: faultName, host: h, size: int(e.other), since: r.now, until: r.now + e.length})
	case h.takesPart(): // initial members must agree on their addresses
		h.aliased = true
	}
}

// ownAddress returns the address that a host announces. With an empty disk, it is set up as it was at first.
func (r *machineRun) ownAddress(h *machineHost) string {
	if h.aliased && !h.wiped {
		return aliasPrefix + r.address(h.id, h.port)
	}
	return r.address(h.id, h.port)
}

// hasName reports whether faultName lets an address of the host work.
func (h *machineHost) hasName(address string) bool {
	return !slices.ContainsFunc(h.run.lasting, func(f *lastingFault) bool {
		return f.kind == faultName && f.host == h && strings.HasPrefix(address, aliasPrefix) == (f.size%2 == 1)
	})
}
