package runner

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftpb"
)

// Runner performs the tasks of a group in order. It has no goroutine of its own: an applier calls Run.
type Runner struct {
	mu      sync.Mutex
	tasks   []engine.Task
	running bool
	// doing is the activity of the runner, for error messages.
	doing atomic.Int32
	// ended is set when the member has ended. The tasks that are left then fail with this error.
	ended atomic.Pointer[error]

	// corruption is nil unless the state is damaged (corruption.go).
	corruption atomic.Pointer[corruption]
	flaw       *flaw // guarded by mu; nil unless a lasting one was reported (flaws.go)
	marks      datadir.Marks
	// findings is nil until there are some to store. Only the worker may use this field.
	findings *findingsWriter
	group    *engine.Group

	machine   AnyMachine
	disk      *diskMachine // nil unless the state machine keeps its state on disk
	diskIndex uint64       // the last entry that the state on disk included when this member started
	// report tells the engine which entries were applied.
	report func(engine.Applied)
	// Only the goroutine that performs tasks changes these four fields.
	err            error    // why the state machine cannot be used any more
	unreported     int      // the bytes applied since the last urgent report
	delayedByReads bool     // the last batch waited longer for reads than it took to apply
	taskStarts     []uint64 // see noteTaskStarts

	// gate keeps the calls of the state machine apart.
	gate gate
	// readErr is the error that reads return once the state machine has failed or the member has
	// ended. The state lock guards it.
	readErr error
	// index is the last entry that the state includes. It changes under the state lock, and before any call is answered.
	index atomic.Uint64
	// next is the result of nextChange, or nil if no caller waits.
	next atomic.Pointer[chan struct{}]

	// newest is the snapshot that a restart would need, or nil.
	newest atomic.Pointer[base.SnapshotInfo]

	files   *snapshot.Dir
	steps   atomic.Uint64 // the applied commands, and the reads of all restores
	saved   atomic.Uint64 // the writes of all snapshots
	pace    pace
	started time.Time
	// replayed is the highest index that a replay of discarded entries has reached.
	replayed atomic.Uint64
	// event calls a method of the engine.
	event func(func(*engine.Engine))
	// idle is closed when running becomes false. It is nil if no goroutine waits for that.
	idle chan struct{}
	// simulated is LaunchOptions.Jobs.
	simulated  *SimulatedJobs
	background sync.WaitGroup
	// fetch is the latest transfer of a snapshot to this member. While the group runs, only the
	// worker may use this field.
	fetch *fetching
	// failedFetches counts the transfers that have failed.
	failedFetches atomic.Uint64
}

// SimulatedJobs runs the slow functions of a runner on the runner's own goroutine.
type SimulatedJobs struct {
	// Spawn keeps a function for later.
	Spawn func(func())
	// Await calls the oldest of these functions, because the runner waits for them.
	Await func()
	// Now returns the simulated time. Clock is the time of the machine, which advances during Apply.
	Now, Clock func() time.Duration
}

// Connect gives the runner its ways to the engine: event calls one of its methods, and report tells it what was
// applied. jobs is nil unless the runner is simulated. Call it before the first task.
func (r *Runner) Connect(event func(func(*engine.Engine)), report func(engine.Applied), jobs *SimulatedJobs) {
	r.event, r.report, r.simulated = event, report, jobs
}

// Go runs a function on a goroutine for which Wait waits.
func (r *Runner) Go(f func()) { r.background.Go(f) }

// Hold keeps Wait from returning until release is called.
func (r *Runner) Hold() (release func()) {
	r.background.Add(1)
	return r.background.Done
}

// Prefetch begins to load the memory that the next task will need.
func (r *Runner) Prefetch() { r.machine.Prefetch() }

// IsPersistent reports whether the state machine keeps its state on disk.
func (r *Runner) IsPersistent() bool { return r.disk != nil }

// Index returns the last entry that the state includes.
func (r *Runner) Index() uint64 { return r.index.Load() }

// spawn runs a slow function.
func (r *Runner) spawn(f func()) {
	if r.simulated != nil {
		r.simulated.Spawn(f)
	} else {
		r.background.Go(f)
	}
}

// Files returns the snapshot files of the group.
func (r *Runner) Files() *snapshot.Dir { return r.files }

// DiskIndex returns the last entry that the machine's state on disk included when this member started.
func (r *Runner) DiskIndex() uint64 { return r.diskIndex }

// New returns a runner that has not touched its state machine. OpenGroup also sets up the state.
func New(machine AnyMachine, files *snapshot.Dir) *Runner {
	r := &Runner{machine: machine, files: files, started: time.Now()}
	if p := machine.Persistent(); p != nil {
		r.disk = &diskMachine{Persistent: p, arrived: make(chan struct{}, 1)}
	}
	return r
}

// Of returns the runner of a group that openGroup has made.
func Of(g *engine.Group) *Runner { return g.Runner().(*Runner) }

// Submit adds a task. mustRun means that no goroutine is performing tasks, so the caller must see to
// it that Run is called.
func (r *Runner) Submit(t engine.Task) (mustRun bool) {
	r.mu.Lock()
	if !r.running && r.err == nil && onlyReads(&t) {
		r.mu.Unlock() // all earlier tasks are done
		r.finishReads(t.Reads)
		return false
	}
	defer r.mu.Unlock()
	if t.Restore != nil {
		r.gate.expectRestore()
	}
	r.tasks = append(r.tasks, t)
	if r.disk != nil {
		notify.Send(r.disk.arrived)
	}
	mustRun, r.running = !r.running, true
	return mustRun
}

// Stop makes the runner end after the current command. The others are in the log, and can wait for the
// next start.
func (r *Runner) Stop(why error) { r.ended.CompareAndSwap(nil, &why) }

// Stopped returns the error of Stop, or nil.
func (r *Runner) Stopped() error {
	if why := r.ended.Load(); why != nil {
		return *why
	}
	return nil
}

// The activities of a runner.
const (
	DoingNothing int32 = iota
	doingWait
	doingApply
	doingCommit
	DoingSnapshot
	DoingRestore
	DoingWaitForJobs
)

// Doing returns the present activity.
func (r *Runner) Doing() int32 { return r.doing.Load() }

// Work returns a number that grows with all work of the state machine, and the highest index that a replay of
// discarded entries has reached.
func (r *Runner) Work() (done, replayed uint64) {
	return r.index.Load() + r.steps.Load() + r.saved.Load(), r.replayed.Load()
}

// Activity says what the state machine is doing at the moment, or "".
func (r *Runner) Activity() string {
	return [...]string{
		doingWait: "is waiting for a callback passed to Read or ReadStale to return", doingApply: "is in Apply",
		doingCommit: "is in Commit", DoingSnapshot: "is in Snapshot", DoingRestore: "is in Restore",
		DoingWaitForJobs: "must restore a snapshot, but is waiting for Sync, " +
			"or for a function returned by Snapshot or Digest, to finish",
	}[r.doing.Load()]
}

// change waits until no caller reads the state machine, and notes what the runner does with it. Call
// changed afterwards.
func (r *Runner) change(doing int32) {
	r.doing.Store(doingWait)
	r.gate.lock()
	r.doing.Store(doing)
}

func (r *Runner) changed() {
	r.doing.Store(DoingNothing)
	if next := r.next.Load(); next != nil {
		r.next.Store(nil)
		close(*next)
	}
	r.gate.unlock()
}

// NextChange returns a channel that is closed at the next change of the state. The caller must hold the
// read lock.
func (r *Runner) NextChange() <-chan struct{} {
	if r.next.Load() == nil {
		next := make(chan struct{})
		r.next.CompareAndSwap(nil, &next)
	}
	return *r.next.Load()
}

func onlyReads(t *engine.Task) bool {
	return len(t.Entries) == 0 && t.Restore == nil && t.Save == nil && t.Assemble == nil && t.Reserve == nil && t.Resume == nil && t.Digest == nil
}

// AnswersOf returns the number of calls that the task finishes.
func AnswersOf(t *engine.Task) int {
	n := len(t.Reads)
	for _, c := range t.Calls {
		if c != nil {
			n++
		}
	}
	return n
}

// finishReads takes the state lock for their callers. Otherwise the next batch could get it first, and they would wait for that too.
func (r *Runner) finishReads(reads []*engine.Call) {
	for _, c := range reads {
		if locked := r.gate.tryRLock(); locked {
			if passed := c.WantsLock.Swap(false); !passed {
				r.gate.rUnlock()
			}
		}
		c.Finish(nil)
	}
}

// Run performs tasks until none is left.
func (r *Runner) Run() {
	var tasks []engine.Task
	for {
		if r.disk != nil {
			r.gather()
		}
		r.mu.Lock()
		tasks, r.tasks = r.tasks, tasks[:0]
		if len(tasks) == 0 {
			r.running = false
			if r.idle != nil {
				close(r.idle)
				r.idle = nil
			}
			r.mu.Unlock()
			return
		}
		r.mu.Unlock()
		for rest := tasks; len(rest) > 0; {
			n := 1
			if r.shouldMerge() {
				n = merge(rest)
			}
			r.noteTaskStarts(rest[1:n])
			r.do(&rest[0])
			rest = rest[n:]
		}
		clear(tasks)
	}
}

// ReleaseMemory implements engine.Runner.
func (r *Runner) ReleaseMemory() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.tasks) == 0 {
		r.tasks = nil
	}
}

// Finish is called when an ended member has no tasks and jobs left. It waits until all running reads of the state
// have ended. Later reads return why.
func (r *Runner) Finish(why error) {
	if errors.Is(why, base.ErrRemoved) {
		_ = r.files.RemoveParts() // if this fails, they go with the rest of the group's data
	}
	r.files.UnpinAll()
	r.noteApplied()
	unmarked := r.markUnsynced()
	unstored := r.StoreCorruption() // the engine may have ended before the report
	r.closeMarks(unmarked == nil && unstored == nil)
	r.gate.lock()
	defer r.gate.unlock()
	r.readErr = why
}

// Discard is called instead of Finish if the group has never run.
func (r *Runner) Discard() { r.closeMarks(false) }

// Wait returns when no task and no slow function runs.
func (r *Runner) Wait() {
	r.mu.Lock()
	for r.running {
		if r.idle == nil {
			r.idle = make(chan struct{})
		}
		idle := r.idle
		r.mu.Unlock()
		<-idle
		r.mu.Lock()
	}
	r.mu.Unlock()
	r.background.Wait()
}

func (r *Runner) do(t *engine.Task) {
	if r.err == nil {
		r.err = r.perform(t)
		if r.err != nil {
			g, err := t.Group, r.err
			r.event(func(e *engine.Engine) { e.Remove(g, err) })
		}
	}
	if r.err != nil {
		for _, c := range slices.Concat(t.Calls, t.Reads) {
			if c != nil {
				c.Fail(r.err)
			}
		}
	}
}

// restoreFor restores the snapshot of a task, if it has one. d is the damage that this repairs, or nil.
func (r *Runner) restoreFor(t *engine.Task, d *corruption) error {
	if t.Restore == nil {
		return nil
	}
	restore := r.restore
	if d != nil {
		restore = r.restoreToRepair
	}
	if err := r.Stopped(); err != nil {
		return err
	} else if err := restore(t.Restore); err != nil {
		return err
	}
	r.report(engine.Applied{Group: t.Group, Index: t.Restore.Index, Urgent: true})
	if r.Corruption() == nil {
		r.shedRestored(t.Group, t.Restore)
	}
	return nil
}

// try performs the rest of a task.
func (r *Runner) try(t *engine.Task) error {
	if err := r.Stopped(); err != nil {
		return err
	}
	if len(t.Entries) > 0 {
		if err := r.applyInBatches(t); err != nil {
			return err
		}
		r.reportApplied(t)
	}
	r.finishReads(t.Reads)
	t.Reads = nil
	for range t.Digest.Sums() {
		r.digest(t.Group, t.Digest)
	}
	if t.Reserve != nil {
		r.files.Reserve(*t.Reserve)
	}
	if t.Assemble != nil {
		r.assemble(t.Group, t.Assemble)
	}
	if t.Save != nil {
		r.save(t.Group, t.Save)
	}
	return nil
}

// The runner sends the engine an urgent report after every reportEvery applied bytes. Each entry
// counts as its data plus entryOverhead bytes.
const (
	reportEvery   = 64 << 10
	EntryOverhead = 96
)

func (r *Runner) reportApplied(t *engine.Task) {
	urgent := false
	for _, e := range t.Entries {
		r.unreported += len(e.Data) + EntryOverhead
		urgent = urgent || e.Type != raftpb.EntryNormal // no further change of the members is accepted until this one is reported
	}
	urgent = urgent || r.unreported >= reportEvery
	if urgent {
		r.unreported = 0
	}
	r.report(engine.Applied{Group: t.Group, Index: t.Entries[len(t.Entries)-1].Index, Urgent: urgent})
}

// applyAll applies the entries and finishes their calls. After an error, or if the runner is stopped
// meanwhile, the task still holds the calls that were not finished.
func (r *Runner) applyAll(t *engine.Task) (err error) {
	began := r.beginBatch(t)
	r.change(doingApply)
	defer r.changed()
	locked, steps := r.clock(), r.steps.Load()
	var e *raftpb.Entry
	applied, answered, inApply := 0, 0, false
	defer func() {
		if reason := recover(); reason != nil && inApply {
			err = r.applyPanicked(e, reason)
		} else if reason != nil {
			err = fmt.Errorf("replica: at index %d: %w", e.Index, private.Panic("At", reason))
		}
		r.measure(began, locked, steps) // first, or admission would fill the new room by the old estimate
		r.pace.index.Store(e.Index)
		r.readErr = err
		if err != nil && applied > 0 {
			r.advance(t.Entries[applied-1].Index)
		}
		if r.disk == nil || err == nil {
			// Finish the calls of a task together, after its last Apply. Then the callers' next calls
			// arrive together, and share a write.
			r.finishCalls(t, answered, applied)
		}
	}()
	showsProgress := r.showsProgress()
	for i := range t.Entries {
		e = t.Entries[i]
		if i > 0 && r.startsTask(e.Index) {
			r.advance(e.Index - 1)
			r.finishCalls(t, answered, applied)
			answered = applied
		}
		if err := r.corruptionFor(t); err != nil {
			return err
		}
		var result any
		if t.Calls != nil && t.Calls[i] != nil {
			result = t.Calls[i].Result
		}
		if wire.IsCommand(e) && e.Index > r.diskIndex {
			r.steps.Add(1)
			inApply = false
			r.machine.At(e.Index, e.Term)
			inApply = true
			if err := r.machine.Apply(wire.CommandIn(e), wire.ReadTag(e.Data), result); err != nil {
				return r.machine.Failed(Failure{Index: e.Index, Command: wire.CommandIn(e), Reason: err})
			}
		}
		if err := r.corruptionFor(t); err != nil { // the result may come from the damage
			return err
		}
		if showsProgress {
			r.pace.index.Store(e.Index)
		}
		applied++
		if r.ended.Load() != nil {
			break
		}
	}
	r.advance(e.Index)
	if r.disk == nil || e.Index <= r.diskIndex {
		return nil
	}
	r.doing.Store(doingCommit)
	if err := r.commit(e.Index); err != nil {
		return fmt.Errorf("replica: committing up to index %d: %w", e.Index, r.noteLoss(err))
	}
	return r.corruptionFor(t)
}

// applyPanicked describes the current panic. Call it in the deferred function.
func (r *Runner) applyPanicked(e *raftpb.Entry, reason any) error {
	f := Failure{Index: e.Index, Command: wire.CommandIn(e), Reason: reason, Stack: private.Stack()}
	return private.Around(r.machine.Failed(f), reason, f.Stack)
}

func (r *Runner) advance(index uint64) { r.index.Store(max(r.index.Load(), index)) }

// finishCalls finishes the calls that wait for t.Entries[from:to].
func (r *Runner) finishCalls(t *engine.Task, from, to int) {
	for i := from; i < to; i++ {
		if t.Calls == nil || t.Calls[i] == nil {
			continue
		}
		c := t.Calls[i]
		t.Calls[i] = nil
		if c.Timeline != nil {
			c.Timeline.NoteApplied(r.clock())
		}
		if why := t.Group.Refusal(c.Context, t.Entries[i].Index); why != nil && c.Kind == engine.CallCommand {
			c.Fail(why)
		} else {
			c.Finish(nil)
		}
	}
}
