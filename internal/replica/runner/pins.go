package runner

import (
	"cmp"
	"errors"
	"io"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/private"
)

// savePinned is Runner.save for a replica.Pinner. It reports whether it has taken over the job.
func (r *Runner) savePinned(g *engine.Group, j *Job, wanted *base.SnapshotInfo) (begun bool) {
	pin := r.machine.Pinner()
	if pin == nil || r.unsynced() != nil {
		return false
	}
	info := *wanted
	var state io.ReaderAt
	var release func()
	err := r.copyState(j, func() (func(io.Writer) error, error) {
		state, info.State, release = pin()
		return func(io.Writer) error { return nil }, nil
	})
	if private.In(err) != nil {
		g.Logger().Warn("the state machine's Pin has failed; calling Snapshot instead", "err", err)
	}
	if err != nil || state == nil {
		return false
	}
	if info.Stateless {
		release()
	}
	r.spawn(func() {
		saved, err := r.saveStateless(info)
		switch {
		case info.Stateless:
		case err != nil:
			release()
		default:
			saved, err = r.files.Pin(&info, pinnedState{state}, release, func() error {
				r.saved.Add(1)
				return cmp.Or(j.Interrupted(), r.Stopped(), r.Corruption())
			})
			err = r.noteFailedRead(err)
		}
		j.End(err)
		r.event(func(e *engine.Engine) { e.Saved(g, cmp.Or(saved, wanted), err) })
	})
	return true
}

// pinnedState wraps the errors and panics of a machine's reader.
type pinnedState struct{ io.ReaderAt }

func (s pinnedState) ReadAt(b []byte, at int64) (n int, err error) {
	err = guard("the reader of Pin", func() (err error) {
		if n, err = s.ReaderAt.ReadAt(b, at); err == io.EOF {
			return err
		}
		return private.Wrap(err)
	})
	return n, err
}

// saveStateless syncs the machine first: that may free the room for the file.
func (r *Runner) saveStateless(info base.SnapshotInfo) (*base.SnapshotInfo, error) {
	if err := r.files.CheckLog(); err != nil {
		return nil, err // without its directory, the Sync would fail, and might cost the machine its state
	}
	info.Stateless = true
	if err := r.sync(&info); err != nil {
		return nil, err
	}
	return r.files.Save(&info, func(io.Writer) error { return nil })
}

// shed makes the file of a state that a replica.Pinner has stateless. It must come before the next entry: the entries may
// need the room of the file, and the file cannot go until a Sync has stored them. No job may run.
//
// It returns `info` unless it has succeeded. The engine tries again later.
func (r *Runner) shed(info *base.SnapshotInfo) (*base.SnapshotInfo, error) {
	if info.Stateless || r.machine.Pinner() == nil {
		return info, nil
	}
	if err := r.syncFiles(); err != nil {
		return info, err
	}
	stateless := *info
	stateless.Stateless = true
	stateless.State = info.Size
	saved, err := r.files.SaveAtOnce(&stateless, func(io.Writer) error { return nil })
	return cmp.Or(saved, info), err
}

func (r *Runner) shedRestored(g *engine.Group, info *base.SnapshotInfo) {
	if saved, err := r.shed(info); err != nil {
		g.Logger().Debug("failed to free the disk space used by a snapshot", "index", info.Index, "err", r.noteLoss(err))
	} else if saved != info {
		r.event(func(e *engine.Engine) { e.Shed(g, info, saved) })
	}
}

// shedAtStart fails only if the state is damaged.
func (r *Runner) shedAtStart(files []*base.SnapshotInfo) ([]*base.SnapshotInfo, error) {
	files = slices.Clone(files)
	for i, info := range files {
		saved, err := r.shed(info)
		if errors.Is(err, raft.ErrDataLoss) {
			return nil, err
		}
		files[i] = saved
	}
	return files, nil
}
