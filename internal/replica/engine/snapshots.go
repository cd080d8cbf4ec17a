package engine

import (
	"slices"

	"github.com/raft/raft/internal/replica/wire"
)

// SnapshotInfo describes a snapshot: the state after the entry at Index. It is never changed.
type SnapshotInfo struct {
	Index, Term uint64
	Members     *Membership
	// Size is the size of the file in bytes.
	Size int64
	// Stateless: the file holds only the members, because the state machine has the state on disk.
	Stateless bool
}

// keptSnapshots is the number of snapshot files that a group keeps. The log reaches back to the
// oldest of them. So if the newest file is damaged, the older one and the log give the same state.
const keptSnapshots = 2

// snapshots describes a group's snapshots: its files, and those being written, received or sent.
type snapshots struct {
	kept []*SnapshotInfo // the durable files, the oldest first
	// refused are the indexes of files that a receiver found damaged or missing. Such a file is not
	// offered again. But it is deleted only when there are newer ones: the receiver may be wrong, and
	// this member may need the file for a restart.
	refused  []uint64
	interval int64 // Config.SnapshotBytes
	logged   int64 // the bytes of log since the last snapshot
	// compacted is the index up to which the log was removed, or will be by a pending batch.
	compacted uint64
	// restoring are the files that the state machine must still read, the oldest first.
	restoring []*SnapshotInfo
	saving    bool // a snapshot is being written
	queued    bool // a snapshot waits for those of other groups (snapshots_turns.go)
	// persistent is set if the state machine keeps its state on disk. Snapshots then omit the state.
	persistent bool
	wanted     bool // a lagging member needs a snapshot that does hold the state
	// failures counts the consecutive failures to write a snapshot that holds the state. The next
	// attempt waits until the tick retryAt.
	failures int
	retryAt  uint64
	// stateAt is the last index that the machine's state on disk included when this member started.
	// It may exceed Group.applying.index: after a restart, applyingIndex at first rises only to the
	// stored commit index, and the machine may have applied more than that.
	stateAt   uint64
	fetching  *SnapshotInfo // the snapshot whose file is being received, or nil
	announced *wire.Frame   // the MsgSnap that offered the snapshot being received
	received  *SnapshotInfo // the last file that arrived; it may not be installed yet
	// sending are the followers to which a snapshot was offered.
	sending []sending
}

func (s *snapshots) newest() *SnapshotInfo {
	if len(s.kept) == 0 {
		return nil
	}
	return s.kept[len(s.kept)-1]
}

func (s *snapshots) logGrew(bytes int) { s.logged += int64(bytes) }

// newestWhole returns the newest snapshot that holds the state and can be offered, or nil.
func (s *snapshots) newestWhole() *SnapshotInfo {
	for _, info := range slices.Backward(s.kept) {
		if !info.Stateless && !slices.Contains(s.refused, info.Index) {
			return info
		}
	}
	return nil
}

// If a snapshot is due, saveSnapshot begins one and returns its description. The snapshot holds the
// state after all entries that were given to the state machine.
func (g *Group) saveSnapshot() *SnapshotInfo {
	s := &g.snapshots
	// Wait until the log has grown by at least the size of the last snapshot. This limits snapshots
	// to half of all bytes written, and so to about half of the time spent on writing.
	limit := g.engine.snapshotInterval(s.interval)
	if last := s.newest(); last != nil {
		limit = max(limit, last.Size)
	}
	if s.saving || s.logged < limit || g.mustQueue() {
		return nil
	}
	return g.beginSnapshot()
}

// beginSnapshot begins a snapshot of the current state and returns its description.
func (g *Group) beginSnapshot() *SnapshotInfo {
	s := &g.snapshots
	s.logged = 0
	g.setSaving()
	return &SnapshotInfo{Index: g.applying.index, Term: g.applying.term, Members: g.members, Stateless: s.persistent}
}

// saveWanted takes a snapshot that holds the state, for a member that lags.
func (g *Group) saveWanted() {
	s := &g.snapshots
	if !s.wanted || s.saving || g.engine.now < s.retryAt {
		return
	}
	if g.applying.index < s.stateAt {
		// The state already includes entries after g.applying.index. The receiver of a snapshot at that
		// index would apply them twice.
		return
	}
	if g.mustQueue() {
		return
	}
	s.wanted = false
	g.setSaving()
	info := &SnapshotInfo{Index: g.applying.index, Term: g.applying.term, Members: g.members}
	g.engine.out.Tasks = append(g.engine.out.Tasks, Task{Group: g, Save: info})
}

// maxRetryShift limits how often the pause after a failed snapshot doubles: up to 640 ticks.
const maxRetryShift = 6

// tried is called after each attempt to write a snapshot that holds the state. Each failure doubles
// the pause before the next attempt. The reason: if the snapshot is too large for the disk, each
// attempt fills the disk for a while.
func (s *snapshots) tried(now uint64, err error) {
	if err == nil {
		s.failures, s.retryAt = 0, 0
		return
	}
	s.failures++
	s.retryAt = now + ElectionTicks<<min(s.failures, maxRetryShift)
}

// Saved handles the end of an attempt to save a snapshot. After a success, it removes the part of
// the log that is no longer needed. After a failure, the log stays.
func (e *Engine) Saved(g *Group, info *SnapshotInfo, err error) {
	if g.err != nil {
		return
	}
	g.endSaving()
	e.touch(g)
	if !info.Stateless {
		g.snapshots.tried(e.now, err)
	}
	if err != nil {
		g.logger.Error("saving a snapshot failed; the log is kept until the next one", "index", info.Index, "err", err)
		return
	}
	g.counts.Saved++
	g.snapshots.refused = slices.DeleteFunc(g.snapshots.refused, func(index uint64) bool { return index <= info.Index })
	switch last := g.snapshots.newest(); {
	case last != nil && last.Index > info.Index:
		return // a newer snapshot was received in the meantime
	case last != nil && last.Index == info.Index: // the older file at this index was stateless: replace it
		g.snapshots.kept[len(g.snapshots.kept)-1] = info
	default:
		g.snapshots.kept = append(g.snapshots.kept, info)
	}
	g.compact()
}

// compact deletes unneeded snapshot files. Then it compacts the log up to the oldest one left.
func (g *Group) compact() {
	s := &g.snapshots
	needed := func(info *SnapshotInfo) bool {
		return slices.ContainsFunc(s.sending, func(f sending) bool { return f.index == info.Index })
	}
	keep := keptSnapshots
	if g.engine.full != nil {
		keep = 1
	}
	spare := len(s.kept) - keep
	kept := s.kept[:0:0]
	for i, info := range s.kept {
		if i >= spare || needed(info) {
			kept = append(kept, info)
		}
	}
	s.kept = kept
	g.dropSnapshots()
	if len(kept) < keep {
		return
	}
	if kept[0].Index > s.compacted {
		s.compacted = kept[0].Index
		if err := g.engine.batch().Compact(g.log, s.compacted); err != nil {
			g.engine.Remove(g, err)
		}
	}
}

// dropSnapshots deletes all files except those in snapshots.kept and snapshots.restoring.
func (g *Group) dropSnapshots() {
	keep := slices.Concat(g.snapshots.restoring, g.snapshots.kept)
	g.engine.out.Effects = append(g.engine.out.Effects, DropSnapshots{Group: g, Keep: keep})
}
