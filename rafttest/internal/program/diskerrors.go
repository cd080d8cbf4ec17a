package program

import (
	"fmt"
	"syscall"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest/internal/rule"
)

// maxFailures bounds the failures of an episode, in case the names of a program's files fit no pattern.
// As many more may repeat a failure that was masked.
const maxFailures = 40

// A survey is an episode that lets one operation fail at each site of some occasions.
type survey struct {
	*run
	// fatal limits the survey to syncs of files, and kills the process at each failure.
	fatal bool
	// earlier is the last failure before the present round.
	earlier *diskFailure
	// left has the number of operations that must pass at each site, or -1 after its failure. The lock of sabotage guards it.
	left map[site]int
	// retried has the sites that have got a second failure.
	retried map[site]bool
}

// surveying returns the function of an episode.
func surveying(fault Faults, perform func(*survey)) func(*run) {
	return func(r *run) {
		r.stopClients() // their writes would soon replace the data that a member has lost
		// Most programs do the same after a failed sync whether or not they have seen the error.
		rests := fault == FatalSyncs && r.ExtraFaults&DiskErrors != 0 && r.Seed%2 == 1 && r.Only == ""
		if r.sabotage.hasSeenAny() && !rests {
			perform(&survey{run: r, fatal: fault == FatalSyncs, left: map[site]int{}, retried: map[site]bool{}})
		}
	}
}

// hasFailed reports whether an operation has failed in this round.
func (v *survey) hasFailed() bool { return v.sabotage.latest() != v.earlier }

// covers reports whether a site belongs to the survey, if that is about these occasions.
func (v *survey) covers(at site, occasions ...occasion) bool {
	if v.fatal && at.kind != memfs.Sync {
		return false
	}
	for _, o := range occasions {
		if at.occasion == o || at.occasion == otherwise && o != atStart && !v.habits.watched {
			return true
		}
	}
	return false
}

// isDue counts an operation. With even seeds, the first one of its site fails. With odd seeds, the second or third write
// or sync does, because a program may need several for one file.
func (v *survey) isDue(at site) bool {
	left, found := v.left[at]
	if !found && v.Seed%2 == 1 && (at.kind == memfs.Write || at.kind == memfs.Sync) {
		left = 1 + int(v.Seed/2%2)
	}
	v.left[at] = max(left-1, -1)
	return left == 0
}

// rounds repeats some work on a member, until no more sites of these occasions turn up.
func (v *survey) rounds(member func(round int) *server, work func(*server), occasions ...occasion) {
	wants := func(at site, _ diskOp) error {
		if v.covers(at, occasions...) && v.isDue(at) {
			return v.errno(at.kind)
		}
		return nil
	}
	for round := 0; round < maxFailures+min(len(v.retried), maxFailures) && v.ctx.Err() == nil; round++ {
		s := member(round)
		v.earlier = v.sabotage.latest()
		v.sabotage.place(&order{server: s, wants: wants, fatal: v.fatal})
		work(s)
		v.sabotage.place(nil)
		v.stopClients()
		if !v.hasFailed() {
			return
		}
		v.probe(v.sabotage.latest())
		v.retryIfMasked(v.sabotage.latest())
	}
}

// retryIfMasked lets a site fail once more if the process has gone on, and has got a snapshot from its leader
// or taken another one before the power was cut. That snapshot has replaced whatever the process had lost.
func (v *survey) retryIfMasked(f *diskFailure) {
	v.sabotage.mu.Lock()
	defer v.sabotage.mu.Unlock()
	isMasked := f.process.snapshot.Load() > f.snapshot || f.superseded.Load()
	if f.wentOn() && isMasked && !v.retried[f.site] {
		v.retried[f.site] = true
		delete(v.left, f.site)
	}
}

// always chooses the same member in each round.
func always(s *server) func(int) *server { return func(int) *server { return s } }

// restart starts the members that are down, unless an operation fails meanwhile.
func (v *survey) restart(s *server) {
	if !v.hasFailed() {
		v.repair()
		v.await(2, func() bool { return s.isUp() || v.hasFailed() })
	}
}

// failWrites fails the operations of a member that appends entries, applies them, and compacts its log.
func (v *survey) failWrites() {
	var s *server
	member := func(round int) *server {
		if round < 3 { // later, it stays the same, so that it comes back to a compaction at once
			s = pick(v.rand, v.leader(), v.follower())
		}
		return s
	}
	v.rounds(member, v.writeAndCompact, inReady, otherwise)
}

func (v *survey) writeAndCompact(s *server) {
	v.restart(s)
	v.await(3, func() bool { return v.hasFailed() || s.status().Applying >= s.status().Committed }) // or it would get a snapshot
	before := map[*server]uint64{}
	for _, other := range v.servers {
		before[other] = other.status().First
	}
	hasCompacted := func(s *server) bool {
		return v.hasFailed() || s.status().First > max(before[s], s.process.Load().snapshot.Load()+1)
	}
	if !v.writeUntil(40, func() bool { return hasCompacted(s) }) && v.habits.watched && v.awaitCompaction(v.servers, hasCompacted) {
		v.writeUntil(20, func() bool { return hasCompacted(s) })
	}
	v.writeUntil(4, v.hasFailed)
	if v.Seed%4 == 2 { // some work is rare, such as a new file for the log
		isRegular := func(at site) bool { return v.covers(at, inReady, otherwise) }
		v.writeUntil(120, func() bool { return v.hasFailed() || !v.sabotage.knowsSpared(isRegular) })
	}
}

// failVotes fails the operations of a member during elections.
func (v *survey) failVotes() {
	v.rounds(func(int) *server { return v.follower() }, func(s *server) {
		v.restart(s)
		if old := v.leader(); !v.hasFailed() {
			term := s.status().Term
			old.crash(shutDown)
			v.await(4, func() bool { return v.hasFailed() || v.leader().status().Leads && s.status().Term > term })
		}
	}, inVote)
}

// failSnapshots fails the operations of a member that receives and installs a snapshot from its leader.
func (v *survey) failSnapshots() {
	v.rounds(always(v.follower()), func(s *server) {
		if !s.isUp() && v.catchUp(s) { // it has lost the snapshot of the last round, and has got it again
			return
		}
		s.switchOff(killed)
		if v.outrun(s) {
			v.stopClients()
			v.catchUp(s)
		}
	}, inSnapshot, otherwise) // a transport may store the snapshot before the core sees it
}

// catchUp starts a member, and reports whether it has begun to install a snapshot.
func (v *survey) catchUp(s *server) bool {
	v.restart(s)
	if !v.habits.watched {
		v.await(2, v.hasFailed)
	}
	v.await(10, func() bool {
		leader := v.leader().status()
		return v.hasFailed() || !v.habits.watched || leader.Leads && s.isUp() && s.status().Applied+1 >= leader.First
	})
	return v.hasFailed() || s.process.Load().snapshot.Load() > 0
}

// failStarts fails the operations of a member that starts, and finds data that are not synced.
func (v *survey) failStarts() {
	v.rounds(always(v.follower()), func(s *server) {
		s.off.Store(true)
		if s.isUp() {
			v.traps.set(trigger(func(m moment) bool { return m.op == memfs.Sync }).on(s), crashing(killed))
			v.writeUntil(4, v.traps.isSprung)
			v.traps.set(nil, nil)
			s.crash(killed)
		}
		v.restart(s)
	}, atStart)
}

// fillDisk leaves a member without disk space, also for a start. The second time, even an overwrite and an empty
// file need space, as on a file system that copies on write.
func (v *survey) fillDisk() {
	for _, copiesOnWrite := range []bool{false, true} {
		s := pick(v.rand, v.leader(), v.follower())
		v.earlier = v.sabotage.latest()
		v.restart(s)
		v.note("the disk of member %d is full", s.name())
		v.sabotage.place(&order{server: s, lasts: true, wants: func(_ site, op diskOp) error {
			if op.needsSpace || copiesOnWrite && (op.kind == memfs.Write || op.kind == memfs.Create) {
				return syscall.ENOSPC
			}
			return nil
		}})
		v.writeUntil(32, v.hasFailed)
		if !v.hasFailed() || v.await(1, s.process.Load().Crashed) {
			s.switchOff(killed)
			v.startOnce(s)
		}
		v.sabotage.place(nil)
		v.note("the disk of member %d has space again", s.name())
		if v.hasFailed() {
			v.probe(v.sabotage.latest())
		}
	}
}

// startOnce returns when a new process has started, or has refused to.
func (r *run) startOnce(s *server) {
	old := s.process.Load()
	s.off.Store(false)
	r.await(2, func() bool { return s.isUp() || s.process.Load() != old && s.process.Load().Crashed() })
}

// probe shows what a member has made of a failure. If it has gone on, it must work. If it has gone on, or a
// sync has dropped data, it then loses power, and must still have all that it has relied on. It may be left off.
func (r *run) probe(f *diskFailure) {
	p, s := f.process, f.process.server
	ended := r.await(0.3, p.Crashed)
	if ended && !f.wentOn() && f.op.kind != memfs.Sync {
		return
	}
	r.repair()
	switch {
	case ended && !f.wentOn() && f.urgent:
		r.await(2, s.isUp)
		s.switchOff(powerLost)
		return
	case !ended || f.fatal || p.gaveUp.Load():
		r.requireWork(f)
		s.crash(powerLost)
	}
	r.await(2, s.isUp)
	r.audit()
}

// requireWork fails the run if the member neither works nor stops after a failure.
func (r *run) requireWork(f *diskFailure) {
	p, s := f.process, f.process.server
	when := fmt.Sprintf("after %s had failed on member %d", f.what(), s.name())
	r.requireProgress(rule.Recovery, when, nil)
	// If only the leader serves, no call shows that the loop of a follower has ended.
	saves := func() bool { return p.Crashed() || !s.status().Writing }
	if patience := r.clock.patience(); !r.await(float64(patience)/float64(r.clock.units(1)), saves) {
		r.fail(rule.Recovery.Findingf("for %v %s, that member has neither acknowledged a write nor stopped",
			patience, when), r.suspectIdleProcess()...)
	}
	if !p.Crashed() {
		r.audit()
	}
}
