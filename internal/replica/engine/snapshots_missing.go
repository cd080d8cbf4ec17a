package engine

import (
	"errors"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// If a member's files are deleted while it runs, its memory may hold the last copy of the state. So it goes on.
//
// A missing log counts as a full one (room.go): the member refuses commands, hands over, and counts in no majority. But it
// frees no room, because the directory may only have been moved. A missing snapshot is written again.

const (
	missingAdvice   = "a restart would lose this member's data, because its files are missing: take a backup now"
	missingSnapshot = "this member's newest snapshot file was deleted, so it may not be able to restart: " +
		"it is writing a new one; if this lasts, see its logging output, and take a backup"
)

// IsMissing reports whether the cause of an ErrFull is that a restart would not find the host's files.
func IsMissing(why error) bool { return errors.Is(why, raftlog.ErrMissing) }

// filesMissing returns why this member must not restart, or "".
func (g *Group) filesMissing() string {
	switch {
	case IsMissing(g.engine.full):
		return missingAdvice
	case g.snapshots.missing:
		return missingSnapshot
	}
	return ""
}

// storesWhileMissing reports whether a member without its files takes the entries of an append.
//
// It must not help to commit new commands. But if a majority is struck, no leader accepts any. Then the member takes
// those that are under way, or else no later leader could commit its first entry, and serve a backup.
func (g *Group) storesWhileMissing(m *raftpb.Message) bool {
	return g.majorityFull() || !slices.ContainsFunc(m.Entries, func(e *raftpb.Entry) bool { return wire.IsCommand(e) || wire.IsPiece(e) })
}

// SnapshotMissing is called if the file of a snapshot was not found. The member may have deleted that itself.
func (e *Engine) SnapshotMissing(g *Group, info *base.SnapshotInfo) {
	s := &g.snapshots
	if newest := s.newest(); g.in(modeEnded|modeRepairing) || s.missing || newest == nil || newest.Index != info.Index {
		return
	}
	g.logger.Error("the newest snapshot file was deleted, and is being written again: find out what deletes this member's files",
		"index", info.Index)
	s.missing = true
	g.wakeAll()
	e.touch(g)
}

// saveMissing takes a snapshot in place of a deleted one.
func (g *Group) saveMissing() {
	if s := &g.snapshots; s.missing && g.engine.now >= s.failure.retryAt && !g.restores.running() {
		g.addSaveTask(g.beginSnapshot())
	}
}

// staysMissing returns an error if this member has failed to replace a deleted snapshot.
func (s *snapshots) staysMissing() error {
	if s.missing && s.failure.kind == health.NoSnapshot {
		return obstructed("replica: commands are refused, because %s", missingSnapshot)
	}
	return nil
}
