package host

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/raft/raft/internal/replica/engine"
)

// After a failed fsync, the system may drop the data, still return them from its cache, and let the next fsync succeed.
// A restart of the process changes nothing about that. So once Sync or Commit has failed, the machine's files never
// again stand in for the log, until Restore has written them anew:
//
//   - The mark markUnsynced remembers the failure.
//   - Each snapshot holds the whole state, like that of a machine in memory. Only these let the log be compacted.
//   - A start restores such a snapshot, and then removes the mark.
//
// The member goes on serving meanwhile, because a full disk may strike all members at once.

// ErrSafeToRetry is replica.ErrSafeToRetry.
var ErrSafeToRetry = errors.New("replica: the state machine has lost no write")

// unsynced describes the failure after which the machine's files may lack commits.
type unsynced struct {
	cause error
	// marked: the mark is durable. persists: a later Sync has failed too, and none has succeeded since.
	marked, persists atomic.Bool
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
	cause, err := r.marks.read(markUnsynced)
	if cause != nil && r.disk != nil {
		r.disk.unsynced.Store(&unsynced{cause: cause})
	}
	return err
}

// noteFailedWrite is called with each result of Sync and Commit, and returns it. Damage has its own mark.
func (r *Runner) noteFailedWrite(err error) error {
	if err == nil || isLoss(err) || errors.Is(err, ErrSafeToRetry) {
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
	err := r.marks.write(markUnsynced, u.cause)
	u.marked.Store(err == nil)
	return err
}

// forgetUnsynced is called when a restored state is durable.
func (r *Runner) forgetUnsynced() error {
	if r.unsynced() == nil {
		return nil
	}
	if err := r.marks.clear(markUnsynced); err != nil {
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
func (r *Runner) callSync() error {
	earlier := r.unsynced()
	err := r.noteFailedWrite(call("Sync", r.disk.Sync))
	if earlier != nil {
		earlier.persists.Store(err != nil)
	}
	return err
}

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
func (r *Runner) sync(info *engine.SnapshotInfo) error {
	if err := r.Damage(); err != nil || r.disk == nil {
		return err
	}
	if info.Stateless {
		return r.noteLoss(r.syncFiles())
	}
	if err := r.noteLoss(r.callSync()); err != nil {
		return err
	}
	return r.markUnsynced()
}

// probeSync takes the place of a snapshot while Sync keeps failing, so that the whole state is not written in vain.
// It reports whether it has taken over the job.
func (r *Runner) probeSync(g *engine.Group, j *job, info *engine.SnapshotInfo) (begun bool) {
	if u := r.unsynced(); u == nil || !u.persists.Load() || info.Stateless {
		return false
	}
	r.spawn(func() {
		err := cmp.Or(r.sync(info), engine.ErrReplaced) // after the latter, the engine asks again
		j.end(err)
		r.event(func(e *engine.Engine) { e.Saved(g, info, err) })
	})
	return true
}

var errNoRewrite = engine.AsDataLoss(fmt.Errorf("%w or missing, and the state machine's files may lack commits, because its "+
	"Sync or Commit has failed (if you know that they are complete, delete replica.unsynced-* in the data directory)", engine.ErrSnapshotDamaged))

// lacksRewrite reports whether a start may have lost the snapshot that was to replace the machine's files. Since that
// snapshot, Sync has succeeded, so Applied may be beyond the dropped data. lost is the error if no snapshot is usable.
func (r *Runner) lacksRewrite(lost error, usable []*engine.SnapshotInfo) bool {
	if r.unsynced() == nil || newestIfWhole(usable) != nil {
		return false
	}
	var newest string // the names of the files ascend with their indexes
	if n := len(usable); n > 0 {
		newest = r.files.Name(usable[n-1].Index, usable[n-1].Term)
	}
	return lost != nil || slices.ContainsFunc(r.files.Corrupt(usable), func(name string) bool { return name > newest })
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
