package engine

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A good snapshot that the machine has not restored may be the last intact copy of the state. So a damaged member keeps
// it until a newer one is complete. To restore it later, the runner also applies the entries that it has discarded since.

// NotRestored is called when the runner has discarded a Task.Restore, because it had found damage before.
func (e *Engine) NotRestored(g *Group, info *base.SnapshotInfo) {
	if w := g.repairing.work; !g.in(modeEnded) && w != nil {
		w.unrestored, w.rejected = info, false
	}
}

// countsOnUnrestored reports whether the next attempt should use the snapshot that this member has. One that the machine
// has rejected is tried only if no other one arrives.
func (w *repairWork) countsOnUnrestored(n *node, s *snapshots) bool {
	if w.unrestored == nil || w.unrestored.Index > n.applying.index {
		return false
	}
	superseded := slices.ContainsFunc(s.restoring, func(info *base.SnapshotInfo) bool { return info.Index > w.unrestored.Index })
	transferFailed := slices.ContainsFunc(n.others(), func(id uint64) bool { return w.answers[id] == undelivered })
	return !superseded && (!w.rejected || transferFailed || !w.mayFindDonor(n))
}

// cannotReplay reports whether an entry must wait for that snapshot. The runner could not make up for a discarded piece
// of a restore, and no other member may have its result.
func (w *repairWork) cannotReplay(e *raftpb.Entry) bool {
	return w.unrestored != nil && !w.rejected && w.upTo == never && e.Index > w.unrestored.Index && wire.IsPiece(e)
}

// isIdle reports whether no other member is being asked, and no snapshot is being received or written.
func (w *repairWork) isIdle(s *snapshots) bool {
	return w.donor == raft.None && s.fetching == nil && !s.saving
}

// restoreAgain lets the runner restore that snapshot, once the pause after the last attempt is over.
func (g *Group) restoreAgain() {
	m, w := &g.repairing, g.repairing.work
	if g.engine.now < m.attempts.retryAt {
		return
	}
	m.countAttempt(g.engine.now)
	if w.unrestored != g.snapshots.newest() {
		g.retention.saved(w.unrestored)
	}
	g.snapshots.keepGood(&g.node, w.unrestored)
	w.resume(&g.node, w.unrestored)
}
