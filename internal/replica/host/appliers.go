package host

import (
	"slices"
	"sync"

	"github.com/raft/raft/internal/replica/runner"
)

// appliers are the goroutines that call state machines for one worker. Any call may take long, so the
// worker makes none itself, and no runner may wait for another one.
//
// The invariant: if a runner waits, an applier is on its way that is not busy with a machine. Usually the
// first applier has done all the work before the second one arrives. If it hangs, the second goes on.
type appliers struct {
	// spawn starts a goroutine. Parked appliers end when done is closed.
	spawn func(func())
	done  <-chan struct{}
	wake  chan struct{} // with room for one signal

	mu      sync.Mutex
	waiting []*runner.Runner
	taken   int  // the number of runners at the front of waiting that have an applier
	coming  bool // an applier was woken or started, and has not taken a runner yet
	parked  int
}

// mostParked is enough to start no goroutines while all machines are fast. A new goroutine is slower,
// because its stack must grow.
const mostParked = 3

// add makes sure that Run is called for each of these runners.
func (a *appliers) add(runners []*runner.Runner) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waiting = append(a.waiting, runners...)
	a.summon()
}

// summon keeps the invariant. The mutex must be held.
func (a *appliers) summon() {
	if a.coming || len(a.waiting) == 0 {
		return
	}
	a.coming = true
	if a.parked == 0 {
		a.spawn(a.run)
		return
	}
	a.parked--
	a.wake <- struct{}{}
}

func (a *appliers) run() {
	for a.work(true) {
		select {
		case <-a.wake:
		case <-a.done:
			a.work(false) // the signal may have come together with the end
			return
		}
	}
}

// work runs waiting runners until none is left. It reports whether the applier is parked now.
func (a *appliers) work(summoned bool) (parked bool) {
	a.mu.Lock()
	a.coming = a.coming && !summoned
	for len(a.waiting) > 0 {
		r := a.take()
		a.summon()
		a.mu.Unlock()
		r.Run()
		a.mu.Lock()
	}
	parked = summoned && a.parked < mostParked
	if parked {
		a.parked++
	}
	a.mu.Unlock()
	return parked
}

func (a *appliers) take() *runner.Runner {
	r := a.waiting[a.taken]
	a.taken++
	if 2*a.taken >= len(a.waiting) { // so the slice stays short even if it is never empty
		a.waiting = slices.Delete(a.waiting, 0, a.taken)
		a.taken = 0
	}
	return r
}
