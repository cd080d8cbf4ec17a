package machine

import (
	"slices"

	"github.com/raft/raft/internal/replica/sim/simhost"
)

// slowRead is a leader's read of old entries, in a plan with slowReads. The disk is read at one step, and the
// result arrives at the same or a later one. So the log and the leader may change both before and after the read.
type slowRead struct {
	fetch          *simhost.EntryFetch
	readAt, endsAt int
	isRead         bool
}

// hasSlowReads decides whether a new plan gets slowReads.
func (p *machinePlan) hasSlowReads() bool {
	const salt = 600
	return p.noise(salt)%2 == 0
}

// read performs the parts of a host's reads that are due.
func (r *machineRun) read(h *machineHost) {
	const beforeSalt, afterSalt = 601, 602
	for i, f := range h.sim.TakeFetches() {
		readAt := r.now + r.readDelay(h, uint64(i), beforeSalt)
		h.reads = append(h.reads, &slowRead{fetch: f, readAt: readAt, endsAt: readAt + r.readDelay(h, uint64(i), afterSalt)})
	}
	if h.suffers(faultStuck, faultReads) != nil {
		return
	}
	for _, s := range h.reads {
		if !s.isRead && r.now >= s.readAt {
			s.fetch.Read()
			s.isRead = true
		}
		if r.now >= s.endsAt {
			s.fetch.Finish()
			h.active = true
		}
	}
	h.reads = slices.DeleteFunc(h.reads, func(s *slowRead) bool { return r.now >= s.endsAt })
}

// readDelay draws the steps for one part of a read. During the faults, some take several election timeouts.
func (r *machineRun) readDelay(h *machineHost, n, salt uint64) int {
	const usualSteps, longSteps, longOneIn = 4, 60 * stepsPerTick, 3
	noise := r.plan.noise(uint64(r.now), h.id, n, salt)
	if r.now < r.plan.lastEventAt() && noise%longOneIn == 0 {
		return int(noise / longOneIn % longSteps)
	}
	return int(noise % usualSteps)
}

func (p *machinePlan) lastEventAt() int {
	if len(p.events) == 0 {
		return 0
	}
	return p.events[len(p.events)-1].at
}
