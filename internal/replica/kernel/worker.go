package kernel

import (
	"sync"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/sys/notify"
)

// Worker collects the input of an engine, and passes its output on. Any goroutine may add input.
type Worker struct {
	kernel *Kernel
	index  int
	engine *engine.Engine

	mu     sync.Mutex
	in     engine.Input
	closed bool
	wake   chan struct{} // receives a signal when a step is due

	taken   engine.Input // the input of the current step
	refused datadir.RefusedBatches
}

// Step gives the engine its input, and begins the work that it decides on. addTicks completes that input first.
func (w *Worker) Step(addTicks func(*engine.Input)) {
	w.mu.Lock()
	w.taken, w.in = w.in, w.taken
	w.mu.Unlock()
	addTicks(&w.taken)
	w.perform(w.engine.Step(&w.taken))
	w.taken.Reset()
}

// Engine returns the engine. Only the goroutine that calls Step may use it.
func (w *Worker) Engine() *engine.Engine { return w.engine }

// Refused returns the batches that wait for room in the log.
func (w *Worker) Refused() *datadir.RefusedBatches { return &w.refused }

// Due receives a signal when a step is due.
func (w *Worker) Due() <-chan struct{} { return w.wake }

// Wake makes a step due, although there is no input.
func (w *Worker) Wake() { notify.Send(w.wake) }

// CatchUp gives the engine the ticks that have passed. Call it in the function that Step gets.
func (w *Worker) CatchUp(in *engine.Input, ticks uint64) { w.engine.CatchUp(in, ticks, w.perform) }

// post adds something to the engine's next input and wakes the worker. If the worker has ended,
// it adds nothing and returns false.
func (w *Worker) post(add func(*engine.Input)) bool {
	added := w.addInput(add)
	if added {
		notify.Send(w.wake)
	}
	return added
}

func (w *Worker) addInput(add func(*engine.Input)) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.closed {
		add(&w.in)
	}
	return !w.closed
}

// Call posts a call. It returns false if the worker has ended.
func (w *Worker) Call(g *engine.Group, c *engine.Call) bool {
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
func (w *Worker) applied(a engine.Applied) {
	a.Urgent = a.Urgent || a.Group.HoldsCommands() || a.Group.IsRationed()
	w.mu.Lock()
	if !w.closed {
		w.in.Applied = append(w.in.Applied, a)
	}
	w.mu.Unlock()
	if a.Urgent {
		notify.Send(w.wake)
	}
}

// Event posts a function that calls a method of the engine. Like post, it returns false if the worker
// has ended.
func (w *Worker) Event(f func(*engine.Engine)) bool {
	return w.post(func(in *engine.Input) { in.Events = append(in.Events, f) })
}

// WaitingCalls returns the number of calls that the next step will get.
func (w *Worker) WaitingCalls() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.in.Calls)
}

// End refuses all further input, and fails the calls that the engine has not got yet.
func (w *Worker) End() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	for _, c := range w.in.Calls {
		c.Call.Fail(base.ErrClosed)
	}
}
