package engine

import (
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/raftlog"
)

// If no member can give a good state, a replica.Resumer tries its own again.

// Resumption asks the runner to apply the entries that it has discarded, up to Last. Later entries wait for its
// answer, which is Engine.Resumed or Engine.NotResumed.
type Resumption struct {
	Log  *raftlog.Group
	Last uint64
	// From is the snapshot to restore first, or nil. With a snapshot, the answer is Engine.Repaired or Engine.StateCorrupt.
	From *base.SnapshotInfo
}

// resumeTicks lie between two attempts.
const resumeTicks = 10 * ElectionTicks

func (w *repairWork) mayResume(n *node, s *snapshots) bool {
	due := w.corruption.Resumable && w.triedStoring && n.engine.now >= w.resumeAt
	return w.isIdle(s) && due && !w.mayFindDonor(n)
}

func (w *repairWork) resume(n *node, from *base.SnapshotInfo) {
	w.resuming = true
	w.upTo = n.applying.index
	n.engine.out.Tasks = append(n.engine.out.Tasks, Task{Group: n.group, Resume: &Resumption{Log: n.log, Last: w.upTo, From: from}})
}

// Resumed is called when the machine's own state durably includes an index.
func (e *Engine) Resumed(g *Group, index uint64) {
	if g.in(modeEnded) {
		return
	}
	g.logger.Warn("no member can supply a snapshot to repair this member's corrupt state; resuming from the last "+
		"state that the local state machine committed to disk", "index", index)
	if g.repairing.discards() { // otherwise a snapshot of the leader follows
		g.snapshots.resumedAt(index)
	}
	g.endRepair()
}

// NotResumed is called when a Resumption has failed.
func (e *Engine) NotResumed(g *Group, err error) {
	w := g.repairing.work
	if g.in(modeEnded) || w == nil {
		return
	}
	g.logger.Debug("failed to resume from this member's own state after corruption was detected", "err", err)
	w.resuming = false
	w.resumeAt = e.now + resumeTicks
	w.dismiss()
	e.touch(g)
}
