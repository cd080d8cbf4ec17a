package runner

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
)

// After a failed fsync, the system may drop the data, still return them from its cache, and let the next fsync succeed.
// A restart of the process changes nothing about that. So once Sync or Commit has failed, the machine's files never
// again stand in for the log, until Restore has written them anew:
//
//   - The mark MarkUnsynced remembers the failure. The process may end before it can write that mark, or even see the
//     error. So each Sync and Commit is marked in advance, and counts as failed until it has succeeded.
//   - Each snapshot holds the whole state, like that of a machine in memory. Only these let the log be compacted.
//   - Once Sync works again, a start restores such a snapshot, and then removes the mark.
//
// Until another Sync succeeds, the files are no worse than after any crash: Applied names a commit that they wholly have.
// Afterwards, it may lie beyond the dropped data. So Sync is called again only once a whole snapshot is durable, and
// MarkResynced says so in advance. A start that finds that mark without such a snapshot treats the state as corrupt.
//
// The member goes on serving meanwhile, because a full disk may strike all members at once.

// unsynced describes the failure after which the machine's files may lack commits.
type unsynced struct {
	cause error
	// marked: MarkUnsynced is durable. resynced: so is MarkResynced.
	marked, resynced atomic.Bool
	// hasWhole: so is a snapshot with the whole state, at the index wholeAt.
	hasWhole atomic.Bool
	wholeAt  atomic.Uint64
}

// unsynced returns nil unless the machine's files may lack commits.
func (r *Runner) unsynced() *unsynced {
	if r.disk == nil {
		return nil
	}
	return r.disk.unsynced.Load()
}

// readUnsynced learns at a start whether an earlier process has seen a failure.
func (r *Runner) readUnsynced() error {
	cause, err := r.marks.Unsynced()
	if cause != nil && r.disk != nil {
		u := &unsynced{cause: cause}
		resynced, snapshot, err := r.marks.Resynced()
		u.resynced.Store(resynced)
		u.wholeAt.Store(snapshot)
		r.disk.unsynced.Store(u)
		return err
	}
	return err
}

// followRollback is called at a start. Only version 0.14 writes a snapshot without the state after a whole one that a
// failure has caused. It has then made the files the only copy, so they must serve for the next whole snapshot.
func (r *Runner) followRollback(usable []*base.SnapshotInfo) error {
	u := r.unsynced()
	if u == nil || !u.resynced.Load() || len(usable) == 0 {
		return nil
	}
	if newest := usable[len(usable)-1]; !newest.Stateless || newest.Index < u.wholeAt.Load() {
		return nil
	}
	u.resynced.Store(false)
	return r.marks.Clear(datadir.MarkResynced)
}

// noteFailedWrite is called with each result of Sync and Commit, and returns it. Damage has its own mark.
func (r *Runner) noteFailedWrite(err error) error {
	if err == nil || isLoss(err) || errors.Is(err, base.ErrSafeToRetry) {
		return err
	}
	if first := r.disk.unsynced.CompareAndSwap(nil, &unsynced{cause: err}); first && r.event != nil {
		r.event(func(e *engine.Engine) { e.SetUnsynced(r.group, true) })
	}
	_ = r.markUnsynced() // each snapshot and the member's end try again
	return err
}

// markUnsynced makes any such failure durable.
func (r *Runner) markUnsynced() error {
	u := r.unsynced()
	if u == nil || u.marked.Load() {
		return nil
	}
	err := r.marks.Write(datadir.MarkUnsynced, u.cause)
	u.marked.Store(err == nil)
	return err
}

// forgetUnsynced is called when a restored state is durable.
func (r *Runner) forgetUnsynced() error {
	if r.disk == nil {
		return nil
	} else if r.unsynced() == nil {
		return r.marks.EndSync() // a Sync that has found damage has left its mark
	}
	r.unsynced().resynced.Store(false)
	if err := r.marks.ClearUnsynced(); err != nil {
		r.unsynced().marked.Store(false)
		return err
	}
	r.disk.unsynced.Store(nil)
	if r.event != nil {
		r.event(func(e *engine.Engine) { e.SetUnsynced(r.group, false) })
	}
	return nil
}

// callSync calls Sync. After an earlier failure, its success proves nothing.
func (r *Runner) callSync() (err error) {
	if r.unsynced() == nil && !has[rewriter](r.disk.Persistent) {
		defer func() {
			if !isLoss(err) && r.markUnsynced() == nil { // otherwise only this mark remembers the failure
				_ = r.marks.EndSync() // the next Sync and the member's end try again
			}
		}()
		if err := r.marks.BeginSync(); err != nil {
			return fmt.Errorf("%w: %w", engine.ErrSyncNotBegun, err)
		}
	}
	return r.noteFailedWrite(call("Sync", r.disk.Sync))
}

// rewriter has the method that replica.Rewriter adds.
type rewriter interface{ RewritesUnsynced() }

// syncFiles returns nil if the machine's files durably hold all earlier commits.
func (r *Runner) syncFiles() error {
	if r.unsynced() == nil {
		if err := r.callSync(); err != nil {
			return err
		}
	}
	if u := r.unsynced(); u != nil { // a Commit beside that Sync may have got its error
		return fmt.Errorf("replica: the state machine's files may lack commits, because of an earlier failure: %w", u.cause)
	}
	return nil
}

// sync returns nil if a restart needs no entries before a snapshot, once that has its name.
func (r *Runner) sync(info *base.SnapshotInfo) error {
	if err := r.Corruption(); err != nil || r.disk == nil {
		return err
	}
	if info.Stateless {
		return r.noteLoss(r.syncFiles())
	}
	if u := r.unsynced(); u != nil && !u.resynced.Load() {
		if !u.hasWhole.Load() {
			return r.markUnsynced() // savedWhole follows
		}
		return r.noteLoss(r.resync(u))
	}
	if err := r.noteLoss(r.callSync()); err != nil {
		return err
	}
	return r.markUnsynced()
}

// savedWhole is called when a snapshot with the whole state has its name. Only the first one since a failure precedes its Sync.
// Otherwise a crash between the two would leave MarkResynced without a snapshot. The file stays after an error, for the next attempts.
func (r *Runner) savedWhole(index uint64) error {
	u := r.unsynced()
	if u == nil || u.resynced.Load() {
		return nil
	}
	u.wholeAt.Store(index)
	u.hasWhole.Store(true)
	if err := r.Corruption(); err != nil {
		return err
	}
	return r.noteLoss(r.resync(u))
}

// resync calls Sync for the first time since a failure, or again while it keeps failing.
func (r *Runner) resync(u *unsynced) error {
	if err := r.markUnsynced(); err != nil {
		return err
	}
	err := r.marks.WriteResynced(u.wholeAt.Load())
	if err == nil {
		err = r.callSync()
	}
	if err != nil {
		_ = r.marks.Clear(datadir.MarkResynced) // if it stays, a start errs on the safe side
		return err
	}
	u.resynced.Store(true)
	return nil
}

var errNoRewrite = base.AsDataLoss(fmt.Errorf("%w or missing, and the state machine's files may lack commits, because its "+
	"Sync or Commit has failed or was interrupted (if you know that they are complete, delete replica.unsynced-* in the data directory)", base.ErrSnapshotCorrupt))

// prepareRewrite is called at a start, with the newest snapshot if it is whole, and the error of Applied. It reports whether
// to restore that snapshot. While Sync keeps failing, the files count as after any crash, because Restore would fail on that disk too.
func (r *Runner) prepareRewrite(whole *base.SnapshotInfo, applied error) (rewrite bool) {
	u := r.unsynced()
	switch {
	case u == nil || whole == nil:
		return false
	case u.resynced.Load() || applied != nil:
		return true
	}
	u.wholeAt.Store(whole.Index)
	err := r.resync(u)
	return err == nil || isLoss(err)
}

// lacksRewrite reports whether the machine's files may hide dropped data, and no snapshot can replace them.
func (r *Runner) lacksRewrite(usable []*base.SnapshotInfo) bool {
	u := r.unsynced()
	return u != nil && u.resynced.Load() && newestIfWhole(usable) == nil
}

// rewritten is called at a start, when the machine has restored a snapshot. It fails only if the state is damaged.
func (r *Runner) rewritten() error {
	if r.unsynced() == nil {
		return nil
	}
	if err := r.callSync(); isLoss(err) {
		return err
	} else if err == nil {
		_ = r.forgetUnsynced() // the next start tries again
	}
	return nil
}
