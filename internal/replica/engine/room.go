package engine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftpb"
)

// When a host's log cannot grow, the host refuses new commands. It reserves some room for commands
// that were accepted before. Elections, reads, changes of the members and compactions go on.
//
// The host also tells the other hosts that its disk is full. Leadership then moves to hosts with
// room, and leaders refuse commands that no majority could store.

// fullAllowance is the number of bytes of entries that a host still accepts when its disk
// is full: for commands that were accepted before, and for the first entry of a new leader.
const fullAllowance = 256 << 10

// SetFull records why the log cannot grow, or nil if it can. When the log is full, all groups free
// disk space.
func (e *Engine) SetFull(why error) {
	// A short shortage may come from a snapshot that does not fit. After a long one, someone has made room.
	long := e.now >= e.fullAt+silentAfter
	e.full = why
	e.fullAt = e.now
	e.own.Full = why != nil
	e.own.Obstructed = IsObstruction(why)
	e.allowance = fullAllowance
	e.sayAlive()
	for _, g := range slices.Clone(e.order) { // a copy, because a group may end, which changes e.order
		if why != nil {
			g.freeLog()
		} else if long {
			g.snapshots.failure.forget()
			g.restores.retry(e.now)
			g.repairing.roomWasMade(e.now)
		}
		e.touch(g)
	}
}

// IsObstruction reports whether the cause of an ErrFull is no lack of disk space, but for example a missing directory.
func IsObstruction(why error) bool {
	_, found := errors.AsType[*oserr.Obstruction](why)
	return found
}

// obstructed returns an error that matches ErrFull, but does not call a disk full.
func obstructed(format string, args ...any) error {
	return &oserr.Obstruction{Text: fmt.Sprintf(format, args...), Matches: []error{base.ErrFull}}
}

// explainFull returns the warning of a member whose log cannot grow.
func (e *Engine) explainFull() base.Reason {
	if IsMissing(e.full) {
		return base.Because(base.CauseFilesMissing, e.full.Error())
	}
	if e.own.Obstructed { // the error has its own remedy
		return base.Because(base.CauseLogBlocked, fmt.Sprintf("%v; this member refuses commands until its log can grow again", e.full))
	}
	return base.Because(base.CauseDiskFull,
		fmt.Sprintf("%v: make room on the disk; this member refuses commands until it has free disk space", e.full))
}

// freeLog frees disk space. A restart needs only the newest snapshot and the log after it, so
// freeLog deletes older snapshots and entries. It also begins a new snapshot, so that more of the
// log can be deleted.
func (g *Group) freeLog() {
	if g.in(modeEnrolling) || IsMissing(g.engine.full) {
		return
	}
	g.compact()
	s := &g.snapshots
	// Take no snapshot at the same index as the newest one. The new file would replace the old file,
	// which a follower may be fetching.
	if last := s.newest(); s.logged > 0 && (last == nil || last.Index < g.present().Index) {
		g.addSaveTask(g.beginSnapshot())
	}
}

// refuseCommands returns the reason why commands are refused, or nil if they are accepted.
func (g *Group) refuseCommands() error {
	if g.engine.full != nil {
		return g.engine.full
	}
	if g.leader.isSelf && g.majorityFull() {
		return g.fullDisks()
	}
	return g.snapshots.staysMissing()
}

// fullDisks returns an error that names the members whose logs cannot grow.
func (g *Group) fullDisks() error {
	ids, _ := g.facts().FullDisks()
	if slices.ContainsFunc(ids, func(id uint64) bool { return g.engine.hostOf(id).Obstructed }) {
		return obstructed("replica: the logs of members %v cannot grow: see the cause in the status of each", ids)
	}
	return fmt.Errorf("%w on members %v, or they have run out of file descriptors", base.ErrFull, ids)
}

// anyFull reports whether the disk of a member is full.
func (g *Group) anyFull() bool {
	ids, _ := g.facts().FullDisks()
	return len(ids) > 0
}

// majorityFull reports whether so many disks are full that no majority could store a command.
func (g *Group) majorityFull() bool {
	if !g.engine.anyFull && g.engine.full == nil {
		return false
	}
	_, tooMany := g.facts().FullDisks()
	return tooMany
}

// spendAllowance takes the size of a message's entries from Engine.allowance, if they fit.
func (e *Engine) spendAllowance(m *raftpb.Message) (spent bool) {
	size := 0
	for _, entry := range m.Entries {
		size += len(entry.Data)
	}
	if size > e.allowance {
		return false
	}
	e.allowance -= size
	return true
}
