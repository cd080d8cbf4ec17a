package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"sync"
	"time"

	"github.com/raft/raft/internal/prefetch"
	"github.com/raft/raft/raftpb"
)

// anyMachine is a Machine without its type parameters.
type anyMachine interface {
	// apply executes an encoded command. It stores the command's result in the variable that
	// result points to, unless result is nil. If strict is set, an unknown field is an error.
	apply(command []byte, strict bool, result any) error
	snapshot() (func(io.Writer) error, error)
	restore(io.Reader) error
	// persistent returns the state machine as a Persistent, or nil if its state is in memory.
	persistent() Persistent
	// prefetch begins to load the memory that apply will need.
	prefetch()
}

// typedMachine turns a Machine into an anyMachine.
type typedMachine[M Machine[C, R], C, R any] struct {
	machine M
	codec   codec[C]
}

func (t *typedMachine[M, C, R]) apply(command []byte, strict bool, result any) error {
	c, err := t.codec.decode(command, strict)
	if err != nil {
		return fmt.Errorf("replica: decoding a command: %w", err)
	}
	r := t.machine.Apply(c)
	if p, ok := result.(*R); ok {
		*p = r
	}
	return nil
}

func (t *typedMachine[M, C, R]) snapshot() (func(io.Writer) error, error) {
	return t.machine.Snapshot()
}

func (t *typedMachine[M, C, R]) prefetch() { prefetch.Object(t) }

func (t *typedMachine[M, C, R]) restore(r io.Reader) error { return t.machine.Restore(r) }

func (t *typedMachine[M, C, R]) persistent() Persistent {
	p, _ := any(t.machine).(Persistent)
	return p
}

// runner performs the tasks of a group in order. If they take little time, the worker calls
// runner.run directly. Otherwise the worker starts a goroutine for them, which ends when no tasks
// are left.
type runner struct {
	mu      sync.Mutex
	tasks   []task
	running bool
	// slow counts down the runs that must still get a goroutine of their own: see slowRuns.
	slow int

	machine   anyMachine
	disk      Persistent // the state machine if it keeps its state on disk, or else nil
	diskIndex uint64     // the last entry that the state on disk included when this member started
	// report tells the engine which entries were applied.
	report func(applied)
	// Only the goroutine that performs tasks changes these two fields.
	err        error // why the state machine cannot be used any more
	unreported int   // the bytes applied since the last urgent report

	// stateMu is write-locked while the state machine changes, and read-locked while callers read
	// it.
	stateMu sync.RWMutex
	// readErr is the error that reads return once the state machine has failed or the member has
	// ended. stateMu guards it.
	readErr error

	files *snapshotDir
	// event calls a method of the engine.
	event func(func(*engine))
	// idle receives a signal when running becomes false.
	idle sync.Cond
	// spawn runs a slow function. Outside simulations, it is background.Go.
	spawn      func(func())
	background sync.WaitGroup
	// fetch is the latest transfer of a snapshot to this member. While the group runs, only the
	// worker may use this field.
	fetch fetching
}

// fetching is the transfer of a snapshot to this member. done is closed when it has ended.
type fetching struct {
	cancel func()
	done   chan struct{}
}

func newRunner(machine anyMachine, files *snapshotDir) *runner {
	r := &runner{machine: machine, disk: machine.persistent(), files: files}
	r.idle.L = &r.mu
	r.spawn = r.background.Go
	return r
}

// submit adds a task. mustRun means that no goroutine is performing tasks, so the caller must call
// r.run. quick means that r.run will probably end soon, and needs no goroutine of its own.
func (r *runner) submit(t task) (mustRun, quick bool) {
	r.mu.Lock()
	if !r.running && r.err == nil && t.onlyReads() {
		r.mu.Unlock() // all earlier tasks are done
		finishAll(t.reads)
		return false, false
	}
	defer r.mu.Unlock()
	r.tasks = append(r.tasks, t)
	if r.running {
		return false, false
	}
	r.running = true
	if r.slow > 0 {
		r.slow--
		return true, false
	}
	return true, r.disk == nil && t.save == nil && t.restore == nil
}

const (
	// quickRun is the longest time that a worker should spend on the tasks of a group.
	quickRun = time.Millisecond
	// After one run of a group's tasks has taken longer than quickRun, the next slowRuns runs each
	// get a goroutine of their own.
	slowRuns = 100
)

// took records how long a worker has spent on tasks of the group. If d exceeds quickRun, the
// group's next tasks run on a goroutine of their own.
func (r *runner) took(d time.Duration) {
	if d > quickRun {
		r.mu.Lock()
		r.slow = slowRuns
		r.mu.Unlock()
	}
}

func (t *task) onlyReads() bool { return len(t.entries) == 0 && t.restore == nil && t.save == nil }

// answers returns the number of calls that the task finishes.
func (t *task) answers() int {
	n := len(t.reads)
	for _, c := range t.calls {
		if c != nil {
			n++
		}
	}
	return n
}

func finishAll(calls []*call) {
	for _, c := range calls {
		c.finish(nil)
	}
}

// run performs tasks until none is left.
func (r *runner) run() {
	var tasks []task
	for {
		r.mu.Lock()
		tasks, r.tasks = r.tasks, tasks[:0]
		if len(tasks) == 0 {
			r.running = false
			r.idle.Broadcast()
			r.mu.Unlock()
			return
		}
		r.mu.Unlock()
		for i := range tasks {
			r.do(&tasks[i])
		}
		clear(tasks)
	}
}

func (r *runner) releaseMemory() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.tasks) == 0 {
		r.tasks = nil
	}
}

// failReads waits until all running reads of the state have ended. Later reads return this error.
func (r *runner) failReads(why error) {
	r.stateMu.Lock()
	defer r.stateMu.Unlock()
	r.readErr = why
}

func (r *runner) wait() {
	r.mu.Lock()
	for r.running {
		r.idle.Wait()
	}
	r.mu.Unlock()
	r.background.Wait()
}

func (r *runner) do(t *task) {
	if r.err == nil {
		r.err = r.try(t)
		if r.err != nil {
			g, err := t.g, r.err
			r.event(func(e *engine) { e.remove(g, err) })
		}
	}
	if r.err != nil {
		for _, calls := range [][]*call{t.calls, t.reads} {
			for _, c := range calls {
				if c != nil {
					c.fail(r.err)
				}
			}
		}
	}
}

func (r *runner) try(t *task) error {
	if t.restore != nil {
		if err := r.restore(t.restore); err != nil {
			return err
		}
		r.report(applied{g: t.g, index: t.restore.Index, urgent: true})
	}
	if len(t.entries) > 0 {
		if err := r.applyAll(t); err != nil {
			return err
		}
		r.reportApplied(t)
	}
	finishAll(t.reads)
	t.reads = nil
	if t.save != nil {
		r.save(t.g, t.save)
	}
	return nil
}

// The runner sends the engine an urgent report after every reportEvery applied bytes. Each entry
// counts as its data plus entryOverhead bytes.
const (
	reportEvery   = 64 << 10
	entryOverhead = 96
)

func (r *runner) reportApplied(t *task) {
	urgent := false
	for _, e := range t.entries {
		r.unreported += len(e.Data) + entryOverhead
		urgent = urgent || e.Type != raftpb.EntryNormal // no further change of the members is accepted until this one is reported
	}
	if urgent = urgent || r.unreported >= reportEvery; urgent {
		r.unreported = 0
	}
	r.report(applied{g: t.g, index: t.entries[len(t.entries)-1].Index, urgent: urgent})
}

// commandIn returns an entry's command without its tag. For an empty entry, the result is empty.
func commandIn(e *raftpb.Entry) []byte {
	return e.Data[min(tagSize, len(e.Data)):len(e.Data):len(e.Data)]
}

// applyAll applies the entries and finishes their calls. After an error, the task still holds the
// calls that were not finished.
func (r *runner) applyAll(t *task) (err error) {
	r.stateMu.Lock()
	defer r.stateMu.Unlock()
	var e *raftpb.Entry
	applied := 0
	defer func() {
		if reason := recover(); reason != nil {
			err = &ApplyError{Index: e.Index, Command: commandIn(e), Reason: reason, Stack: debug.Stack()}
		}
		r.readErr = err
		if r.disk == nil || err == nil {
			// Finish all calls together, after the last Apply. Then the callers' next calls arrive
			// together, and share a write.
			for i := range applied {
				t.finish(i)
			}
		}
	}()
	for i := range t.entries {
		e = t.entries[i]
		var result any
		if t.calls != nil && t.calls[i] != nil {
			result = t.calls[i].result
		}
		if e.Type == raftpb.EntryNormal && len(e.Data) >= tagSize && e.Index > r.diskIndex {
			if err := r.machine.apply(commandIn(e), readTag(e.Data).strict(), result); err != nil {
				return &ApplyError{Index: e.Index, Command: commandIn(e), Reason: err}
			}
		}
		applied++
	}
	if r.disk == nil || e.Index <= r.diskIndex {
		return nil
	}
	if err := r.disk.Commit(e.Index); err != nil {
		return fmt.Errorf("replica: committing up to index %d: %w", e.Index, err)
	}
	return nil
}

// finish finishes the call that waits for entry i, if there is one.
func (t *task) finish(i int) {
	if t.calls != nil && t.calls[i] != nil {
		t.calls[i].finish(nil)
		t.calls[i] = nil
	}
}

func (r *runner) restore(info *snapshotInfo) error {
	r.stateMu.Lock()
	defer r.stateMu.Unlock()
	r.diskIndex = 0
	r.readErr = restoreSnapshot(context.Background(), r.files, info, r.machine)
	return r.readErr
}

// restoreSnapshot replaces the state machine's state by that of a snapshot.
func restoreSnapshot(ctx context.Context, files *snapshotDir, info *snapshotInfo, machine anyMachine) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("replica: restoring the snapshot at %d panicked: %v\n%s", info.Index, reason, debug.Stack())
		}
	}()
	disk := machine.persistent()
	if disk == nil {
		return files.restore(ctx, info, machine)
	}
	if err := disk.Commit(0); err != nil {
		return fmt.Errorf("replica: preparing to restore a snapshot: %w", err)
	}
	if err := files.restore(ctx, info, machine); err != nil {
		return err
	}
	if err := disk.Commit(info.Index); err != nil {
		return fmt.Errorf("replica: committing the snapshot at %d: %w", info.Index, err)
	}
	return nil
}

// save takes a snapshot, and writes it in the background while more commands are applied. If the
// machine keeps its state on disk, the snapshot may omit the state. So save first syncs such a
// machine.
func (r *runner) save(g *group, info *snapshotInfo) {
	write := func(io.Writer) error { return nil }
	if !info.stateless {
		var err error
		r.stateMu.RLock()
		write, err = takeSnapshot(r.machine)
		r.stateMu.RUnlock()
		if err != nil {
			r.event(func(e *engine) { e.saved(g, info, err) })
			return
		}
	}
	r.spawn(func() {
		saved, err := info, error(nil)
		if r.disk != nil {
			err = syncMachine(r.disk)
		}
		if err == nil {
			saved, err = r.files.save(info, write)
		}
		if err != nil {
			saved = info
		}
		r.event(func(e *engine) { e.saved(g, saved, err) })
	})
}

// syncMachine calls Sync. It returns a panic as an error, so that the other groups go on.
func syncMachine(disk Persistent) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("replica: Sync panicked: %v", reason)
		}
	}()
	return disk.Sync()
}

var errNoSnapshot = errors.New("replica: Snapshot returned no function")

// takeSnapshot calls Snapshot. A panic there does not damage the state, so it becomes an error.
func takeSnapshot(m anyMachine) (write func(io.Writer) error, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("replica: Snapshot panicked: %v", reason)
		}
	}()
	write, err = m.snapshot()
	if err == nil && write == nil {
		err = errNoSnapshot
	}
	return write, err
}
