package simhost

import (
	"time"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftlog"
)

// writer is a kernel.LogWriter whose writes begin and end when the simulator says so. It treats all batches as urgent.
type writer struct {
	// waiting are the batches for the next write. writing are those of the current write.
	waiting, writing []pendingBatch
	beganAt          int // the last tick before the current write
	submitted        int // the number of batches so far
	attempted        int // the number of batches whose write has ended, with or without success
	stats            raftlog.Stats
}

type pendingBatch struct {
	batch *raftlog.Batch
	done  func(error)
}

func (w *writer) Submit(b *raftlog.Batch, done func(error)) {
	w.waiting = append(w.waiting, pendingBatch{batch: b, done: done})
	w.submitted++
}

func (w *writer) SubmitAlone(b *raftlog.Batch, done func(error)) { w.Submit(b, done) }
func (w *writer) SubmitLater(b *raftlog.Batch, done func(error)) { w.Submit(b, done) }

func (w *writer) begin(now int) bool {
	w.writing, w.waiting, w.beganAt = w.waiting, nil, now
	return len(w.writing) > 0
}

func (w *writer) end(log *raftlog.Log, took time.Duration) error {
	batches := make([]*raftlog.Batch, len(w.writing))
	for i, b := range w.writing {
		batches[i] = b.batch
	}
	log.WriteEach(hooks.Key{}, batches, func(i int, err error) { w.writing[i].done(err) })
	_ = log.Write() // confirms that write, as a raftlog.Writer does after a pause
	w.attempted, w.writing = w.attempted+len(w.writing), nil
	w.stats.Writes, w.stats.Time = w.stats.Writes+1, w.stats.Time+took
	return log.Err()
}

// statsAt returns the simulated times of the writes at a tick. The current write counts its whole ticks.
func (w *writer) statsAt(now int) raftlog.Stats {
	stats := w.stats
	if len(w.writing) > 0 {
		stats.Waiting = time.Duration(now-w.beganAt-1) * tick
	}
	return stats
}
