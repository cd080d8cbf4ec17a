package kernel

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/sys/oserr"
)

// perform starts the work that the engine has decided on, and does not wait for it to end.
func (w *Worker) perform(out *engine.Output) {
	k := w.kernel
	for _, effect := range out.Effects {
		k.reachNamed(effect) // first, because the frames may need these addresses
	}
	for i := range out.Frames {
		if f := &out.Frames[i]; len(f.Bytes) > 0 {
			f.Bytes = k.network.Send(f.Route, f.Bytes)
		}
	}
	if out.Frugal {
		k.network.ReleaseMemory()
	}
	for _, b := range out.Batches {
		if b.Done == nil {
			b.Done = func(err error) { w.written(b, err) }
		}
		switch {
		case b.Piece:
			k.batches.SubmitAlone(&b.Batch, b.Done)
		case b.Urgent:
			k.batches.Submit(&b.Batch, b.Done)
		default:
			k.batches.SubmitLater(&b.Batch, b.Done)
		}
	}
	k.driver.Apply(w.index, out.Tasks)
	for _, effect := range out.Effects {
		k.perform(w, effect)
	}
	w.queueFetches(out.Fetches)
}

// written is called when the write of a batch has ended. What follows depends on err:
//   - nil: the engine learns that the batch is durable.
//   - A full disk: the batch waits in w.refused, and is written later.
//   - Any other error: the log accepts no more writes, so all groups end.
func (w *Worker) written(b *engine.Batch, err error) {
	if err != nil {
		if !w.refused.Take(b, err) {
			w.kernel.Event(func(e *engine.Engine) { e.RemoveAll(err) })
		}
		notify.Send(w.kernel.maybeFull) // only after refused.take, so that CheckRoom finds the batch
		return
	}
	if w.kernel.log.Full() != nil {
		notify.Send(w.kernel.maybeFull)
	}
	w.refused.Written(b)
	w.post(func(in *engine.Input) { in.Written = append(in.Written, b) })
}

// reachNamed gives the network the addresses that an effect names.
func (k *Kernel) reachNamed(e engine.Effect) {
	switch e := e.(type) {
	case engine.ViewChanged:
		k.network.Reach(e.View.Members.Removed, false)
		k.network.Reach(e.View.Members.Addresses, true)
	case engine.HostsNamed:
		k.network.Reach(e.Addresses, true)
	case engine.FounderNamed:
		k.network.Founded(e.Host, e.Address)
	}
}

// perform begins what an effect of the engine asks for. It does not wait until that is done.
func (k *Kernel) perform(w *Worker, e engine.Effect) {
	switch e := e.(type) {
	case engine.ViewChanged:
		k.driver.ViewChanged(e)
	case engine.HostsNamed, engine.FounderNamed: // reachNamed has passed the addresses on
	case engine.Identify:
		k.network.Identify(e.Address)
	case engine.SaveDirs:
		k.driver.Store(nil, func() { k.saveDirs(w, e.Dirs) })
	case engine.ExtentHeard:
		k.auditor.Note(e.Host, e.Extent)
		notify.Send(k.noted)
	case engine.StoreCompared:
		k.compared.Set(e.Group, e.UnixNano)
		notify.Send(k.noted)
	case engine.StoreFindings:
		w.storeFindings(e)
	case engine.ClearAttempt:
		k.driver.Store(e.Group, runner.Of(e.Group).ClearAttempt)
	case engine.StoreLoss:
		k.driver.Store(e.Group, func() {
			err := k.identity.StoreLoss(e)
			w.Event(func(en *engine.Engine) { en.LossStored(e, err) })
		})
	case engine.StoreCorruption:
		k.driver.Store(e.Group, func() {
			err := runner.Of(e.Group).StoreCorruption()
			w.Event(func(en *engine.Engine) { en.CorruptionStored(e.Group, err) })
		})
	case engine.BeginRepair:
		k.driver.Store(e.Group, func() { runner.Of(e.Group).ReportDamage(e.Cause) })
	case engine.FetchSnapshot:
		k.driver.Fetch(w, e)
	case engine.DropSnapshots:
		runner.Of(e.Group).NoteSnapshots(e.Keep)
		files := runner.Of(e.Group).Files()
		k.driver.Tidy(e.Group, func() error { return files.KeepOnly(e.Keep) })
	case engine.Unpin:
		k.driver.Tidy(e.Group, func() error {
			runner.Of(e.Group).Files().Unpin(e.Info)
			return nil
		})
	case engine.GroupHeld:
		k.Bootstrap()
	case engine.GroupEnded:
		runner.Of(e.Group).Stop(e.Err)
		k.driver.Ended(e)
	default:
		panic(fmt.Sprintf("replica: internal error: unexpected engine output of type %T", e))
	}
}

// saveDirs stores the directory ids of other hosts, and tells the worker's engine.
func (k *Kernel) saveDirs(w *Worker, dirs map[uint64]string) {
	err := k.identity.Note(dirs)
	if err != nil {
		k.network.Warn("failed to save the id of another member's data directory; "+
			"this host cannot communicate with that member until the id is saved", "err", err)
	}
	k.network.Verify()
	w.Event(func(e *engine.Engine) { e.DirsSaved(dirs, err) })
}

// BeforeFetch deletes the files that a transfer of Driver.Fetch replaces. No other transfer to the group may run.
func (w *Worker) BeforeFetch(e engine.FetchSnapshot) {
	r := runner.Of(e.Group)
	r.DropLeftovers()
	if e.Discard != nil {
		r.Files().Discard(e.Discard)
	}
}

// Fetched gives the engine the result of Driver.Fetch. `stopped` says that Driver.StopFetches was called meanwhile.
// size is that of the file as the sender has named it, or 0.
func (w *Worker) Fetched(e engine.FetchSnapshot, info *base.SnapshotInfo, size int64, err error, stopped bool) {
	if err != nil && stopped {
		err = fmt.Errorf("%w: %w", base.ErrSnapshotNotStored, errors.Join(cmp.Or(w.kernel.log.Full(), base.ErrFull), runner.Of(e.Group).Files().RemoveParts()))
	}
	if r := runner.Of(e.Group); err == nil && r.Corruption() != nil {
		r.MarkGood(info)
	}
	if oserr.NoRoom(err) || errors.Is(err, base.ErrFull) && !engine.IsObstruction(err) {
		err = &base.NoRoomError{Cause: err, Size: size}
	}
	w.Event(func(en *engine.Engine) { en.Fetched(e.Group, e.Info, info, err) })
}

// storeFindings performs an effect StoreFindings.
func (w *Worker) storeFindings(e engine.StoreFindings) {
	store := runner.Of(e.Group).NoteFindings(&e.Memory)
	w.kernel.driver.Store(e.Group, func() {
		if err := store(); err != nil {
			w.Event(func(en *engine.Engine) { en.FindingsNotStored(e.Group, err) })
		}
	})
}
