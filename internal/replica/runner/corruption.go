package runner

import (
	"cmp"
	"errors"
	"io"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/sys/notify"
)

// corruption is a period in which a runner keeps all calls away from its machine.
type corruption struct {
	*engine.Corruption
	over chan struct{} // closed when the period ends

	mu notify.Mutex // held while files change
	// stored: the mark is durable, or is not needed.
	stored bool
	// leftovers are corrupt snapshot files, whose room the next transfer needs. Any other may be the last intact copy.
	leftovers []string
}

func (r *Runner) newCorruption(cause error) *corruption {
	d := &engine.Corruption{Cause: cause, Mark: r.marks.Path(datadir.MarkCorrupt), Resumable: r.resumer() != nil}
	return &corruption{Corruption: d, over: make(chan struct{})}
}

// Corruption returns why the state cannot be used, or nil.
func (r *Runner) Corruption() error {
	if d := r.corruption.Load(); d != nil {
		return d.Corruption
	}
	return nil
}

// Repaired returns a channel that is closed when the present corruption ends, or nil if there is none.
func (r *Runner) Repaired() <-chan struct{} {
	if d := r.corruption.Load(); d != nil {
		return d.over
	}
	return nil
}

// corruptionFor is like Damage, but ignores the damage that a task repairs.
func (r *Runner) corruptionFor(t *engine.Task) error {
	if d := r.corruption.Load(); d != nil && d.Corruption != t.Repairs {
		return d.Corruption
	}
	return nil
}

// ReportDamage begins a period of damage, unless one lasts. Any goroutine may call it.
func (r *Runner) ReportDamage(cause error) {
	d := r.newCorruption(cmp.Or(cause, errors.New("the application reported corruption by calling ReportDamage")))
	r.swapCorruption(nil, d, func(e *engine.Engine) { e.StateCorrupt(r.group, d.Corruption) })
}

// swapCorruption changes the damage if it is the expected one. The engine learns of all changes in their order.
func (r *Runner) swapCorruption(expected, next *corruption, tell func(*engine.Engine)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if swapped := r.corruption.CompareAndSwap(expected, next); !swapped {
		return
	}
	r.event(tell)
	r.endFlaw()
	if expected != nil {
		close(expected.over)
	}
}

// noteLoss reports an error of the machine if it shows damage. It returns that error.
func (r *Runner) noteLoss(err error) error {
	if errors.Is(err, raft.ErrDataLoss) {
		r.ReportDamage(err)
	}
	return err
}

// StoreCorruption makes any damage durable.
func (r *Runner) StoreCorruption() error {
	d := r.corruption.Load()
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stored {
		return nil
	}
	err := r.marks.Set(datadir.MarkCorrupt, datadir.MarkRepairing, d.Cause)
	d.stored = err == nil
	return err
}

// DropLeftovers is called before a transfer to this member.
func (r *Runner) DropLeftovers() {
	if d := r.corruption.Load(); d != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		for _, name := range d.leftovers {
			_ = r.files.FS().Remove(name) // the transfer reports a lack of room
		}
		d.leftovers = nil
	}
}

// watched wraps Snapshot or Digest. The result reports damage, and gives no copy of a damaged state.
func (r *Runner) watched(source func() (func(io.Writer) error, error)) func() (func(io.Writer) error, error) {
	return func() (func(io.Writer) error, error) {
		if err := r.Corruption(); err != nil {
			return nil, err
		}
		write, err := source()
		err = private.Wrap(err)
		if write == nil {
			return nil, r.noteFailedRead(err)
		}
		return func(w io.Writer) error { return r.writeWatched(write, w) }, r.noteFailedRead(err)
	}
}

func (r *Runner) writeWatched(write func(io.Writer) error, w io.Writer) error {
	var ofWriter error
	err := write(WriterFunc(func(b []byte) (n int, err error) {
		if err = r.Corruption(); err == nil {
			n, err = w.Write(b)
		}
		ofWriter = cmp.Or(ofWriter, err)
		return n, err
	}))
	err = private.WrapAfter(ofWriter, err)
	if errors.Is(ofWriter, raft.ErrDataLoss) { // that says nothing about this state
		return cmp.Or(err, ofWriter)
	}
	loss := r.noteFailedRead(err)
	return cmp.Or(loss, r.Corruption())
}

// perform performs a task, or discards it if the state is damaged. An error ends the member.
func (r *Runner) perform(t *engine.Task) error {
	before := r.corruption.Load()
	switch {
	case t.Resume != nil && t.Resume.From != nil:
		return r.repairLate(before, t.Resume)
	case t.Resume != nil:
		r.resume(before, t.Resume)
		return nil
	case before != nil && t.Repairs != before.Corruption:
		if t.Restore != nil {
			r.gate.restored()
			r.skipRestore(t.Restore)
		}
		return r.discard(t)
	}
	err := r.restoreFor(t, before)
	if err != nil {
		err = r.failRestore(before, t.Restore, err)
	} else if err = r.try(t); err != nil {
		err = r.failTask(nil, err)
	} else {
		return nil
	}
	if err != nil {
		return err
	}
	return r.discard(t)
}

// failTask begins a period of damage if an error shows damage. It returns any other error.
func (r *Runner) failTask(before *corruption, err error) error {
	if !isLoss(err) || errors.Is(err, r.Stopped()) {
		return err
	}
	d := r.newCorruption(err)
	r.swapCorruption(before, d, func(e *engine.Engine) { e.StateCorrupt(r.group, d.Corruption) })
	return nil
}

func isLoss(err error) bool { return errors.Is(err, raft.ErrDataLoss) }

// discard ends a task without the machine.
func (r *Runner) discard(t *engine.Task) error {
	if err := r.Stopped(); err != nil {
		return err
	}
	g, why := t.Group, r.Corruption()
	for _, c := range t.Calls {
		if c == nil {
			continue
		}
		if c.Kind == engine.CallChange {
			c.Finish(nil)
		} else {
			_ = r.StoreCorruption() // first, because the caller may exit; the engine reports a failure
			c.Fail(why)
		}
	}
	r.finishReads(t.Reads) // Member.See waits for the good state, which is no older
	if len(t.Entries) > 0 {
		r.reportApplied(t)
	} else if t.Restore != nil {
		r.report(engine.Applied{Group: g, Index: t.Restore.Index, Urgent: true})
	}
	if t.Reserve != nil {
		r.files.Reserve(*t.Reserve)
	}
	for range t.Digest.Sums() {
		const unusedSum = 1
		digest := t.Digest
		r.event(func(e *engine.Engine) { e.Digested(g, digest, unusedSum, why) })
	}
	if info := t.Save; info != nil {
		r.event(func(e *engine.Engine) { e.Saved(g, info, base.ErrReplaced) })
	}
	return nil
}
