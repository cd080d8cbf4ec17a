package engine

import "slices"

// Groups that get equally many commands would all take their snapshots at the same time. With
// thousands of groups, the copies of their states could fill the memory. So only some groups of
// each worker take a snapshot at a time, and the others wait for their turn.

const (
	// mostSaving limits how many groups of a worker take a snapshot at the same time.
	mostSaving = 16
	// A snapshot that never ends would block the waiting groups. So if no snapshot has begun for
	// longTurn ticks, the limit rises by one. But the snapshots may just be slow, and each further
	// one needs memory for a copy of a state. So the wait doubles with each rise, up to
	// longTurn<<maxStuckShift ticks.
	longTurn      = 10 * ElectionTicks
	maxStuckShift = 5
	// The groups of a host divide sharedLog bytes of log equally, but each gets at least minInterval
	// bytes. A group takes a snapshot at the latest when its log has grown by its share. Without this
	// rule, the log of many groups would be large, and a restart would be slow.
	sharedLog   = 1 << 30
	minInterval = 256 << 10
)

// snapshotInterval returns the number of bytes of log after which a group takes a snapshot.
func (e *Engine) snapshotInterval(configured int64) int64 {
	groups := max(1, int64(len(e.order))) * max(1, int64(e.cfg.Workers))
	return min(configured, max(minInterval, sharedLog/groups))
}

// snapshotTurns limits how many groups of an engine take a snapshot at the same time.
type snapshotTurns struct {
	saving, most int // how many groups are taking a snapshot, and how many may
	// stuck is the number of snapshots that have taken so long that they do not count towards the
	// limit.
	stuck  int
	queued []*Group // the groups that wait to take a snapshot
	last   uint64   // the tick at which the latest snapshot began
}

func (t *snapshotTurns) free() bool { return t.saving-t.stuck < t.most }

// turns returns the turns in which a group takes part. Groups whose machines have stalled share their
// own: their snapshots wait behind the commands, and must not hold up the other groups.
func (e *Engine) turns(stalled bool) *snapshotTurns {
	if stalled {
		return &e.stalledSnapshots
	}
	return &e.snapshots
}

// claimTurn notes that a snapshot begins, unless one is being written. If too many other groups are taking one, it
// queues this group instead.
func (s *snapshots) claimTurn(n *node, stalled bool) (claimed bool) {
	switch t := n.engine.turns(stalled); {
	case s.saving, !n.may(useState):
	case t.free():
		s.saving, s.savesStalled = true, stalled
		t.saving = t.saving + 1
		t.last = n.engine.now
		return true
	case !s.queued:
		s.queued = true
		t.queued = append(t.queued, n.group)
	}
	return false
}

// endSaving notes that the group is no longer taking a snapshot, so a queued group may begin one.
func (s *snapshots) endSaving(n *node) {
	if !s.saving {
		return
	}
	s.saving, s.savesForOther = false, 0
	n.engine.turns(s.savesStalled).release()
}

// yieldTurn is called while the group's machine is stalled. Its snapshot then counts among those of
// stalled groups.
func (s *snapshots) yieldTurn(n *node) {
	if s.saving && !s.savesStalled {
		s.savesStalled = true
		n.engine.turns(true).saving++
		n.engine.turns(false).release()
	}
}

func (t *snapshotTurns) release() {
	t.saving--
	t.stuck = min(t.stuck, t.saving)
	t.next()
}

func (t *snapshotTurns) next() {
	for t.free() && len(t.queued) > 0 {
		g := t.queued[0]
		t.queued = slices.Delete(t.queued, 0, 1)
		g.snapshots.queued = false
		g.takeTurn()
	}
}

// skipStuck lets one more group take a snapshot if none has begun for a long time. So a state
// machine whose snapshot never ends does not stop the snapshots of other groups.
func (e *Engine) skipStuck() {
	for _, t := range [...]*snapshotTurns{&e.snapshots, &e.stalledSnapshots} {
		if len(t.queued) > 0 && e.now >= t.last+longTurn<<min(t.stuck, maxStuckShift) {
			t.stuck++
			t.next()
		}
	}
}

// takeTurn begins the snapshot for which the group was queued, if it is still needed.
func (g *Group) takeTurn() {
	switch {
	case g.in(modeEnded):
		return
	case g.engine.full != nil:
		g.freeLog()
	default:
		g.addSaveTask(g.saveSnapshot())
	}
	g.saveWanted()
	g.saveAsked()
	g.saveMissing()
}
