package replica

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/raft/raft/internal/prefetch"
)

// worker runs an engine. It passes events to the engine, and does what the engine decides.
type worker struct {
	host   *host
	engine *engine

	mu     sync.Mutex
	in     input
	closed bool
	wake   chan struct{}

	// These fields let worker.watch notice that a call of worker.apply takes too long.
	applying atomic.Uint64 // the number of the call in progress, or 0
	runs     atomic.Uint64 // the number of calls so far
	seen     uint64        // the value of w.applying at the last tick
	// own lists the runners whose tasks the worker performs on its own goroutine.
	own *runners
	// answered is the number of callers that recently got an answer. Many of them call again at
	// once, so worker.gather waits for up to this many calls.
	answered int

	idle  atomic.Bool // this worker does not need each tick on time (clock.go)
	ticks uint64      // the value of host.now at the last step

	refused refusedBatches
}

func newWorker(h *host) *worker {
	w := &worker{host: h, engine: newEngine(h.greeter.self, h.identity.dirOf), wake: make(chan struct{}, 1), own: &runners{}}
	w.engine.rests, w.engine.many, w.engine.load, w.engine.dialable = h.cfg.Quiesce, h.many, &h.load, h.cfg.isDialable
	return w
}

// post adds something to the engine's next input and wakes the worker. If the worker has ended,
// it adds nothing and returns false.
func (w *worker) post(add func(*input)) bool {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return false
	}
	add(&w.in)
	w.mu.Unlock()
	notify(w.wake)
	return true
}

func (w *worker) call(g *group, c *call) bool {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return false
	}
	w.in.calls = append(w.in.calls, groupCall{g: g, c: c})
	w.mu.Unlock()
	notify(w.wake)
	return true
}

// applied tells the engine what a state machine has applied. Only an urgent report wakes the
// worker. Other reports wait until the engine's next step.
func (w *worker) applied(a applied) {
	w.mu.Lock()
	if !w.closed {
		w.in.applied = append(w.in.applied, a)
	}
	w.mu.Unlock()
	if a.urgent {
		notify(w.wake)
	}
}

// event posts a function that calls a method of the engine. Like post, it returns false if the worker
// has ended.
func (w *worker) event(f func(*engine)) bool {
	return w.post(func(in *input) { in.events = append(in.events, f) })
}

// run passes inputs to the engine until ctx ends, or until worker.watch has moved this loop to
// another goroutine. Cancel ctx only after all groups have ended.
func (w *worker) run(ctx context.Context) {
	var in input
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
		w.perform(w.engine.step(&in))
		in.reset()
		w.noteIdle()
		if len(w.own.all) > 0 && !w.apply() {
			return
		}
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
	return len(w.in.calls)
}

// runners is a list of runners that have tasks. Several goroutines may call take at the same time.
type runners struct {
	all   []*runner
	taken atomic.Int64
}

func (rs *runners) take() *runner {
	if i := rs.taken.Add(1) - 1; i < int64(len(rs.all)) {
		return rs.all[i]
	}
	return nil
}

// start starts a goroutine for each runner that was not taken.
func (rs *runners) start() {
	for r := rs.take(); r != nil; r = rs.take() {
		go r.run()
	}
}

// apply performs the short tasks in w.own on this goroutine, which is faster than starting new
// goroutines. If the tasks take too long, worker.watch moves the worker's loop to a new goroutine.
// Then apply returns false, and this goroutine must not use the worker any more.
func (w *worker) apply() (mine bool) {
	run, own := w.runs.Add(1), w.own
	w.applying.Store(run)
	start := time.Now()
	for at := start; at.Sub(start) < quickRun; {
		r := own.take()
		if r == nil {
			break
		}
		r.run()
		now := time.Now()
		r.took(now.Sub(at))
		at = now
	}
	own.start()
	mine = w.applying.CompareAndSwap(run, 0)
	if mine {
		own.all = emptied(own.all)
		own.taken.Store(0)
	}
	return mine
}

// watch is called at every tick. If one call of worker.apply has lasted since the previous tick, a
// new goroutine takes over the loop. So a slow command delays neither heartbeats nor other groups.
func (w *worker) watch(ctx context.Context) {
	run := w.applying.Load()
	if run != 0 && run == w.seen && w.applying.CompareAndSwap(run, 0) {
		w.own.start()
		w.own = &runners{}
		w.host.running.Go(func() { w.run(ctx) })
	}
	w.seen = run
}

// end refuses all further input, and fails the calls that the engine has not got yet.
func (w *worker) end() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	for _, c := range w.in.calls {
		c.c.fail(ErrClosed)
	}
}

func (in *input) reset() {
	*in = input{
		frames: emptied(in.frames), calls: emptied(in.calls), written: emptied(in.written), applied: emptied(in.applied), events: emptied(in.events),
	}
}

// maxKept is the size in bytes up to which a slice is reused. Larger slices are freed, so that the
// memory for a burst is not tied up for ever.
const maxKept = 1 << 20

// emptied returns s without its elements, to be used again. It returns nil if s is too large.
func emptied[S ~[]E, E any](s S) S {
	clear(s)
	return reused(s)
}

// reused does the same as emptied, but does not clear the elements. Use it for elements without
// pointers.
func reused[S ~[]E, E any](s S) S {
	var e E
	if cap(s)*int(unsafe.Sizeof(e)) > maxKept {
		return nil
	}
	return s[:0]
}

// perform starts the work that the engine has decided on, and does not wait for it to end. Short
// tasks are only added to w.own; worker.apply performs them afterwards.
func (w *worker) perform(out *output) {
	for _, effect := range out.effects {
		named(effect, w.host.reach) // first, because the frames may need these addresses
	}
	for i := range out.frames {
		if f := &out.frames[i]; len(f.buf) > 0 {
			w.host.send(f.route, f.buf)
		}
	}
	for _, b := range out.batches {
		if b.done == nil {
			b.done = func(err error) { w.written(b, err) }
		}
		if b.urgent {
			w.host.writer.Submit(&b.Batch, b.done)
		} else {
			w.host.writer.SubmitLater(&b.Batch, b.done)
		}
	}
	for i, t := range out.tasks {
		if next := prefetch.Ahead(out.tasks, i); next != nil {
			prefetch.Object(next.g.runner)
		}
		w.answered += t.answers()
		r := t.g.runner
		r.machine.prefetch()
		switch mustRun, quick := r.submit(t); {
		case !mustRun:
		case quick:
			w.own.all = append(w.own.all, r)
		default:
			go r.run()
		}
	}
	for _, effect := range out.effects {
		w.host.perform(w, effect)
	}
}

// written is called when the write of a batch has ended. What follows depends on err:
//   - nil: the engine learns that the batch is durable.
//   - A full disk: the batch waits in w.refused, and is written later.
//   - Any other error: the log accepts no more writes, so all groups end.
func (w *worker) written(b *batch, err error) {
	if err != nil {
		if !w.refused.take(b, err) {
			w.host.event(func(e *engine) { e.removeAll(err) })
		}
		notify(w.host.maybeFull) // only after refused.take, so that host.watchRoom finds the batch
		return
	}
	if w.host.log.Full() != nil {
		notify(w.host.maybeFull)
	}
	w.refused.written(b)
	w.post(func(in *input) { in.written = append(in.written, b) })
}
