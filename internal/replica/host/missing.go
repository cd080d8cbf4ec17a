package host

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftlog"
)

const (
	// filesPause lies between two checks that a restart would find the host's files.
	filesPause = 2 * time.Second
	// checkedSnapshots limits the groups whose snapshots one check looks for.
	checkedSnapshots = 256
)

// watchFiles checks the host's files until it ends. A worker must not do that, because the disk may hang.
func (h *Host) watchFiles() {
	var unchecked []*Member
	for notify.Sleep(h.ctx, filesPause) == nil {
		if h.log.CheckFiles() != nil {
			continue
		}
		h.checkIdentity()
		if len(unchecked) == 0 {
			unchecked = h.members()
		}
		n := min(len(unchecked), checkedSnapshots)
		if slices.ContainsFunc(unchecked[:n], (*Member).checkSnapshot) {
			for _, m := range h.members() { // what deletes the files of one group seldom spares the others
				m.checkSnapshot()
			}
		}
		unchecked = slices.Delete(unchecked, 0, n)
	}
}

func (h *Host) members() []*Member {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Values(h.groups))
}

// checkSnapshot tells the engine if the file of the newest snapshot is missing.
func (m *Member) checkSnapshot() (missing bool) {
	info := m.runner.Newest()
	missing = info != nil && !notify.IsClosed(m.ended) && m.runner.Files().Lacks(info)
	if missing {
		m.worker.Event(func(e *engine.Engine) { e.SnapshotMissing(m.group, info) })
	}
	return missing
}

// keeps notes the snapshots of the runner's group, the oldest first.
func (r *Runner) keeps(snapshots []*base.SnapshotInfo) {
	if len(snapshots) > 0 {
		r.newest.Store(snapshots[len(snapshots)-1])
	}
}

// checkIdentity writes the identity file again if it is missing or corrupt. If that fails, or the file belongs to
// another directory, the host behaves as if its log were missing.
func (k *Kernel) checkIdentity() {
	own := k.identity
	stored, err := own.Reread()
	switch {
	case err == nil && stored.Get().DirID != own.Get().DirID:
		err = fmt.Errorf("replica: %s belongs to another directory, and must be moved away", own.Path())
	case err == nil:
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, raft.ErrDataLoss):
		return // nothing is known
	case k.log.CheckFiles() != nil:
		return // the whole directory has gone since the last check
	default:
		k.logger.Error("the identity file was deleted or is corrupt, and is being written again: "+
			"find out what changes this member's files", "err", err)
		err = own.Rewrite()
	}
	if err == nil {
		k.identityMissing.Store(nil)
		return
	}
	k.identityMissing.Store(&oserr.Obstruction{Text: err.Error(), Matches: []error{raftlog.ErrMissing, base.ErrFull}})
	notify.Send(k.maybeFull)
}

// whyFull returns why the host must refuse commands, or nil.
func (k *Kernel) whyFull() error {
	why := k.log.Full()
	if lost := k.identityMissing.Load(); lost != nil && !engine.IsMissing(why) {
		why = lost
	}
	if engine.IsMissing(why) {
		return fmt.Errorf("%w; a restart would lose this member's data, so do not stop it, and take a backup now; "+
			"if the files were only moved, move them back", why)
	}
	return why
}

// Newest returns the snapshot that a restart would need, or nil.
func (r *Runner) Newest() *base.SnapshotInfo { return r.newest.Load() }
