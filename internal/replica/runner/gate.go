package runner

import (
	"context"
	"io"
	"slices"
	"sync"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/sys/notify"
)

// gate keeps apart the calls of a machine that must not overlap. The table is in docs/program/state-machine.md, and package
// calltable asserts it. Each call passes the gate in one of these ways:
//
//   - A change (At, Apply, Commit, Restore) has the state lock for writing, and a read has it for reading.
//   - Snapshot and Digest have the turn to copy. They run on the runner's goroutine, or during a read.
//   - Their functions and Sync belong to a job, which begins before the call of Snapshot or Digest.
//   - Restore waits until all jobs have ended. Once it is expected, no job begins that it would interrupt.
//
// A job calls its function before any other method of the machine, and waits for nothing at the gate. So the machine
// may hold a lock until then.
type gate struct {
	stateLock

	mu   sync.Mutex
	work *gateWork // nil while all its fields would be zero
}

type gateWork struct {
	jobs     int
	restores int  // the number of restores that are expected or running
	copying  bool // Snapshot or Digest is running
	// interrupt is closed while restores is not 0.
	interrupt chan struct{}
	// changed is closed at the next update. It is nil if no goroutine waits.
	changed chan struct{}
}

// update calls change with the mutex held, and wakes the goroutines that wait.
func (g *gate) update(change func(*gateWork)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.work == nil {
		g.work = &gateWork{interrupt: make(chan struct{})}
	}
	w := g.work
	change(w)
	if w.changed != nil {
		close(w.changed)
		w.changed = nil
	}
	if w.jobs == 0 && w.restores == 0 && !w.copying {
		g.work = nil
	}
}

// nextUpdate returns a channel that is closed at the next update. The mutex must be held.
func (w *gateWork) nextUpdate() <-chan struct{} {
	if w.changed == nil {
		w.changed = make(chan struct{})
	}
	return w.changed
}

// expectRestore interrupts the jobs. That must happen as soon as the runner gets the task: an earlier Apply or
// Commit may wait for a lock that a job holds.
func (g *gate) expectRestore() {
	g.update(func(w *gateWork) {
		w.restores++
		if w.restores == 1 {
			close(w.interrupt)
		}
	})
}

// restored undoes expectRestore.
func (g *gate) restored() {
	g.update(func(w *gateWork) {
		w.restores--
		if w.restores == 0 {
			w.interrupt = make(chan struct{})
		}
	})
}

// runningJobs returns nil if no job runs. Otherwise the result is closed when that may have changed.
func (g *gate) runningJobs() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.work == nil || g.work.jobs == 0 {
		return nil
	}
	return g.work.nextUpdate()
}

// Job is work with the machine that goes on beside the runner.
type Job struct {
	gate *gate
	// interrupt is closed when a restore waits for the job. It is nil if the restore lets the job finish.
	interrupt <-chan struct{}
	// write is the function of Snapshot or Digest. It is nil before job.copy, and once it was called.
	write func(io.Writer) error
}

// beginJob begins a job that a restore interrupts. It fails if one is expected already.
func (g *gate) beginJob() (j *Job, err error) {
	g.update(func(w *gateWork) {
		if w.restores > 0 {
			err = base.ErrReplaced
			return
		}
		w.jobs++
		j = &Job{gate: g, interrupt: w.interrupt}
	})
	return j, err
}

// beginWholeJob begins a job that a restore lets finish. Only the runner's goroutine may call it.
func (g *gate) beginWholeJob() *Job {
	g.update(func(w *gateWork) { w.jobs++ })
	return &Job{gate: g}
}

// copy calls Snapshot or Digest, once no other such call runs. The state must not change meanwhile.
func (j *Job) copy(ctx context.Context, snapshot func() (func(io.Writer) error, error)) (err error) {
	g := j.gate
	g.mu.Lock()
	for g.work.copying {
		changed := g.work.nextUpdate()
		g.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
		g.mu.Lock()
	}
	g.work.copying = true
	g.mu.Unlock()
	defer g.update(func(w *gateWork) { w.copying = false })
	j.write, err = take(snapshot)
	return err
}

// Interrupted returns base.ErrReplaced if a restore waits for the job.
func (j *Job) Interrupted() error {
	if notify.IsClosed(j.interrupt) {
		return base.ErrReplaced
	}
	return nil
}

// A job notices an interruption after at most interruptEvery bytes.
const interruptEvery = 64 << 10

// WriteState calls the function of the job, if it has one. The writer fails once the job is interrupted.
func (j *Job) WriteState(w io.Writer) error {
	write := j.write
	if write == nil {
		return nil
	}
	j.write = nil
	err := write(WriterFunc(func(b []byte) (written int, _ error) {
		for piece := range slices.Chunk(b, interruptEvery) {
			if err := j.Interrupted(); err != nil {
				return written, err
			}
			n, err := w.Write(piece)
			written += n
			if err != nil {
				return written, err
			}
		}
		return written, nil
	}))
	if why := j.Interrupted(); why != nil {
		return why // the function may have ignored the error of its writer
	}
	return err
}

// End ends the job. If its function was not called, that is because of the error, and its writer fails with that.
func (j *Job) End(why error) {
	if j.write != nil {
		release(j.write, why)
	}
	j.gate.update(func(w *gateWork) { w.jobs-- })
}

// WriterFunc turns a function into an io.Writer.
type WriterFunc func([]byte) (int, error)

// Write calls f.
func (f WriterFunc) Write(b []byte) (int, error) { return f(b) }

// Interruption returns a channel that is closed when a restore waits for the job.
func (j *Job) Interruption() <-chan struct{} { return j.interrupt }

// BeginJob begins a job that a restore interrupts. It fails if one is expected already.
func (r *Runner) BeginJob() (*Job, error) { return r.gate.beginJob() }

// SnapshotFor gives a job the function of the machine's Snapshot. The caller must have the state lock.
func (r *Runner) SnapshotFor(ctx context.Context, j *Job) error {
	return j.copy(ctx, r.watched(r.machine.Snapshot))
}
