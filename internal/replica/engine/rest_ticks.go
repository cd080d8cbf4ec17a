package engine

import (
	"cmp"

	"github.com/raft/raft"
)

// A group gets ticks unless it rests (rest.go). With thousands of groups, the ticks would cost more
// processor time than the commands. So if Config.Quiesce is set, even a group that does not rest
// gets no ticks between two commands, as long as it does not wait for anything.

// awake is a group that does not rest. Its ticks can still be paused.
type awake struct {
	g   *Group
	due uint64 // the tick at which the pause ends
}

const (
	// A group whose ticks are paused still gets a tick every pausedTicks ticks, for its periodic
	// work. Group.tick does that work only if the tick's number is a multiple of ElectionTicks. So
	// pausedTicks must be such a multiple, too.
	pausedTicks = 4 * ElectionTicks
	// waitPauseTicks is how long a group's ticks pause while it waits for a disk or for other
	// members. Usually the wait ends earlier, and no tick is needed.
	waitPauseTicks = 2
)

// schedule adds a group to the groups that get ticks.
func (e *Engine) schedule(g *Group) {
	g.rest.awakeIndex = len(e.awake)
	e.awake = append(e.awake, awake{g: g})
	if !g.rest.used {
		g.rest.used = true
		e.used = append(e.used, g)
	}
}

func (e *Engine) unschedule(g *Group) {
	last := len(e.awake) - 1
	e.awake[g.rest.awakeIndex] = e.awake[last]
	e.awake[g.rest.awakeIndex].g.rest.awakeIndex = g.rest.awakeIndex
	e.awake[last] = awake{}
	e.awake = e.awake[:last]
}

// pauseTicks decides when the group needs its next tick. Usually that is restAfter ticks after its
// last entry. No heartbeat is needed before then: an entry resets the followers' election timers,
// and restAfter is less than an election timeout. If the group waits for a disk or for other
// members, the pause lasts at most waitPauseTicks.
func (g *Group) pauseTicks() {
	if !g.engine.cfg.Rests || g.rest.resting {
		return
	}
	due := &g.engine.awake[g.rest.awakeIndex].due
	*due = g.writes.wroteAt + restAfter
	if g.leader.id == raft.None {
		*due = 0
	}
	settledHere := g.waitsForNothing() && g.writes.writingFor(g.engine.now) < waitPauseTicks
	if settledHere && (!g.leader.isSelf || g.allHaveLog()) {
		g.rest.waitsSince = 0
		return
	}
	g.rest.waitsSince = cmp.Or(g.rest.waitsSince, g.engine.now)
	*due = min(*due, g.rest.waitsSince+waitPauseTicks)
}

// allHaveLog reports whether this leader's whole log is committed, and stored by all members.
// Members on silent hosts do not count.
func (g *Group) allHaveLog() bool {
	s := g.rn.BasicStatus()
	all := s.Commit == s.LastIndex
	if all {
		g.rn.WithProgress(func(p raft.PeerStatus) {
			all = all && (p.ID == g.engine.self || p.Match == s.LastIndex || g.engine.hostOf(p.ID).Silent())
		})
	}
	return all
}

// skipTicks moves the group's clock in package raft forward to the given tick. This makes up for
// the ticks that the group did not get.
func (g *Group) skipTicks(last uint64) {
	if g.rest.raftTick < last {
		g.rn.Skip(int(last - g.rest.raftTick))
		g.rest.raftTick = last
	}
}

// beginTick makes up for the ticks before this one. The caller must then call RawNode.Tick, or else
// this tick is not counted.
func (g *Group) beginTick() {
	g.skipTicks(g.engine.now - 1)
	g.rest.raftTick = g.engine.now
}

// beginTicks gives a new group its first ticks.
func (e *Engine) beginTicks(g *Group) {
	g.rest.raftTick = e.now
	e.schedule(g)
}

// Idle reports whether all groups rest. Then the engine needs a step only every AliveTicks ticks.
func (e *Engine) Idle() bool { return len(e.awake) == 0 }

// CatchUp is called before a step with this input, and gives the engine the ticks that have passed.
//   - If a group is awake, they count as one tick: see Input.Ticked.
//   - If all groups rest, the engine gets up to AliveTicks ticks before the input, and `perform` gets
//     their outputs. So a group that the input wakes starts at the right tick. If a tick wakes a group,
//     the remaining ticks are dropped, because they would shorten that group's timeouts.
//
// So an engine can fall behind the clock, and a busy engine more than an idle one. It then sends an
// extra sign of life. Otherwise it could seem silent to a host that was paused for just as long.
func (e *Engine) CatchUp(in *Input, missed uint64, perform func(*Output)) {
	given := uint64(0)
	if missed > 0 && !e.Idle() {
		in.Ticked, given = true, 1
	}
	for ; given < min(missed, AliveTicks) && e.Idle(); given++ {
		perform(e.Step(&Input{Ticked: true}))
	}
	if given < missed {
		in.Events = append(in.Events, (*Engine).sayAlive)
	}
}

// Now returns the number of ticks that the engine has got.
func (e *Engine) Now() uint64 { return e.now }
