package engine

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/wire"
)

// keptSnapshots is the number of snapshot files that a group keeps. The log reaches back to the
// oldest of them. So if the newest file is damaged, the older one and the log give the same state.
const keptSnapshots = 2

// snapshots describes a group's snapshots: its files, and those being written, received or sent.
type snapshots struct {
	kept []*base.SnapshotInfo // the durable files, the oldest first
	// refused are the indexes of files that a receiver could not get intact. Such a file is not
	// offered again. But it is deleted only when there are newer ones: the receiver may be wrong, and
	// this member may need the file for a restart.
	refused  []uint64
	interval int64 // Config.SnapshotBytes
	logged   int64 // the bytes of log since the last snapshot
	// restoring are the files that the state machine must still read, the oldest first.
	restoring []*base.SnapshotInfo
	// savesForOther is the index of the snapshot that is being written, if a lagging member wants it.
	savesForOther uint64
	saving        bool // a snapshot is being written
	savesStalled  bool // that snapshot counts among those of stalled groups
	queued        bool // a snapshot waits for those of other groups (snapshots_turns.go)
	staggered     bool // this member has begun a snapshot since its start, or since the last restore
	// persistent is set if the state machine keeps its state on disk. Snapshots then omit the state.
	persistent bool
	unsynced   bool // snapshots_unsynced.go
	wanted     bool // a lagging member needs a snapshot that does hold the state
	missing    bool // the file of the newest snapshot was deleted (snapshots_missing.go)
	// These count the failures in a row to receive and to save a snapshot, for logAttempt.
	failedFetches, failedSaves uint32
	failure                    failure
	frugal                     *frugal // nil unless the machine is a replica.Pinner
	// unread counts the files in a row that a receiver could not get intact.
	unread failure
	// stateAt is the last index that the machine's state on disk included when this member started.
	// It may exceed Group.applying.index: after a restart, that at first rises only to the
	// stored commit index, and the machine may have applied more than that.
	stateAt   uint64
	fetching  *base.SnapshotInfo // the snapshot whose file is being received, or nil
	announced *wire.Frame        // the MsgSnap that offered the snapshot being received
	received  *base.SnapshotInfo // the last file that arrived; it may not be installed yet
	// sending are the followers to which a snapshot was offered.
	sending []sending
	// asked are the calls that wait for a snapshot at their index Call.after, or a later one; or nil.
	asked *[]*Call
}

func (s *snapshots) busy() bool {
	return s.fetching != nil || s.asked != nil || len(s.sending) > 0 || s.hasWhole() || s.missing
}

func (s *snapshots) newest() *base.SnapshotInfo {
	if len(s.kept) == 0 {
		return nil
	}
	return s.kept[len(s.kept)-1]
}

func (s *snapshots) logGrew(bytes int) {
	s.logged += int64(bytes)
	if f := s.frugal; f != nil {
		f.waiting = max(0, f.waiting-bytes)
	}
}

// newestWhole returns the newest snapshot that holds the state and can be offered, or nil.
func (s *snapshots) newestWhole() *base.SnapshotInfo {
	for _, info := range slices.Backward(s.kept) {
		if !info.Stateless && !slices.Contains(s.refused, info.Index) && !s.isShedding(info) {
			return info
		}
	}
	return nil
}

// If a snapshot is due, saveSnapshot begins one and returns its description. The snapshot holds the
// state after all entries that were given to the state machine.
func (g *Group) saveSnapshot() *base.SnapshotInfo {
	s := &g.snapshots
	// Wait until the log has grown by at least the size of the last snapshot. This limits snapshots
	// to half of all bytes written, and so to about half of the time spent on writing.
	limit := g.engine.snapshotInterval(s.interval)
	if s.frugal != nil && !s.unsynced {
		limit = s.frugalInterval(g.engine, limit)
	} else if last := s.newest(); last != nil {
		limit = max(limit, last.Size)
	}
	if !s.staggered && s.logged < limit { // a snapshot may stop a machine, but must not stop all
		voters := g.members.Conf.GetVoters()
		limit -= limit / int64(max(1, len(voters))) * int64(max(0, slices.Index(voters, g.engine.self)))
	}
	if s.logged < limit || g.restores.running() {
		return nil
	}
	return g.beginSnapshot()
}

// present describes the state after all entries that were given to the state machine. While a restore passes
// through the log, that is the state before its first piece.
func (g *Group) present() *base.SnapshotInfo {
	if g.restores.running() {
		return new(g.restores.work.assembler.Before())
	}
	return &base.SnapshotInfo{Index: g.applying.index, Term: g.applying.term, Members: g.members, LogBytes: g.retention.total}
}

// beginSnapshot begins a snapshot of the current state and returns its description, or nil if it must wait.
func (g *Group) beginSnapshot() *base.SnapshotInfo {
	s := &g.snapshots
	if s.unsynced && g.present().Index < s.stateAt {
		return nil // see saveWanted
	}
	if claimed := s.claimTurn(&g.node, g.health.MachineLags(g.engine.now)); !claimed {
		return nil
	}
	if !g.restores.running() { // otherwise the pieces stay in the log
		s.logged, s.staggered = 0, true
	}
	info := g.present()
	info.Stateless = s.omitsState()
	return info
}

// saveWanted takes a snapshot in place of one that has failed, or one with the state for a member that lags.
func (g *Group) saveWanted() {
	g.retryStateless()
	s := &g.snapshots
	again := s.failure.kind == health.NoSnapshot && !s.omitsState() && g.engine.full == nil // until one succeeds, the log grows
	needed := s.wanted || again || g.awaitsRewrite()
	backsOff := g.engine.now < s.failure.retryAt || (s.unread.count > 1 && g.engine.now < s.unread.retryAt)
	if !needed || s.saving || backsOff {
		return
	}
	if g.applying.index < s.stateAt {
		// The state already includes entries after g.applying.index. The receiver of a snapshot at that
		// index would apply them twice.
		return
	}
	if claimed := s.claimTurn(&g.node, g.health.MachineLags(g.engine.now)); claimed {
		s.wanted, s.savesForOther = false, g.applying.index
		g.addSaveTask(g.present())
	}
}

// commitState lets a leader commit what its state on disk includes, so that saveWanted can go on. Its majority may need
// the member that waits for that snapshot.
//
// A follower must not do so. If the state is newer than its log, as after an operator's copy, it may have other entries.
func (s *snapshots) commitState(n *node) {
	if s.wanted && n.may(useState) {
		hooks.Of(n.rn).CommitKnown(s.stateAt)
	}
}

// addSaveTask lets the runner write a snapshot, if one has begun.
func (n *node) addSaveTask(info *base.SnapshotInfo) {
	if info != nil {
		n.engine.out.Tasks = append(n.engine.out.Tasks, Task{Group: n.group, Save: info})
	}
}

// add handles a CallSnapshot.
func (s *snapshots) add(c *Call, present uint64) {
	if s.asked == nil {
		s.asked = new([]*Call)
	}
	c.after = present
	*s.asked = append(*s.asked, c)
}

// saveAsked answers the calls that the newest snapshot satisfies, and takes one for the others.
func (g *Group) saveAsked() {
	s := &g.snapshots
	if s.asked == nil {
		return
	}
	s.answer(cmp.Or(s.newest(), &base.SnapshotInfo{}).Index, nil)
	if s.asked != nil {
		g.addSaveTask(g.beginSnapshot())
	}
}

// explainSnapshot says what a CallSnapshot waits for.
func (g *Group) explainSnapshot(tick time.Duration, activity string) string {
	why := "the snapshot of this member is still being written or synced"
	if g.snapshots.queued && !g.snapshots.saving {
		why = "the snapshot is queued behind the snapshots of other groups on this host"
	}
	if stall := g.explainStall(tick, activity); stall != "" {
		return why + ", and " + stall
	} else if activity != "" {
		return why + ", and the state machine " + activity
	}
	return why
}

// answer finishes the calls for which a snapshot at this index is new enough.
func (s *snapshots) answer(index uint64, err error) {
	s.removeCalls(func(c *Call) bool {
		answered := c.after <= index
		if answered {
			c.Finish(err)
		}
		return answered
	})
}

func (s *snapshots) removeCalls(finish func(*Call) bool) {
	if s.asked == nil {
		return
	}
	*s.asked = slices.DeleteFunc(*s.asked, finish)
	if len(*s.asked) == 0 {
		s.asked = nil
	}
}

// keepRestored makes the file of a restore the newest snapshot.
func (g *Group) keepRestored(info *base.SnapshotInfo) {
	s := &g.snapshots
	s.logged = 0
	s.stateAt = 0
	s.staggered = false
	s.missing = false
	s.kept = append(s.kept, info)
	s.restoring = append(s.restoring, info)
	g.retention.saved(info)
	g.compact()
}

// Saved handles the end of an attempt to save a snapshot. After a success, it removes the part of
// the log that is no longer needed. After a failure, the log stays.
func (e *Engine) Saved(g *Group, info *base.SnapshotInfo, err error) {
	if g.in(modeEnded) {
		return
	}
	g.snapshots.endSaving(&g.node)
	e.touch(g)
	if shed := g.snapshots.endShedding(&g.node, info, err); shed {
		return
	}
	if errors.Is(err, base.ErrReplaced) {
		return // the file of the new state takes the place of this snapshot
	}
	if err == nil && (!info.Stateless || g.snapshots.failure.stateless) && g.snapshots.failedSaves > 0 {
		g.snapshots.failedSaves = 0
		g.logger.Info("saving snapshots works again", "index", info.Index)
	}
	g.snapshots.failure.triedToSave(info, e.now, err)
	if err != nil {
		g.wakeAll()
		g.observe() // otherwise the group might rest before it has reported that
		g.snapshots.failedSaves++
		g.logAttempt(g.snapshots.failedSaves, slog.LevelError, "saving a snapshot failed; the Raft log is not compacted until a later "+
			"snapshot succeeds", "index", info.Index, "err", err)
		g.snapshots.answer(info.Index, err)
		return
	}
	g.counts.Saved++
	g.snapshots.refused = slices.DeleteFunc(g.snapshots.refused, func(index uint64) bool { return index <= info.Index })
	switch last := g.snapshots.newest(); {
	case last != nil && last.Index > info.Index:
		return // a newer snapshot was received in the meantime
	case last != nil && last.Index == info.Index: // the older file at this index was stateless or missing: replace it
		g.snapshots.kept[len(g.snapshots.kept)-1] = info
	default:
		g.snapshots.kept = append(g.snapshots.kept, info)
	}
	g.snapshots.missing = false
	g.retention.saved(info)
	g.compact()
}

// isShortOfRoom reports whether this member must do without its older snapshot, and the log since then. After an earlier
// restore, these hold two states that a further one has no use for.
func (g *Group) isShortOfRoom() bool {
	return g.engine.full != nil || g.restores.running() || g.fetchNeedsRoom()
}

// restartsFrom returns the index after which this member needs its log for a restart.
func (s *snapshots) restartsFrom(shortOfRoom bool) uint64 {
	i := len(s.kept) - keptSnapshots
	if shortOfRoom {
		i = len(s.kept) - 1
	}
	if i >= 0 {
		return s.kept[i].Index
	}
	return 0
}

// compact deletes the log and the snapshot files that are not needed any more.
func (g *Group) compact() { g.compactUpTo(g.snapshots.restartsFrom(g.isShortOfRoom())) }

// compactUpTo is compact for a member that needs no snapshot before the one at this index.
func (g *Group) compactUpTo(oldest uint64) {
	s := &g.snapshots
	g.retention.cutLog(&g.node, s, oldest, g.retention.needsBefore(&g.node, oldest, &g.heard, g.hears))
	if g.in(modeEnded) {
		return
	}
	s.kept = slices.DeleteFunc(slices.Clone(s.kept), func(info *base.SnapshotInfo) bool {
		return info.Index < oldest && !g.retention.needsSnapshot(info.Index) &&
			!slices.ContainsFunc(s.sending, func(f sending) bool { return f.index == info.Index })
	})
	g.snapshots.dropSnapshots(&g.node)
}

// dropSnapshots deletes all files except those in snapshots.kept and snapshots.restoring.
func (s *snapshots) dropSnapshots(n *node) {
	keep := slices.Concat(s.restoring, s.kept)
	n.engine.out.Effects = append(n.engine.out.Effects, DropSnapshots{Group: n.group, Keep: keep})
}
