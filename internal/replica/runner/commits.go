package runner

import (
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/raftpb"
)

// diskMachine is a state machine that keeps its state on disk. Its commits are slow, so many commands share one.
type diskMachine struct {
	Persistent
	// slots counts the calls of the member. It is nil in a simulation.
	slots CallCounter
	// enough is the size of entries from which a commit waits for no more. The engine limits what it hands out.
	enough int
	// arrived gets a signal for each task.
	arrived chan struct{}
	// committed is the index of the last commit that has succeeded.
	committed uint64
	// took is the duration of the last commit.
	took time.Duration
	// unsynced is nil unless the machine's files may lack commits.
	unsynced atomic.Pointer[unsynced]
	// isMarked: each Commit is marked in advance (syncs_commit.go).
	isMarked bool
}

func (r *Runner) commit(index uint64) error {
	d, began := r.disk, r.clock()
	defer func() { d.took = r.clock() - began }()
	if err := r.beginCommit(r.Stopped); err != nil {
		return err
	}
	err := call("Commit", func() error { return d.Commit(index) })
	if err == nil {
		d.committed = index
	}
	return r.endCommit(err)
}

const (
	// slowCommit is the duration of a commit from which Runner.gather waits. Timers are too coarse for less.
	slowCommit = time.Millisecond
	// mostGathering limits that wait, because the last commit may have hung.
	mostGathering = 10 * time.Millisecond
)

// gather delays a slow commit by at most half its duration, if many calls of this member are about to miss it. Otherwise
// callers that call again at once would form two groups, and each would wait for the commit of the other.
func (r *Runner) gather() {
	d := r.disk
	if d.slots == nil || d.took < slowCommit {
		return
	}
	runtime.Gosched() // the callers that have just got an answer call again
	all := d.slots.Wanted()
	here, bytes := r.waiting()
	if missing := all - here; here == 0 || 2*missing < here {
		return
	}
	timeout := time.NewTimer(min(d.took/2, mostGathering))
	defer timeout.Stop()
	for ; here < all && bytes < d.enough; here, bytes = r.waiting() {
		select {
		case <-d.arrived:
		case <-timeout.C:
			return
		}
	}
}

// waiting returns the number of calls that the waiting tasks finish, and the size of their entries.
func (r *Runner) waiting() (calls, bytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.tasks {
		calls = calls + AnswersOf(&r.tasks[i])
		bytes = bytes + raftpb.EntriesSize(r.tasks[i].Entries)
	}
	return calls, bytes
}

// merge adds the following tasks to the first one, as far as they can share a Commit. It returns how many tasks the
// first one then stands for. The engine limits the bytes of all tasks together.
func merge(tasks []engine.Task) (n int) {
	t := &tasks[0]
	for n = 1; n < len(tasks) && canShareCommit(t, &tasks[n]); n++ {
		next := &tasks[n]
		if n == 1 {
			t.Entries = slices.Clip(t.Entries) // package raft owns the array
		}
		t.Calls = append(padded(t.Calls, len(t.Entries)), padded(next.Calls, len(next.Entries))...)
		t.Entries = append(t.Entries, next.Entries...)
		t.Reads = append(t.Reads, next.Reads...)
		t.Digest = next.Digest
		t.Save = next.Save
		t.Assemble = next.Assemble
	}
	return n
}

// canShareCommit reports whether no other work lies between the entries of t and those of next.
func canShareCommit(t, next *engine.Task) bool {
	endsAtItsIndex := t.Digest != nil || t.Save != nil || t.Assemble != nil
	if len(t.Entries) == 0 || endsAtItsIndex {
		return false
	}
	return next.Restore == nil && next.Reserve == nil && next.Resume == nil
}

// padded returns Task.Calls with one element for each entry.
func padded(calls []*engine.Call, entries int) []*engine.Call {
	return append(calls, make([]*engine.Call, entries-len(calls))...)
}

// CallCounter knows how many calls of a member are under way.
type CallCounter interface {
	// Wanted returns the number of calls that run, or wait for their turn.
	Wanted() int
}

// ShareCommits lets a commit on disk wait briefly for further calls, until it has enough bytes of entries.
func (r *Runner) ShareCommits(calls CallCounter, enough int) {
	if r.disk != nil {
		r.disk.slots, r.disk.enough = calls, enough
	}
}
