package engine

import (
	"errors"
	"fmt"
)

// ErrSyncNotBegun fails a snapshot whose Sync could not be marked in advance.
var ErrSyncNotBegun = errors.New("the data directory cannot record that the state machine's Sync begins")

// SetUnsynced says whether the files of a machine on disk may lack commits, because its Sync or Commit has failed. As long
// as they may, its snapshots hold the whole state.
func (e *Engine) SetUnsynced(g *Group, unsynced bool) {
	if g.in(modeEnded) {
		return
	}
	g.snapshots.unsynced = unsynced
	g.warnOfUnsynced()
	e.touch(g)
}

const unsyncedText = "files may lack commits, because its Sync or Commit has failed or was interrupted; snapshots now hold the whole state, " +
	"and need that much disk space: check the disk, run raftctl snapshot with only this member's URL, and then restart it"

func (g *Group) warnOfUnsynced() {
	if g.snapshots.unsynced {
		g.logger.Warn("the state machine's " + unsyncedText)
	}
}

// describeUnsynced returns a sentence for Status.Notice, or "". It is no warning, because the member works, and loses nothing.
func (s *snapshots) describeUnsynced(self uint64) string {
	if !s.unsynced {
		return ""
	}
	return fmt.Sprintf("On member %d, the state machine's %s", self, unsyncedText)
}

// omitsState reports whether the machine's files stand in for the state in a snapshot.
func (s *snapshots) omitsState() bool { return s.persistent && !s.unsynced }

// awaitsRewrite reports whether only the system's cache may hold a part of the state. A snapshot is then urgent.
func (g *Group) awaitsRewrite() bool {
	s := &g.snapshots
	newest := s.newest()
	return s.unsynced && (newest == nil || newest.Stateless) && g.applying.index > 0 && g.engine.full == nil &&
		g.may(useState) && !g.restores.running()
}
