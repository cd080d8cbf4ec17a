package host

import (
	"cmp"
	"io"

	"github.com/raft/raft/internal/replica/engine"
)

// savePinned is Runner.save for a replica.Pinner. It reports whether it has taken over the job.
func (r *Runner) savePinned(g *engine.Group, j *job, wanted *engine.SnapshotInfo) (begun bool) {
	pin := CapabilitiesOf(r.machine).Pinner()
	if pin == nil {
		return false
	}
	info := *wanted
	var state io.ReaderAt
	var release func()
	err := r.copyState(j, func() (func(io.Writer) error, error) {
		state, info.State, release = pin()
		return func(io.Writer) error { return nil }, nil
	})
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
			saved, err = r.files.Pin(&info, state, release, func() error {
				r.saved.Add(1)
				return cmp.Or(j.interrupted(), r.stopped(), r.Damage())
			})
			err = r.noteFailedRead(err)
		}
		j.end(err)
		r.event(func(e *engine.Engine) { e.Saved(g, cmp.Or(saved, wanted), err) })
	})
	return true
}

// saveStateless syncs the machine first: that may free the room for the file.
func (r *Runner) saveStateless(info engine.SnapshotInfo) (*engine.SnapshotInfo, error) {
	if err := r.sync(); err != nil {
		return nil, err
	}
	info.Stateless = true
	return r.files.Save(&info, func(io.Writer) error { return nil })
}
