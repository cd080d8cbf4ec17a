package host

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/notify"
	"github.com/raft/raft/internal/prefetch"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/reuse"
)

// worker runs an engine. It passes events to the engine, and does what the engine decides.
type worker struct {
	host   *Host
	engine *engine.Engine

	mu     sync.Mutex
	in     engine.Input
	closed bool
	wake   chan struct{}

	appliers appliers
	runnable []*Runner // in worker.perform: the runners that need an applier
	// answered is the number of callers that recently got an answer. Many of them call again at
	// once, so worker.gather waits for up to this many calls.
	answered int

	idle  atomic.Bool // this worker does not need each tick on time (clock.go)
	ticks uint64      // the value of Host.now at the last step

	refused RefusedBatches
}

// newWorker returns the worker with this index, among all those of the host.
func newWorker(h *Host, index, all int) *worker {
	e := engine.New(engine.Config{
		Self: h.greeter.Self, Dirs: h.identity.DirOf, Dialable: h.cfg.isDialable, Rests: h.cfg.Quiesce, Many: h.many,
		Worker: uint64(index), Workers: uint64(all), Load: &h.load, Contact: h.contact, VerifyTicks: uint64(h.cfg.VerifyEvery / h.cfg.Tick),
		Synced: h.greeter.Extents.Synced, Tick: h.cfg.Tick, Warnings: h.warnings, Usage: h.usage, Received: func(id uint64) uint64 { return h.transport.Received(id) },
	})
	return &worker{
		host: h, engine: e, wake: make(chan struct{}, 1),
		appliers: appliers{spawn: h.running.Go, done: h.ctx.Done(), wake: make(chan struct{}, 1)},
	}
}

// post adds something to the engine's next input and wakes the worker. If the worker has ended,
// it adds nothing and returns false.
func (w *worker) post(add func(*engine.Input)) bool {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return false
	}
	add(&w.in)
	w.mu.Unlock()
	notify.Send(w.wake)
	return true
}

func (w *worker) call(g *engine.Group, c *engine.Call) bool {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return false
	}
	w.in.Calls = append(w.in.Calls, engine.GroupCall{Group: g, Call: c})
	w.mu.Unlock()
	notify.Send(w.wake)
	return true
}

// applied tells the engine what a state machine has applied. Only an urgent report wakes the
// worker. Other reports wait until the engine's next step.
func (w *worker) applied(a engine.Applied) {
	w.mu.Lock()
	if !w.closed {
		w.in.Applied = append(w.in.Applied, a)
	}
	w.mu.Unlock()
	if a.Urgent {
		notify.Send(w.wake)
	}
}

// event posts a function that calls a method of the engine. Like post, it returns false if the worker
// has ended.
func (w *worker) event(f func(*engine.Engine)) bool {
	return w.post(func(in *engine.Input) { in.Events = append(in.Events, f) })
}

// run passes inputs to the engine until ctx ends. Cancel ctx only after all groups have ended.
func (w *worker) run(ctx context.Context) {
	var in engine.Input
	for {
		select {
		case <-w.wake:
		case <-ctx.Done():
			w.end()
			return
		}
		w.gather()
		w.mu.Lock()
		in, w.in = w.in, in
		w.mu.Unlock()
		w.catchUp(&in)
		w.perform(w.engine.Step(&in))
		in.Reset()
		w.noteIdle()
	}
}

// worker.gather stops waiting when no new call has arrived for gatherPause. It also stops after
// gatherYields attempts, which take longer than that: inside testing/synctest, the clock stands still.
const (
	gatherPause  = 10 * time.Microsecond
	gatherYields = 200
)

// gather yields to callers that have just got an answer, so that the next step handles their next
// calls together. Otherwise the first of these calls would be written alone, and the other calls
// would have to wait until that write is durable.
func (w *worker) gather() {
	runtime.Gosched()
	calls := w.waitingCalls()
	if calls == 0 {
		return
	}
	for last, yields := time.Now(), 0; calls < w.answered && time.Since(last) < gatherPause && yields < gatherYields; yields++ {
		runtime.Gosched()
		if n := w.waitingCalls(); n > calls {
			calls, last, yields = n, time.Now(), 0
		}
	}
	w.answered = 0
}

func (w *worker) waitingCalls() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.in.Calls)
}

// end refuses all further input, and fails the calls that the engine has not got yet.
func (w *worker) end() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	for _, c := range w.in.Calls {
		c.Call.Fail(engine.ErrClosed)
	}
}

// perform starts the work that the engine has decided on, and does not wait for it to end.
func (w *worker) perform(out *engine.Output) {
	for _, effect := range out.Effects {
		NamedAddresses(effect, w.host.transport.Reach) // first, because the frames may need these addresses
	}
	for i := range out.Frames {
		if f := &out.Frames[i]; len(f.Bytes) > 0 {
			f.Bytes = w.host.transport.Send(f.Route, f.Bytes)
		}
	}
	if out.Frugal {
		w.host.transport.ReleaseMemory()
	}
	for _, b := range out.Batches {
		if b.Done == nil {
			b.Done = func(err error) { w.written(b, err) }
		}
		switch {
		case b.Piece:
			w.host.writer.SubmitAlone(&b.Batch, b.Done)
		case b.Urgent:
			w.host.writer.Submit(&b.Batch, b.Done)
		default:
			w.host.writer.SubmitLater(&b.Batch, b.Done)
		}
	}
	for i, t := range out.Tasks {
		if next := prefetch.Ahead(out.Tasks, i); next != nil {
			prefetch.Object(RunnerOf(next.Group))
		}
		w.answered += answersOf(&t)
		r := RunnerOf(t.Group)
		r.machine.Prefetch()
		if mustRun := r.Submit(t); mustRun {
			w.runnable = append(w.runnable, r)
		}
	}
	if len(w.runnable) > 0 {
		w.appliers.add(w.runnable)
		w.runnable = reuse.Emptied(w.runnable)
	}
	for _, effect := range out.Effects {
		w.host.perform(w, effect)
	}
}

// written is called when the write of a batch has ended. What follows depends on err:
//   - nil: the engine learns that the batch is durable.
//   - A full disk: the batch waits in w.refused, and is written later.
//   - Any other error: the log accepts no more writes, so all groups end.
func (w *worker) written(b *engine.Batch, err error) {
	if err != nil {
		if !w.refused.Take(b, err) {
			w.host.event(func(e *engine.Engine) { e.RemoveAll(err) })
		}
		notify.Send(w.host.maybeFull) // only after refused.take, so that Host.watchRoom finds the batch
		return
	}
	if w.host.log.Full() != nil {
		notify.Send(w.host.maybeFull)
	}
	w.refused.Written(b)
	w.post(func(in *engine.Input) { in.Written = append(in.Written, b) })
}

// IsFor reports whether a worker gets this frame. Each worker gets the frames for its groups, and
// all signs of life.
func IsFor(f *wire.Frame, worker, workers int) bool {
	return WorkerOf(f.Group, workers) == worker || f.Kind == wire.FrameAlive || f.Kind == wire.FrameMissing
}
