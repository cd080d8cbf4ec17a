package runner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/restore"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// This file is for machines that check all that they read. They can serve with a part of their state damaged.

// resumer has the method that replica.Resumer adds.
type resumer interface{ ResumeDamaged() (uint64, error) }

// resumer returns the machine if it is one, or else nil.
func (r *Runner) resumer() resumer {
	if r.disk == nil {
		return nil
	}
	m, _ := r.disk.Persistent.(resumer)
	return m
}

// flaw lets the first reports of a lasting flaw wait for the repair to begin.
type flaw struct {
	waiting context.Context
	end     context.CancelFunc
}

// endFlaw needs the mutex.
func (r *Runner) endFlaw() {
	if r.flaw != nil {
		r.flaw.end()
		r.flaw = nil
	}
}

// ReportFlaw waits for the repair to begin, until ctx ends or the flaw has lasted for the patience. It ignores errors
// of the mark, because the machine finds its flaws again.
func (r *Runner) ReportFlaw(ctx context.Context, patience time.Duration, cause error) {
	if r.Stopped() != nil || r.Corruption() != nil {
		return
	}
	cause = private.Wrap(cause)
	f, isNew := r.noteFlaw(ctx, patience, cause)
	if isNew {
		_ = r.marks.Write(datadir.MarkFlawed, cause)
	} else if cause == nil {
		_ = r.marks.Clear(datadir.MarkFlawed)
	}
	r.event(func(e *engine.Engine) { e.StateFlawed(r.group, cause) })
	if f != nil {
		<-f.waiting.Done()
	}
}

func (r *Runner) noteFlaw(ctx context.Context, patience time.Duration, cause error) (_ *flaw, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if cause == nil {
		r.endFlaw()
	}
	isNew = r.flaw == nil && errors.Is(cause, raft.ErrDataLoss)
	if isNew {
		waiting, end := context.WithTimeout(ctx, patience)
		r.flaw = &flaw{waiting: waiting, end: end}
	}
	return r.flaw, isNew
}

// noteFailedRead is noteLoss for Snapshot, Digest and Pin. For a resumer, their errors show only a flaw.
func (r *Runner) noteFailedRead(err error) error {
	if r.resumer() == nil {
		return r.noteLoss(err)
	}
	if errors.Is(err, raft.ErrDataLoss) {
		r.event(func(e *engine.Engine) { e.StateFlawed(r.group, err) })
	}
	return err
}

// resume ends a period of damage, if the machine can apply the entries that were discarded.
func (r *Runner) resume(d *corruption, task *engine.Resumption) {
	index, err := r.catchUp(task)
	if err == nil {
		err = r.syncFiles() // the log may be cut up to a snapshot that is newer than the machine's files
	}
	if err == nil {
		err = r.lowerMark(d)
	}
	if err != nil {
		r.event(func(e *engine.Engine) { e.NotResumed(r.group, err) })
		return
	}
	r.swapCorruption(d, nil, func(e *engine.Engine) { e.Resumed(r.group, index) })
}

// lowerMark replaces the mark of damage by that of a flaw.
func (r *Runner) lowerMark(d *corruption) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	err := r.marks.Set(datadir.MarkFlawed, datadir.MarkCorrupt, d.Cause)
	d.stored = d.stored || err == nil
	return err
}

// rewind takes the machine back to its last commit, and checks that the log goes on from there.
func (r *Runner) rewind(log *raftlog.Group) (index uint64, err error) {
	err = call("ResumeDamaged", func() (err error) {
		index, err = r.resumer().ResumeDamaged()
		return err
	})
	if err != nil {
		return 0, err
	}
	if _, err := log.Term(index); err != nil {
		return 0, fmt.Errorf("cannot replay the log from the state machine's last committed index (%d): %w", index, err)
	}
	return index, datadir.CheckDropped(r.files, log, index)
}

var errMissedRestore = errors.New("the state machine cannot catch up by replaying the log, because the missed " +
	"entries include the restore of a backup")

// isAmidPieces reports whether a restore is passing through the log at an index. The engine of a damaged member has not
// followed its pieces, so it cannot complete it.
func isAmidPieces(log *raftlog.Group, index uint64) bool {
	last, _ := log.Entries(index, index+1, datadir.ReadPiece) // a log is never cut between pieces
	return len(last) > 0 && wire.IsPiece(last[0]) && !restore.IsLast(last[0])
}

// catchUp returns the index that the machine has reached.
func (r *Runner) catchUp(task *engine.Resumption) (uint64, error) {
	r.change(doingApply)
	defer r.changed()
	index, err := r.rewind(task.Log)
	if err != nil {
		return 0, err
	}
	if isAmidPieces(task.Log, task.Last) {
		return 0, errMissedRestore
	}
	if err := datadir.EachEntry(task.Log, index+1, task.Last, r.applyDiscarded); err != nil {
		return 0, err
	}
	r.diskIndex = max(index, task.Last)
	r.advance(r.diskIndex)
	r.readErr = nil
	return r.diskIndex, nil
}

func (r *Runner) applyDiscarded(e *raftpb.Entry) error {
	if err := r.Stopped(); err != nil {
		return err
	}
	if restore.IsLast(e) {
		return errMissedRestore
	}
	r.steps.Add(1)
	r.replayed.Store(max(r.replayed.Load(), e.Index))
	if wire.IsCommand(e) {
		err := guard("Apply", func() error {
			r.machine.At(e.Index, e.Term)
			return r.machine.Apply(wire.CommandIn(e), wire.ReadTag(e.Data), nil)
		})
		if err != nil {
			return err
		}
	}
	return r.commit(e.Index)
}
