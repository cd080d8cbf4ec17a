package host

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/notify"
	"github.com/raft/raft/internal/oserr"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/raftlog"
)

// damage is a period in which a runner keeps all calls away from its machine.
type damage struct {
	*engine.Damage
	over chan struct{} // closed when the period ends

	mu notify.Mutex // held while files change
	// stored: the mark is durable, or is not needed.
	stored bool
	// leftovers are useless snapshot files, whose room the next transfer needs.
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

// ReportDamage implements replica.Member.ReportDamage.
func (m *Member) ReportDamage(cause error) { m.runner.ReportDamage(cause) }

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
	if errors.Is(ofWriter, raft.ErrDataLoss) { // that says nothing about this state
		return cmp.Or(err, ofWriter)
	}
	loss := r.noteFailedRead(err)
	return cmp.Or(loss, r.Damage())
}

// perform performs a task, or discards it if the state is damaged. An error ends the member.
func (r *Runner) perform(t *engine.Task) error {
	before := r.damage.Load()
	if t.Resume != nil {
		r.resume(before, t.Resume)
		return nil
	}
	if before != nil && !t.Mends {
		if t.Restore != nil {
			r.gate.restored()
		}
		return r.discard(t)
	}
	err := r.try(t)
	if !errors.Is(err, raft.ErrDataLoss) || errors.Is(err, r.stopped()) {
		return err
	}
	d := r.newDamage(err)
	if t.Restore != nil && r.disk != nil {
		d.Resumable = false
		d.leftovers = []string{r.files.Name(t.Restore.Index, t.Restore.Term)}
	}
	r.swapDamage(before, d, func(e *engine.Engine) { e.StateDamaged(r.group, d.Damage) })
	return r.discard(t)
}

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
		r.event(func(e *engine.Engine) { e.Saved(g, info, engine.ErrReplaced) })
	}
	return nil
}

// mend replaces a damaged state by the durable snapshot of another member.
func (r *Runner) mend(info *engine.SnapshotInfo) error {
	d := r.damage.Load()
	if err := r.despiteShortage(func() error { return r.beginRepair(d, info) }); err != nil {
		r.gate.restored()
		return err
	}
	if err := r.restore(info); err != nil {
		return stillDamaged(err)
	}
	if err := r.despiteShortage(r.endRepair); err != nil {
		return err
	}
	r.swapDamage(d, nil, func(e *engine.Engine) { e.Mended(r.group, info.Index) })
	return nil
}

// stillDamaged makes a restore that lacks disk space a failed repair, so that the member goes on voting and tries again.
// Only such an attempt shows how much a machine needs.
func stillDamaged(err error) error {
	if oserr.NoRoom(err) {
		return engine.AsDataLoss(err)
	}
	return err
}

const shortagePause = 250 * time.Millisecond

// despiteShortage repeats a step of a repair while it lacks room or file descriptors. A restart could do no more.
func (r *Runner) despiteShortage(step func() error) error {
	for first := true; ; first = false {
		err := step()
		mayPass := oserr.NoRoom(err) || oserr.NoDescriptors(err) || errors.Is(err, raftlog.ErrFull)
		if !mayPass || r.simulated != nil { // a simulated runner cannot wait
			return err
		}
		if first {
			r.group.Logger().Error("the repair of this member's corrupt state is waiting for free disk space or a "+
				"free file descriptor", "err", err)
		}
		time.Sleep(shortagePause)
		if why := r.stopped(); why != nil {
			return why
		}
	}
}

// beginRepair lets each start restore the snapshot.
func (r *Runner) beginRepair(d *damage, info *engine.SnapshotInfo) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	// The older snapshots may hold the damage. After a failure, the engine's own attempt follows.
	_ = errors.Join(r.files.KeepOnly([]*engine.SnapshotInfo{info}), r.files.FS().SyncDir(r.files.Path()))
	err := r.marks.set(markMending, markDamaged, d.Cause)
	d.stored = d.stored || err == nil
	d.leftovers = nil
	return err
}

// endRepair forgets the damage, once no crash can bring it back.
func (r *Runner) endRepair() error {
	if r.disk != nil {
		if err := call("Sync", r.disk.Sync); err != nil {
			return err
		}
	}
	if err := errors.Join(r.marks.clear(markFlawed), r.marks.clear(markMending)); err != nil {
		return err
	}
	return r.files.FS().SyncDir(r.marks.dir()) // an earlier attempt may have removed the mark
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
