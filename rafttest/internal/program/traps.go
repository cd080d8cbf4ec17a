package program

import (
	"sync"
	"sync/atomic"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest/internal/watch"
)

// moment is a point in the work of a process: an event of its core, or the instant before an operation of its disk.
type moment struct {
	*process
	event watch.Event
	op    memfs.OpKind
}

const afterAck = ", right after it has acknowledged a write"

// describe returns a text for process.crash.
func (m moment) describe() string {
	switch {
	case m.op != "":
		return `, just before the disk operation "` + string(m.op) + `"`
	case m.event.Kind == watch.AppliesChange:
		return ", during ApplyConfChange"
	case m.event.Kind >= watch.AcksSnapshot:
		return afterAck
	}
	return ""
}

// A trigger selects a moment. It is called for one moment at a time, so it may count.
type trigger func(moment) bool

// traps holds at most one fault that waits for its moment. The fault happens in the program's own goroutine,
// so it can fall between two operations that take no virtual time.
type traps struct {
	mu      sync.Mutex
	trigger trigger
	fault   func(moment)
	probes  map[watch.EventKind]int
	// postponed counts the calls of postponeProbes that are in force.
	postponed atomic.Int32
}

func (t *traps) set(when trigger, fault func(moment)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trigger = when
	t.fault = fault
}

func (t *traps) isSprung() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.trigger == nil
}

func (t *traps) pass(m moment) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.trigger != nil && !m.Crashed() && t.trigger(m) {
		t.trigger = nil
		t.fault(m)
		if m.op != "" && m.Crashed() {
			m.server.run.journal.count(func(c *Coverage) { c.DiskCrashes++ })
		}
	}
}

func (t *traps) allowProbes() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.probes = map[watch.EventKind]int{}
}

// postponeProbes is for steps that need the members to keep running.
func (t *traps) postponeProbes() (resume func()) {
	t.postponed.Add(1)
	return func() { t.postponed.Add(-1) }
}

// mayProbe counts a power failure after an unsynced write of this kind. One is enough.
func (t *traps) mayProbe(kind watch.EventKind) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.probes == nil || t.postponed.Load() > 0 {
		return false
	}
	t.probes[kind]++
	return t.probes[kind] == 1
}

func onEvent(kind watch.EventKind) trigger {
	return func(m moment) bool { return m.event.Kind == kind }
}

// on limits a trigger to one server.
func (when trigger) on(s *server) trigger {
	return func(m moment) bool { return m.server == s && when(m) }
}

// thenDiskOps selects the nth disk operation of the same process after a moment.
func (when trigger) thenDiskOps(n int) trigger {
	var chosen *process
	return func(m moment) bool {
		switch {
		case chosen == nil && when(m):
			chosen = m.process
		case chosen == m.process && m.op != "":
			n--
		}
		return chosen != nil && n == 0
	}
}

// crashing returns a fault that crashes the process whose moment it is.
func crashing(how ending) func(moment) {
	return func(m moment) {
		if m.event.Kind == watch.GetsEntries || m.event.Kind == watch.GetsSnapshot {
			m.crashInWrite(how)
		} else {
			m.crash(how, m.describe())
		}
	}
}
