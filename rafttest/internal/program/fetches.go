package program

import "time"

// A read of the disk cannot sleep: the program may hold a mutex during it, and virtual time would stand still as soon as
// another goroutine waits for that mutex. The same holds for Fetch.Do, which a loop may call under its own lock.
// So slow reads are delays of the fetches of Config.BackgroundFetch, inside the core. See hooks.SlowReads.

// HoldsFetches lets the reads for followers wait during a third of the faults' time. Nothing sleeps, and a leader has
// inputs all the time, so its loop soon asks again.
func (p *process) HoldsFetches() bool {
	s, r := p.server, p.server.run
	slot := r.clock.now() / r.clock.units(0.5)
	return r.slowReads.Load() && r.clock.hash(sourceFetch, s.id, uint64(slot))%3 == 0
}

// DelayFetched delays half of the results of a Node during faults, by up to an election timeout. It needs SyncTime,
// because otherwise a program may hold a mutex until its replay ends.
func (p *process) DelayFetched(stop <-chan struct{}) {
	s, r := p.server, p.server.run
	if r.SyncTime == 0 || !r.slowReads.Load() || r.clock.noise(sourceFetch, s.id, 0)%2 == 0 {
		return
	}
	select {
	case <-stop:
	case <-time.After(r.clock.draw(r.clock.units(1), sourceFetch, s.id)):
	}
}
