package host

import (
	"maps"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/sys/notify"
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
		h.CheckIdentity()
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
