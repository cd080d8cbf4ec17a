package simhost

import (
	"iter"
	"time"

	"github.com/raft/raft/internal/replica/base"
)

// A state machine that takes time runs as a coroutine. So the engine goes on while the runner is inside Apply or Commit, as
// on a real host. The state cannot be read meanwhile, and a user's state machine might hold a lock that its Sync needs.

// coroutine is a call of runner.Run that waits for the time of the state machine to pass.
type coroutine struct {
	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
}

// Machine returns the state machine, without a call that the table of calls would count.
func (m *Member) Machine() any { return m.machine.Machine() }

// TakeTime returns a function with which the state machine spends simulated time in Apply and Commit. Call it before the first task.
func (m *Member) TakeTime() (spend func(time.Duration)) {
	m.observed.spendsTime = true
	return func(d time.Duration) {
		o := m.observed
		o.busyUntil += d
		if m.running != nil && o.busyUntil > o.now() {
			m.running.yield(struct{}{})
		}
	}
}

// runTimed lets the runner work until it is done, or has got ahead of the simulated time.
func (m *Member) runTimed() {
	if m.running == nil {
		m.observed.busyUntil = m.observed.now()
		m.running = &coroutine{}
		m.running.resume, m.running.stop = iter.Pull(func(yield func(struct{}) bool) {
			m.running.yield = yield
			m.runner.Run()
		})
	}
	_, m.mustRun = m.running.resume()
	if !m.mustRun {
		m.running = nil
	}
	m.noteApplied()
}

// noteApplied is noteHanded for the entries that the runner has got through so far.
func (m *Member) noteApplied() {
	index, done := m.runner.Index(), 0
	for done < len(m.given) && m.given[done].Index <= index {
		done++
	}
	m.noteEntries(m.given[:done], false)
	m.given, m.applied = m.given[done:], index
}

// Finished is like Applied, but leaves out a batch whose Commit is still running.
func (m *Member) Finished() uint64 { return max(m.runner.Pace().Index, m.runner.DiskIndex()) }

// abort ends the coroutine of a process that has crashed.
func (m *Member) abort() {
	if c := m.running; c != nil {
		m.runner.Stop(base.ErrClosed)
		m.running = nil
		c.stop()
	}
}
