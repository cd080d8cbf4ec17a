package runner

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/admission"
	"github.com/raft/raft/internal/replica/engine"
)

// pace is what admission knows of the machine. Only the goroutine that performs tasks changes it.
type pace struct {
	index, taken     atomic.Uint64
	takenAt, endedAt atomic.Int64
	meter            admission.Meter
}

// showsProgress reports whether to store the index after each command, and not only after the batch. That store would
// slow very quick commands.
func (r *Runner) showsProgress() bool {
	return r.disk == nil && r.pace.meter.Cost().Mean >= time.Microsecond
}

// clock returns a steady time.
func (r *Runner) clock() time.Duration {
	if r.simulated != nil {
		return r.simulated.Clock()
	}
	return time.Since(r.started)
}

// Epoch returns the time at which the clock of Pace was 0.
func (r *Runner) Epoch() time.Time { return r.started }

// shouldMerge reports whether the waiting tasks should become one, to share a cost that each batch has.
//
// On disk, that cost is the Commit. In memory, it is the wait for read functions: the reads of each task get the state
// lock before the next task does, so reads that lie between commands would run one after the other.
//
// Without such a cost, merging does harm. The reads of merged tasks wait for all their commands, so one slow command
// would delay the reads before it.
func (r *Runner) shouldMerge() bool { return r.disk != nil || r.delayedByReads }

// noteTaskStarts keeps the first indexes of the tasks that were merged into the present one. In memory, applyAll
// answers the earlier commands at these points, so that merging makes no answer wait for a later, slow command.
// On disk, all answers must wait for the Commit.
func (r *Runner) noteTaskStarts(merged []engine.Task) {
	r.taskStarts = nil
	if r.disk != nil {
		return
	}
	for i := range merged {
		if entries := merged[i].Entries; len(entries) > 0 {
			r.taskStarts = append(r.taskStarts, entries[0].Index)
		}
	}
}

func (r *Runner) startsTask(index uint64) bool {
	_, found := slices.BinarySearch(r.taskStarts, index)
	return found
}

// applyInBatches applies the entries of a task, usually all together.
func (r *Runner) applyInBatches(t *engine.Task) error {
	for from := 0; from < len(t.Entries); {
		batch := *t
		batch.Entries = t.Entries[from:]
		if t.Calls != nil {
			batch.Calls = t.Calls[from:]
			batch.Entries = batch.Entries[:r.batchSize(batch.Calls)]
		}
		if err := r.applyAll(&batch); err != nil {
			return err
		}
		if err := r.Stopped(); err != nil {
			return err // some entries may not be applied
		}
		from += len(batch.Entries)
	}
	return nil
}

func (r *Runner) batchSize(calls []*engine.Call) int {
	return r.pace.meter.Cost().BatchSize(len(calls), func(i int) time.Duration {
		if calls[i] == nil {
			return 0
		}
		return max(0, calls[i].Deadline()-r.clock())
	})
}

// beginBatch returns the clock.
func (r *Runner) beginBatch(t *engine.Task) time.Duration {
	now := r.clock()
	if r.disk != nil {
		r.pace.takenAt.Store(int64(now))
		r.pace.taken.Store(t.Entries[len(t.Entries)-1].Index)
	}
	return now
}

// measure is called after a batch. It gets the clock from before and after the wait for reads, and the steps from before.
func (r *Runner) measure(began, locked time.Duration, steps uint64) {
	ended := r.clock()
	b := admission.Batch{Commands: int(r.steps.Load() - steps), Reads: locked - began, Apply: ended - locked}
	r.delayedByReads = b.Reads > b.Apply
	if r.disk != nil {
		b.Commit = min(b.Apply, r.disk.took)
		b.Apply -= b.Commit
	}
	r.pace.endedAt.Store(int64(ended))
	r.pace.meter.Note(b)
}

// Pace implements engine.Runner.
func (r *Runner) Pace() admission.Machine {
	p := &r.pace
	m := admission.Machine{
		Index: p.index.Load(), EndedAt: time.Duration(p.endedAt.Load()),
		Taken: p.taken.Load(), TakenAt: time.Duration(p.takenAt.Load()), Cost: p.meter.Cost(),
	}
	if r.simulated != nil {
		m.Now = r.simulated.Now()
	} else {
		m.Now = r.clock()
	}
	return m
}

// TimeLeft implements engine.Runner.
func (r *Runner) TimeLeft(c *engine.Call) (_ time.Duration, limited bool) {
	switch ctx := c.Context.(type) {
	case context.Context:
		deadline, limited := ctx.Deadline()
		return time.Until(deadline), limited
	case interface{ TimeLeft() time.Duration }: // in a simulation
		return ctx.TimeLeft(), true
	}
	return 0, false
}
