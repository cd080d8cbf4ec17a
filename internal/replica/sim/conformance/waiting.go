package conformance

import (
	"sync/atomic"
	"time"
)

// A Snapshot may hold a lock or transaction until its writer has run. A member runs the writer on
// another goroutine, so such a machine works, only more slowly. A test that puts the writer off
// would hang. This file finds the calls that wait.

// waiting says which calls wait for the writer of a snapshot.
type waiting int

const (
	noneWaits  waiting = iota
	othersWait         // Read, Snapshot, Restore or Close
	applyWaits         // Apply or Commit, and perhaps the others
)

const (
	// Calls wait for the writer if they take waitTime longer than they should. They hang if they
	// take hangTime longer although the writer was started.
	waitTime = 100 * time.Millisecond
	hangTime = 3 * time.Second
	// slowdown is how many times slower than in study a machine may be on a busy computer.
	slowdown = 10
)

// WaitsForWriter reports whether any call of the machine waits until its snapshot is written.
func (t *Tester) WaitsForWriter() bool {
	if t.habits == nil {
		t.prepare(1) // Seed reports any mistake
	}
	return t.habits != nil && t.habits.waiting != noneWaits
}

// studyWaiting uses a machine in every way while a snapshot is not written yet.
func (t *Tester) studyWaiting(s script, taken snapshot) {
	try := func() waiting {
		c := t.start()
		var write func() snapshot
		c.orClose(func() { write = c.beginSnapshot() })
		var applied atomic.Bool
		found := noneWaits
		t.beforeWriter(func() {
			defer c.close()
			guard(func() { // the experiments name any failure
				c.applyAll(s.commands)
				applied.Store(true)
				c.read()
				c.snapshot()
				c.restore(taken)
			})
		}, func() {
			found = applyWaits
			if applied.Load() {
				found = othersWait
			}
			guard(func() { write() })
		})
		return found
	}
	if try() != noneWaits {
		t.habits.waiting = try() // a busy computer may have delayed the first try
	}
}

// beforeWriter calls use. Only if that does not return in time, it calls write while use still runs,
// and reports true. If that does not help, it stops the experiment, and leaves both calls behind.
func (t *Tester) beforeWriter(use, write func()) (waited bool) {
	slow := slowdown * t.habits.scriptTime
	used := inBackground(use)
	if used.endsWithin(waitTime + slow) {
		return false
	}
	if !inBackground(write).endsWithin(hangTime+slow) || !used.endsWithin(hangTime+slow) {
		t.habits.obstacle = &finding{cause: lockKept, example: "the calls after Snapshot still block, " +
			"seconds after the function that Snapshot returned was called"}
		panic(t.habits.obstacle)
	}
	return true
}

// task is a call on another goroutine. It receives the call's panic, or nil.
type task chan any

func inBackground(f func()) task {
	ended := make(task, 1)
	go func() {
		defer func() { ended <- recover() }()
		f()
	}()
	return ended
}

// endsWithin waits for the call, and passes on its panic. It counts the time in steps, so that a
// pause of the whole process uses up only one of them.
func (ended task) endsWithin(limit time.Duration) bool {
	const steps = 20
	for range steps {
		select {
		case reason := <-ended:
			if reason != nil {
				panic(reason)
			}
			return true
		case <-time.After(limit / steps):
		}
	}
	return false
}
