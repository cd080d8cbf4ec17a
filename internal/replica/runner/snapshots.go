package runner

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/restore"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/wire"
)

// restore replaces the state, as soon as all jobs have ended. Submit has interrupted them.
func (r *Runner) restore(info *base.SnapshotInfo) error {
	defer r.gate.restored()
	r.awaitJobs()
	if err := r.Stopped(); err != nil {
		return err
	}
	r.files.UnpinAll()
	r.change(DoingRestore)
	defer r.changed()
	r.index.Store(info.Index)
	if r.disk != nil {
		r.diskIndex = info.Index
	}
	step := func() error {
		r.steps.Add(1)
		return r.Stopped()
	}
	r.readErr = r.restoreFile(step, info)
	return r.readErr
}

// restoreFile replaces the machine's state by that of a snapshot. It gives up as soon as `stopped` returns an error.
func (r *Runner) restoreFile(stopped func() error, info *base.SnapshotInfo) error {
	commits := false
	err := ReplaceState(r.machine, info.Index, info.Term, func() error {
		err := r.files.Restore(stopped, info, func(state io.Reader) error { return private.Wrap(r.machine.Restore(state)) })
		if err == nil && r.disk != nil {
			err = r.beginCommit(stopped)
			commits = err == nil
		}
		return err
	})
	if commits { // only the last Commit can have failed, and the next start may find its index
		return r.endCommit(err)
	}
	return err
}

// awaitJobs waits until no job runs. Reads go on meanwhile.
func (r *Runner) awaitJobs() {
	r.doing.Store(DoingWaitForJobs)
	defer r.doing.Store(DoingNothing)
	for changed := r.gate.runningJobs(); changed != nil; changed = r.gate.runningJobs() {
		if r.simulated != nil {
			r.simulated.Await()
		} else {
			<-changed
		}
	}
}

// save takes a snapshot, and writes it in the background while more commands are applied.
func (r *Runner) save(g *engine.Group, info *base.SnapshotInfo) {
	j, err := r.gate.beginJob()
	if err == nil {
		if begun := r.savePinned(g, j, info); begun {
			return
		}
	}
	if err == nil && !info.Stateless {
		if err = r.copyState(j, r.machine.Snapshot); err != nil {
			j.End(err)
		}
	}
	if err != nil {
		r.event(func(e *engine.Engine) { e.Saved(g, info, err) })
		return
	}
	r.spawn(func() {
		// Sync comes after the function, which may hold a lock that Sync needs. It comes before the file
		// gets its name, because the log is cut then.
		saved, err := r.files.Save(info, func(w io.Writer) error {
			counted := WriterFunc(func(b []byte) (int, error) {
				r.saved.Add(1)
				return w.Write(b)
			})
			if err := j.WriteState(counted); err != nil {
				return err
			}
			return r.sync(info)
		})
		if err == nil && !info.Stateless {
			err = r.savedWhole(info.Index)
		}
		j.End(err)
		r.event(func(e *engine.Engine) { e.Saved(g, cmp.Or(saved, info), err) })
	})
}

// Progress implements engine.Runner.
func (r *Runner) Progress() (steps, saved uint64) { return r.steps.Load(), r.saved.Load() }

// copyState calls Snapshot or Digest for a job. No state lock is needed: only the calling goroutine changes the state.
func (r *Runner) copyState(j *Job, snapshot func() (func(io.Writer) error, error)) error {
	r.doing.Store(DoingSnapshot)
	defer r.doing.Store(DoingNothing)
	return j.copy(context.Background(), r.watched(snapshot))
}

// digestPadding zeros follow the state in its hash. All versions must get the same sum.
const digestPadding = 2048

// digest copies the state, and computes its digest in the background.
func (r *Runner) digest(g *engine.Group, d *engine.Digest) {
	source := r.machine.Digester()
	if source == nil {
		source = r.machine.Snapshot
	}
	if d.Attempt != 0 {
		r.storeAttempt(d.Attempt)
	}
	j := r.gate.beginWholeJob() // the other members compare their states at this index
	err := r.copyState(j, source)
	r.spawn(func() {
		hash := sha256.New()
		if err == nil {
			err = snapshot.CallWrite(j.WriteState, WriterFunc(func(b []byte) (int, error) {
				if err := r.Stopped(); err != nil {
					return 0, err
				}
				return hash.Write(b)
			}))
		}
		j.End(err)
		if d.Attempt != 0 && errors.Is(r.Stopped(), base.ErrClosed) {
			r.ClearAttempt() // the process has survived the digest, so the next start may repeat it
		}
		hash.Write(make([]byte, digestPadding))
		sum := max(1, binary.LittleEndian.Uint64(hash.Sum(nil)))
		r.event(func(e *engine.Engine) { e.Digested(g, d, sum, err) })
	})
}

// assemble copies the pieces of a restore from the log to a snapshot file, in the background.
func (r *Runner) assemble(g *engine.Group, a *engine.Assembly) {
	write := func(w io.Writer) error {
		for next := a.First; next <= a.Info.Index; {
			entries, err := a.Log.Entries(next, a.Info.Index+1, restore.MaxPiece)
			if err != nil {
				return err
			}
			for _, e := range entries {
				if _, err := w.Write(wire.ReadPiece(e.Data).Data); err != nil {
					return err
				}
			}
			next += uint64(len(entries))
		}
		return nil
	}
	r.spawn(func() {
		file, err := r.files.SaveAtOnce(a.Info, write)
		r.event(func(e *engine.Engine) { e.Assembled(g, a.Info, file, err) })
	})
}

// NoteSnapshots notes the snapshots of the runner's group, the oldest first.
func (r *Runner) NoteSnapshots(snapshots []*base.SnapshotInfo) {
	if len(snapshots) > 0 {
		r.newest.Store(snapshots[len(snapshots)-1])
	}
}

// Newest returns the snapshot that a restart would need, or nil.
func (r *Runner) Newest() *base.SnapshotInfo { return r.newest.Load() }
