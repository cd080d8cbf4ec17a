package runner

import (
	"errors"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/restore"
	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// This file replaces a damaged state by a good snapshot. If any step fails, the next attempt repeats them all.

// repair replaces a damaged state by the durable snapshot of another member.
func (r *Runner) restoreToRepair(info *base.SnapshotInfo) error {
	d := r.corruption.Load()
	if err := r.repair(d, info); err != nil {
		return err
	}
	r.swapCorruption(d, nil, func(e *engine.Engine) { e.Repaired(r.group, info.Index) })
	return nil
}

// repairLate is like repair, but also applies the later entries that the runner has discarded.
func (r *Runner) repairLate(d *corruption, task *engine.Resumption) error {
	info := task.From
	if err := checkReplay(task.Log, info, task.Last); err != nil {
		return r.failRestore(d, info, base.AsDataLoss(err))
	}
	r.gate.expectRestore()
	if err := r.repair(d, info); err != nil {
		return r.failRestore(d, info, err)
	}
	r.shedRestored(r.group, info)
	for next := info.Index + 1; next <= task.Last; {
		entries, err := task.Log.Entries(next, task.Last+1, datadir.ReadPiece)
		if errors.Is(err, raft.ErrCompacted) {
			return nil // a snapshot of the leader has replaced the log, and its task follows
		} else if err == nil {
			err = r.applyInBatches(&engine.Task{Group: r.group, Entries: entries, Repairs: d.Corruption})
		}
		if err != nil {
			return r.failTask(d, err)
		}
		next += uint64(len(entries))
	}
	r.swapCorruption(d, nil, func(e *engine.Engine) { e.Repaired(r.group, info.Index) })
	return nil
}

// checkReplay returns an error unless a snapshot and the commands after it give the state at the index last.
func checkReplay(log *raftlog.Group, from *base.SnapshotInfo, last uint64) error {
	if term, err := log.Term(from.Index); err != nil || term != from.Term {
		return errors.Join(errors.New("the log does not continue the snapshot"), err)
	}
	if isAmidPieces(log, last) {
		return errMissedRestore
	}
	return datadir.EachEntry(log, from.Index+1, last, func(e *raftpb.Entry) error {
		if restore.IsLast(e) {
			return errMissedRestore
		}
		return nil
	})
}

// repair makes a snapshot the durable state of the machine.
func (r *Runner) repair(d *corruption, info *base.SnapshotInfo) error {
	if err := r.beginRepair(d, info); err != nil {
		r.gate.restored()
		return err
	}
	if err := r.restore(info); err != nil {
		return err
	}
	return r.endRepair()
}

// beginRepair lets each start restore the snapshot.
func (r *Runner) beginRepair(d *corruption, info *base.SnapshotInfo) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	// The older snapshots may hold the damage. After a failure, the engine's own attempt follows.
	_ = errors.Join(r.files.KeepOnly([]*base.SnapshotInfo{info}), r.files.FS().SyncDir(r.files.Path()))
	err := r.marks.Set(datadir.MarkRepairing, datadir.MarkCorrupt, d.Cause)
	d.stored = d.stored || err == nil
	d.leftovers = nil
	return err
}

// endRepair forgets the damage, once no crash can bring it back.
func (r *Runner) endRepair() error {
	if r.disk != nil {
		if err := call("Sync", r.disk.Sync); err != nil {
			return failedSync{err}
		}
	}
	if err := errors.Join(r.forgetUnsynced(), r.marks.Clear(datadir.MarkFlawed), r.marks.Clear(datadir.MarkRepairing)); err != nil {
		return err
	}
	if err := r.files.FS().SyncDir(r.marks.Dir()); err != nil { // an earlier attempt may have removed the mark
		return err
	}
	// Until now, a failure could bring back the mark of damage, and a start would distrust the snapshot without this one.
	_ = r.files.ForgetGood() // if it stays, it is still true
	return nil
}

// failedSync is the error of the Sync after a restore. Only another restore can make up for it.
type failedSync struct{ error }

func (e failedSync) Unwrap() error { return e.error }

// mayPass reports whether a repair should repeat its restore after an error, and keep its member running.
func mayPass(err error) bool {
	_, ofSync := errors.AsType[failedSync](err)
	return ofSync || oserr.NoRoom(err) || oserr.NoDescriptors(err) || errors.Is(err, raftlog.ErrFull)
}

// failRestore handles an error from the restore of a snapshot. It begins a new period of damage, or returns the error
// with which the member ends. The file stays, unless its own bytes are wrong.
func (r *Runner) failRestore(before *corruption, info *base.SnapshotInfo, err error) error {
	d := r.newCorruption(err)
	d.Resumable = false
	switch {
	case errors.Is(err, r.Stopped()):
		return err
	case errors.Is(err, base.ErrSnapshotCorrupt) && isLoss(err):
		d.leftovers = []string{r.files.Name(info.Index, info.Term)}
	case isLoss(err): // the cause may be the machine's disk, or the member that has written the snapshot
		d.Unrestored, d.Rejected = info, true
		r.MarkGood(info)
	case before != nil && mayPass(err): // only an attempt shows how much room a machine needs
		d.Unrestored = info
		if r.marks.Has(datadir.MarkRepairing) {
			d.Mark, d.stored = r.marks.Path(datadir.MarkRepairing), true
		} else if before.Mark == "" { // each start finds the cause again, and a mark would make it distrust the snapshot
			d.Mark, d.stored = "", true
		}
	default:
		return err
	}
	r.swapCorruption(before, d, func(e *engine.Engine) { e.StateCorrupt(r.group, d.Corruption) })
	return nil
}

// skipRestore keeps a snapshot whose task the runner discards.
func (r *Runner) skipRestore(info *base.SnapshotInfo) {
	r.MarkGood(info)
	r.mu.Lock() // so that the engine learns of the damage first
	defer r.mu.Unlock()
	r.event(func(e *engine.Engine) { e.NotRestored(r.group, info) })
}

// MarkGood lets the next start tell a snapshot from those that may hold the damage.
func (r *Runner) MarkGood(info *base.SnapshotInfo) {
	if err := r.files.MarkGood(info); err != nil {
		r.group.Logger().Warn("failed to record on disk that a snapshot is intact; after a restart, the repair may "+
			"need a new one", "index", info.Index, "err", err)
	}
}
