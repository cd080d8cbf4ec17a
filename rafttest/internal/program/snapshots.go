package program

import (
	"slices"
	"time"

	"github.com/raft/raft/rafttest/internal/watch"
)

// A member must compact its log within maxLag writes and then maxCompactionDelay election timeouts, or no member will need a snapshot.
const (
	maxLag             = 300
	maxCompactionDelay = 60
)

// hasOutrun reports whether a member has compacted entries that an absent one lacks.
func (s *server) hasOutrun(absent *server) bool {
	const margin = 4 // entries may wait in the transport
	return s.status().First > absent.status().Last+margin
}

// outrun writes until the leader has compacted entries that an absent member lacks. Some leaders keep those entries,
// while their followers compact. Then a follower must take over.
func (r *run) outrun(absent *server) bool {
	defer r.traps.postponeProbes()() // with another member down, the writes would fail
	if !r.habits.watched {
		return r.writeUntil(maxLag/4, func() bool { return false })
	}
	if !r.awaitCompaction(r.present(absent), func(s *server) bool { return s.hasOutrun(absent) }) {
		return false
	}
	for changes := 0; !r.writeUntil(60, func() bool { return r.leader().hasOutrun(absent) }); changes++ {
		if changes == 4 {
			return false
		}
		r.changeLeader()
	}
	return true
}

// awaitCompaction writes, and then waits, until any of some members has compacted its log far enough.
func (r *run) awaitCompaction(servers []*server, hasCompacted func(*server) bool) bool {
	if r.habits.keepsLog || len(servers) == 0 {
		return false
	}
	compacted := func() bool { return slices.ContainsFunc(servers, hasCompacted) }
	before := servers[0].status().Committed
	if r.writeUntil(maxLag, compacted) {
		return true
	}
	if servers[0].status().Committed < before+maxLag {
		return false // the writes have failed
	}
	// The program may compact on a timer.
	r.stopClients()
	for waited := 0; waited < maxCompactionDelay && !compacted(); waited += 2 {
		r.pause(2)
		r.burst(r.leader(), 1, r.timeout()/6)
	}
	r.stopClients = r.startClients()
	r.habits.keepsLog = !compacted()
	return compacted()
}

// changeLeader restarts the leader so late that another member probably campaigns first.
func (r *run) changeLeader() {
	if old := r.leader(); old.status().Leads {
		old.switchOff(shutDown)
		r.pause(1)
		old.off.Store(false)
	}
	r.await(6, func() bool { return r.leader().status().Leads })
}

// installSnapshot lets a running member miss commands and a configuration change. The member must serve from
// the snapshot that it then gets, and restart from one of its own.
func (r *run) installSnapshot() {
	s := r.follower()
	r.cutOff(s)
	r.resetConnections(s)
	r.operate(r.leader())
	receiver := s.process.Load()
	if !r.serveFromSnapshot(s) {
		return
	}
	// The first snapshot of a run may be followed by a power failure: see mayProbe. The restart repairs a wrong state.
	if s.process.Load() != receiver {
		s = r.follower()
		r.cutOff(s)
		r.resetConnections(s)
		if !r.serveFromSnapshot(s) {
			return
		}
	}

	r.readDuringRestore()
	r.writeUntilCompaction(s, 60)
	s.crash(r.anyCrash())
}

// readDuringRestore lets reads wait on a member for a snapshot. They get an old state if the member acknowledges
// the snapshot before it has restored it.
func (r *run) readDuringRestore() {
	s := r.follower()
	if r.habits.api.Query == nil || !r.habits.followersRead || !r.canSpare(s) {
		return
	}
	defer r.endFaults()
	defer r.traps.postponeProbes()()
	r.cutOff(s)
	r.resetConnections(s)
	if !r.outrunExactly(s) {
		return
	}
	r.stopClients()
	began, questions := r.history.begin(), r.history.latestQuestions(4)
	ask := func(s *server) {
		r.together(len(questions), time.Microsecond, func(i int) { _ = r.read(s, []byte(questions[i]), r.timeout()/6) })
	}
	ask(r.leader())
	r.history.skipKeys()
	r.traps.set(func(m moment) bool {
		if m.event.Kind == watch.SendsSnapshot {
			r.goroutines.Go(func() { ask(s) })
		}
		return m.event.Kind == watch.AcksSnapshot
	}, func(moment) {
		// A program may let reads wait for an applied index of its own, which only a later entry raises too early.
		r.goroutines.Go(func() {
			r.burst(r.leader(), 1, r.timeout()/6)
			ask(s)
		})
	})
	r.repair()
	r.await(10, r.traps.isSprung)
	r.pause(0.3)
	if r.history.differsSince(began) {
		r.pause(10)
		ask(s) // for inquiry.lateRestore
	}
}

// outrunExactly is like outrun, but tries to leave no entry after the leader's snapshot.
func (r *run) outrunExactly(absent *server) bool {
	for range 40 {
		question, err := r.write(r.leader(), r.timeout()/6)
		if err != nil {
			break
		}
		r.pause(0.03)
		_ = r.read(r.leader(), question, r.timeout()/6) // Watch sees a compaction only with the next Ready
		if r.leader().hasOutrun(absent) {
			return true
		}
	}
	return r.outrun(absent)
}

// writeUntilCompaction gives a member the chance to take a snapshot of its own.
func (r *run) writeUntilCompaction(s *server, limit int) {
	first := s.status().First
	r.writeUntil(limit, func() bool { return s.status().First > first })
}

// serveFromSnapshot lets a member that is cut off catch up by a snapshot, and audits it. It returns false if none is needed.
func (r *run) serveFromSnapshot(s *server) bool {
	if !r.outrun(s) {
		return false
	}
	switch sends := onEvent(watch.SendsSnapshot); r.rand.IntN(3) {
	case 0:
		r.traps.set(sends, crashing(r.anyCrash()))
	case 1:
		r.traps.set(sends, func(moment) { r.resetConnections(s) })
	default:
		r.traps.set(sends, func(moment) { r.slowDisk(s) })
	}
	r.repair()
	r.await(4, r.traps.isSprung)
	r.readWhileLagging()
	r.endFaults()
	r.requireRecovery()
	r.audit()
	return true
}

// compactWhileLagging lets a member apply many entries in a Ready whose commit index is further ahead. If it takes
// a snapshot then, it must restart from that one.
func (r *run) compactWhileLagging() {
	if r.defaultWorkload {
		r.lagBy(10) // each further concurrent write can double the time of the linearizability check
		return
	}
	// A user's model may have another state for each order of the concurrent writes.
	r.lagBy(5)
	r.endFaults()
	r.pause(1) // the member restarts; the writes of requireRecovery might let it take its snapshot now
	r.lagBy(5)
}

// lagBy lets a member store some entries, and go down before it learns that they are committed. The next leader does
// not know that it has them, so its first commit index for this member comes with newer entries.
func (r *run) lagBy(entries int) {
	r.stopClients()
	s, old := r.follower(), r.leader()
	if !r.habits.watched || !r.canSpare(s) {
		return
	}
	before := s.status()
	hasAll := trigger(func(m moment) bool {
		return m.event.Kind == watch.AcksEntries && s.status().Last >= before.Last+uint64(entries)
	})
	r.traps.set(hasAll.on(s), func(m moment) {
		s.off.Store(true)
		m.crash(killed, m.describe())
	})
	r.together(entries, 0, func(int) { _, _ = r.write(old, r.timeout()/6) })
	if !r.await(0.5, r.traps.isSprung) {
		return
	}
	old.crash(killed)
	r.await(6, func() bool { return r.leader().status().Leads })
	r.burst(r.leader(), 1, r.timeout()/6)
	r.pause(0.3) // the messages for the member are lost meanwhile
	r.endFaults()
	r.await(4, func() bool { return s.isUp() && s.status().Applied >= r.leader().status().Applied })
	s.crash(killed)
}

// interruptSnapshots loses a snapshot on its way. Then it crashes the receiver at one disk operation after
// the other, until the snapshot is installed.
func (r *run) interruptSnapshots() {
	s := r.follower()
	s.switchOff(killed)
	if !r.outrun(s) {
		return
	}
	r.stopClients()
	r.loseSnapshot(s, 0)
	r.loseSnapshot(s, r.clock.units(0.001)) // it has been written, but has not arrived

	r.interruptInstall(s, func() bool { return s.status().Applied+1 >= r.leader().status().First })
}

// interruptInstall crashes the receiver of a snapshot one disk operation later each time. So its last start
// finds the snapshot stored, but not yet restored.
func (r *run) interruptInstall(s *server, isInstalled func() bool) {
	acked := onEvent(watch.AcksSnapshot).on(s)
	for ops := range 16 {
		inWrite := onEvent(watch.GetsSnapshot).on(s).thenDiskOps(ops)
		r.traps.set(func(m moment) bool { return inWrite(m) || acked(m) }, crashing(r.anyCrash()))
		r.repair()
		hasIt := func() bool { return s.isUp() && isInstalled() }
		if !r.await(10, func() bool { return r.traps.isSprung() || hasIt() }) || hasIt() {
			return
		}
	}
}

// loseSnapshot kills the receiver of a snapshot, some time after the leader's Ready.
func (r *run) loseSnapshot(s *server, after time.Duration) {
	isSent := func(m moment) bool {
		return m.event.Kind == watch.SendsSnapshot && m.event.Peer == s.raftID() && s.isUp()
	}
	kill := func() { s.process.Load().crash(killed, ", while a snapshot is sent to it") }
	r.traps.set(isSent, func(moment) {
		s.off.Store(true)
		if after > 0 {
			time.AfterFunc(after, kill)
		} else {
			kill()
			r.net.Reset(s.id) // so that the write fails
		}
	})
	r.repair()
	if r.await(10, r.traps.isSprung) {
		r.journal.count(func(c *Coverage) { c.LostSnapshots++ })
	}
	r.pause(1)
}
