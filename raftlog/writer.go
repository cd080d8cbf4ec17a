package raftlog

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/core/hooks"
)

// Writer combines the batches of many goroutines: the batches that arrive during one write are all
// written together by the next one.
type Writer struct {
	log *Log

	mu      sync.Mutex
	wake    sync.Cond
	waiting []submitted
	// writeNow is set if the waiting batches must be written at once. A timer sets it for SubmitLater.
	writeNow bool
	later    *time.Timer
	closed   bool
	done     chan struct{}

	// confirming is true while a timer runs that will call Log.confirmLast.
	confirming atomic.Bool
}

type submitted struct {
	batch *Batch
	done  func(error)
	alone bool
}

// NewWriter returns a Writer for the log, and starts its goroutine. Call Close to stop it.
func NewWriter(log *Log) *Writer {
	w := &Writer{log: log, done: make(chan struct{})}
	w.wake.L = &w.mu
	w.later = time.AfterFunc(maxSubmitDelay, w.submitDelayEnds)
	go w.run()
	return w
}

// Submit queues a batch and returns at once. Batches are written in the order of the calls. After
// the write, the Writer's goroutine calls done(nil) if the batch is durable, and done(err) if not.
// done must be quick, because the next write waits for it. The batch may be used again once done is
// called.
func (w *Writer) Submit(b *Batch, done func(error)) {
	w.submit(submitted{batch: b, done: done}, true)
}

// SubmitAlone is like Submit, but the batch is written by itself instead of being combined with other
// queued batches. Use it for large batches, to save disk space: each write must fit into a single log file,
// so combining large batches can leave up to half of each file unused.
func (w *Writer) SubmitAlone(b *Batch, done func(error)) {
	w.submit(submitted{batch: b, done: done, alone: true}, true)
}

// maxSubmitDelay is how long a batch from SubmitLater waits for other batches.
const maxSubmitDelay = 2 * time.Millisecond

// SubmitLater is like Submit, for a batch that is not urgent. The batch waits up to 2 ms for the next
// Submit, so that both can share one write and sync.
func (w *Writer) SubmitLater(b *Batch, done func(error)) {
	w.submit(submitted{batch: b, done: done}, false)
}

func (w *Writer) submit(s submitted, writeNow bool) {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		s.done(ErrClosed)
		return
	}
	defer w.mu.Unlock()
	w.waiting = append(w.waiting, s)
	w.writeNow = w.writeNow || writeNow
	if w.writeNow {
		w.wake.Signal()
	} else if len(w.waiting) == 1 {
		w.later.Reset(maxSubmitDelay)
	}
}

func (w *Writer) submitDelayEnds() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writeNow = len(w.waiting) > 0
	w.wake.Signal()
}

// Close writes all submitted batches, and stops the Writer's goroutine. It does not close the log.
func (w *Writer) Close() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.wake.Signal()
	<-w.done
	w.log.confirmLast()
}

func (w *Writer) run() {
	defer close(w.done)
	var work []submitted
	var batches []*Batch
	for {
		work = w.next(work[:0])
		if len(work) == 0 {
			return
		}
		for _, s := range work {
			batches = append(batches, s.batch)
		}
		w.log.WriteEach(hooks.Key{}, batches, func(i int, err error) { work[i].done(err) })
		clear(work)
		clear(batches)
		batches = batches[:0]
		w.confirmLater()
	}
}

// WriteEach is only for the simulation of package replica, and not part of the API. It is one write of a Writer, and
// calls done with the result of each batch, in their order.
func (l *Log) WriteEach(_ hooks.Key, batches []*Batch, done func(i int, err error)) {
	err := l.write(batches)
	refused := err != nil && l.Err() == nil
	for i := range batches {
		if refused && len(batches) > 1 {
			// One of the batches caused the error. Write each alone, so the others succeed.
			err = l.write(batches[i : i+1])
		}
		done(i, err)
	}
}

// confirmAfter is the pause between a write and the empty frame that proves it durable (see
// Log.confirm). Often the next batch is submitted right after a write. Without the pause, that
// batch would have to wait until the empty frame is written.
const confirmAfter = 10 * time.Millisecond

func (w *Writer) confirmLater() {
	if w.confirming.CompareAndSwap(false, true) {
		time.AfterFunc(confirmAfter, func() {
			w.confirming.Store(false)
			w.log.confirmLast()
		})
	}
}

// next waits until there are batches to write, and returns those of the next write. After Close, it returns the
// remaining batches, and nothing in later calls. The Writer reuses the given slice as its queue.
func (w *Writer) next(spare []submitted) []submitted {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.closed && !w.writeNow {
		w.wake.Wait()
	}
	work, n := w.waiting, len(w.waiting)
	if i := slices.IndexFunc(work, func(s submitted) bool { return s.alone }); i >= 0 {
		n = max(i, 1)
	}
	w.waiting = append(spare, work[n:]...)
	w.writeNow = n < len(work)
	clear(work[n:])
	return work[:n]
}
