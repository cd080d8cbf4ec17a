package host

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/sys/notify"
)

// damage is a period in which a runner keeps all calls away from its machine.
type damage struct {
	*engine.Damage
	over chan struct{} // closed when the period ends

	mu notify.Mutex // held while files change
	// stored: the mark is durable, or is not needed.
	stored bool
	// leftovers are corrupt snapshot files, whose room the next transfer needs. Any other may be the last intact copy.
	leftovers []string
}

func (r *Runner) newDamage(cause error) *damage {
	d := &engine.Damage{Cause: cause, Mark: r.marks.path(markDamaged), Resumable: r.resumer() != nil}
	return &damage{Damage: d, over: make(chan struct{})}
}

// Damage returns why the state cannot be used, or nil.
func (r *Runner) Damage() error {
	if d := r.damage.Load(); d != nil {
		return d.Damage
	}
	return nil
}

// damageFor is like Damage, but ignores the damage that a task repairs.
func (r *Runner) damageFor(t *engine.Task) error {
	if d := r.damage.Load(); d != nil && d.Damage != t.Mends {
		return d.Damage
	}
	return nil
}

// ReportDamage implements replica.Member.ReportDamage.
func (m *Member) ReportDamage(cause error) { m.runner.ReportDamage(private.Wrap(cause)) }

// ReportDamage begins a period of damage, unless one lasts. Any goroutine may call it.
func (r *Runner) ReportDamage(cause error) {
	d := r.newDamage(cmp.Or(cause, errors.New("the application reported corruption by calling ReportDamage")))
	r.swapDamage(nil, d, func(e *engine.Engine) { e.StateDamaged(r.group, d.Damage) })
}

// swapDamage changes the damage if it is the expected one. The engine learns of all changes in their order.
func (r *Runner) swapDamage(expected, next *damage, tell func(*engine.Engine)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if swapped := r.damage.CompareAndSwap(expected, next); !swapped {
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

// storeDamage makes any damage durable.
func (r *Runner) storeDamage() error {
	d := r.damage.Load()
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stored {
		return nil
	}
	err := r.marks.set(markDamaged, markMending, d.Cause)
	d.stored = err == nil
	return err
}

// dropLeftovers is called before a transfer to this member.
func (r *Runner) dropLeftovers() {
	if d := r.damage.Load(); d != nil {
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
		if err := r.Damage(); err != nil {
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
	err := write(writerFunc(func(b []byte) (n int, err error) {
		if err = r.Damage(); err == nil {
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
	return cmp.Or(loss, r.Damage())
}

// perform performs a task, or discards it if the state is damaged. An error ends the member.
func (r *Runner) perform(t *engine.Task) error {
	before := r.damage.Load()
	switch {
	case t.Resume != nil && t.Resume.From != nil:
		return r.mendLate(before, t.Resume)
	case t.Resume != nil:
		r.resume(before, t.Resume)
		return nil
	case before != nil && t.Mends != before.Damage:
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
func (r *Runner) failTask(before *damage, err error) error {
	if !isLoss(err) || errors.Is(err, r.stopped()) {
		return err
	}
	d := r.newDamage(err)
	r.swapDamage(before, d, func(e *engine.Engine) { e.StateDamaged(r.group, d.Damage) })
	return nil
}

func isLoss(err error) bool { return errors.Is(err, raft.ErrDataLoss) }

// discard ends a task without the machine.
func (r *Runner) discard(t *engine.Task) error {
	if err := r.stopped(); err != nil {
		return err
	}
	g, why := t.Group, r.Damage()
	for _, c := range t.Calls {
		if c == nil {
			continue
		}
		if c.Kind == engine.CallChange {
			c.Finish(nil)
		} else {
			_ = r.storeDamage() // first, because the caller may exit; the engine reports a failure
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

// See calls f, unless the state machine has failed, the member has ended or refuses answers, or ctx ends while the
// machine is being changed or mended. No command is applied while f runs.
func (m *Member) See(ctx context.Context, f func()) error {
	for {
		if d := m.runner.damage.Load(); d != nil {
			select {
			case <-d.over:
			case <-m.ended:
				return m.err
			case <-ctx.Done():
				return &waitError{cause: m.whyEnded(ctx), why: m.explain()}
			}
		}
		err := m.seeUndamaged(ctx, forProgram, f)
		if _, damaged := err.(*engine.Damage); !damaged {
			return err
		}
	}
}
