package engine

import (
	"cmp"
	"math"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/raftpb"
)

// The member of a replica.Pinner gets by with twice its state, and a constant for the log:
//   - It sends a pinned state, and no file.
//   - It sheds the state of a snapshot that has no user: it releases the pin, or makes the file stateless.
//   - It has one received file at a time. Its runner sheds that between the restore and the next entry.
//   - With little room, its log makes way for the machine.

const (
	// littleRoom is what a fast disk can write between two readings of its space, and more.
	littleRoom = 24 << 20
	// frugalBytes limits Config.SnapshotBytes while there is little room.
	frugalBytes = 2 << 20
	// usualBytes limits it while a second state might not fit.
	usualBytes = 8 << 20
	// pinRate is about the bytes that a member should read in a tick, to pin states for a follower that never gets them.
	pinRate = 4 << 20
	// A Sync may cost in proportion to the state. So the log between two snapshots is at least 1/syncShare of that.
	syncShare = 256
)

type frugal struct {
	// shedding is the snapshot whose file is being made stateless, or nil. After a failure, that waits until retryAt.
	shedding *base.SnapshotInfo
	retryAt  uint64
	// wantedAt is the last tick at which a pinned state was being made or offered, and readAt that at which it was made or read.
	wantedAt, readAt uint64
	// waiting is about the bytes in the log that the machine has not got yet.
	waiting int
}

func frugalIf(pinner bool) *frugal {
	if pinner {
		return &frugal{}
	}
	return nil
}

// hasLess reports whether fewer bytes than these are known to be free on the disk.
func (e *Engine) hasLess(bytes int64) bool {
	if e.cfg.Free == nil {
		return false
	}
	free, known := e.cfg.Free()
	return known && free < bytes
}

func (s *snapshots) frugalInterval(e *Engine, interval int64) int64 {
	state := cmp.Or(s.newest(), &base.SnapshotInfo{}).State // the first snapshot after a start tells
	switch {
	case e.hasLess(littleRoom):
		interval = min(interval, frugalBytes)
	case e.hasLess(littleRoom + state + 2*s.logged), state == 0 && e.hasLess(math.MaxInt64):
		interval = min(interval, usualBytes)
	}
	return max(interval, state/syncShare)
}

// fetchNeedsRoom reports whether a file arrives that will replace the log anyway.
func (g *Group) fetchNeedsRoom() bool {
	return g.snapshots.frugal != nil && g.snapshots.fetching != nil && !g.in(modeRepairing)
}

func (g *Group) makeRoomForFetch() {
	if g.fetchNeedsRoom() {
		g.freeLog()
	}
}

// hasWhole reports whether there is a state to shed, now or later.
func (s *snapshots) hasWhole() bool {
	return s.frugal != nil && !s.unsynced && slices.ContainsFunc(s.kept, func(info *base.SnapshotInfo) bool { return !info.Stateless })
}

// isShedding reports whether a file may lose its state at any moment.
func (s *snapshots) isShedding(info *base.SnapshotInfo) bool {
	return s.frugal != nil && (s.frugal.shedding == info || slices.Contains(s.restoring, info))
}

// shed frees the states that neither the machine nor a follower needs.
func (g *Group) shed() {
	s, now := &g.snapshots, g.engine.now
	if !s.hasWhole() {
		return
	}
	for i, info := range s.kept {
		switch {
		case info.Stateless || slices.Contains(s.restoring, info):
		case info.Pinned && info.Index < g.applying.index && now >= s.frugal.readAt+holdTicks+uint64(info.Size/pinRate):
			s.unpin(&g.node, i) // the receiver may lack the room, and a newer state may be smaller
		case g.retention.needsSnapshot(info.Index) || slices.ContainsFunc(s.sending, func(f sending) bool { return f.index == info.Index }):
			s.frugal.wantedAt = now
		case info.Pinned && now >= s.frugal.wantedAt+fetchTicks:
			s.unpin(&g.node, i)
		case !info.Pinned && now >= s.frugal.retryAt:
			g.beginShedding(info)
		}
	}
}

func (s *snapshots) unpin(n *node, i int) {
	info := s.kept[i]
	s.kept[i] = &base.SnapshotInfo{Index: info.Index, Term: info.Term, Members: info.Members, Stateless: true, State: info.State, LogBytes: info.LogBytes}
	n.engine.out.Effects = append(n.engine.out.Effects, Unpin{Group: n.group, Info: info})
	s.abortTransfersOf(n, info.Index)
}

// Shed is called when the runner has made the file of a restored snapshot stateless.
func (e *Engine) Shed(g *Group, whole, stateless *base.SnapshotInfo) {
	s := &g.snapshots
	if i := slices.Index(s.kept, whole); !g.in(modeEnded) && i >= 0 {
		s.kept[i] = stateless
		s.abortTransfersOf(&g.node, whole.Index)
		e.touch(g)
	}
}

func (s *snapshots) abortTransfersOf(n *node, index uint64) {
	for _, f := range slices.Clone(s.sending) {
		if f.index == index {
			s.abortTransfer(n, f.to)
		}
	}
}

// wasShed reports whether this member has given up the state of a snapshot by itself.
func (s *snapshots) wasShed(index uint64) bool {
	return s.frugal != nil &&
		!slices.ContainsFunc(s.kept, func(info *base.SnapshotInfo) bool { return info.Index == index && !info.Stateless })
}

func (g *Group) beginShedding(info *base.SnapshotInfo) {
	if claimed := g.snapshots.claimTurn(&g.node, g.health.MachineLags(g.engine.now)); claimed {
		g.snapshots.frugal.shedding = info
		stateless := *info
		stateless.Stateless = true
		g.addSaveTask(&stateless)
	}
}

// endShedding is called with each result of a Task.Save. It reports whether that task came from beginShedding.
func (s *snapshots) endShedding(n *node, saved *base.SnapshotInfo, err error) (shed bool) {
	f, now := s.frugal, n.engine.now
	if f == nil {
		return false
	}
	if !saved.Stateless { // package raft needs some ticks to offer it
		f.wantedAt = now
		f.readAt = now
		f.retryAt = now + fetchTicks
	}
	whole := f.shedding
	f.shedding = nil
	switch i := slices.Index(s.kept, whole); {
	case i < 0:
	case err == nil:
		s.kept[i] = saved
	default:
		n.logger.Debug("failed to free the disk space of a snapshot; will retry", "index", whole.Index, "err", err)
		f.retryAt = now + ElectionTicks
	}
	return whole != nil
}

// takeUninstalled returns FetchSnapshot.Discard. The file of a damaged member may be the last intact copy.
func (s *snapshots) takeUninstalled(n *node) *base.SnapshotInfo {
	info := s.received
	if s.frugal == nil || info == nil || n.repairing.discards() || info.Index <= n.rn.BasicStatus().Commit {
		return nil
	}
	s.received = nil
	return info
}

// appended is called with the new entries of the log. The machine has got those up to `handed`.
func (s *snapshots) appended(entries []*raftpb.Entry, handed uint64) {
	if s.frugal == nil {
		return
	}
	for _, e := range entries {
		if e.Index == handed+1 {
			s.frugal.waiting = 0
		}
		s.frugal.waiting += len(e.Data)
	}
}

// machineNeedsRoom reports whether further entries must wait until the machine has caught up. If the log took
// its room, the machine could never do so, and the log could never be cut.
func (g *Group) machineNeedsRoom() bool {
	s := &g.snapshots
	switch {
	case s.frugal == nil || g.repairing.discards():
		return false
	case len(s.restoring) > 0:
		return g.engine.hasLess(littleRoom + s.restoring[0].Size)
	}
	return s.frugal.waiting > mostInFlight && g.health.IsApplying() && g.engine.hasLess(littleRoom)
}
