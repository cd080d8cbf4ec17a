package replica

import "github.com/raft/raft"

// A group gets ticks unless it rests (rest.go). With thousands of groups, the ticks would cost more
// processor time than the commands. So if Config.Quiesce is set, even a group that does not rest
// gets no ticks between two commands, as long as it does not wait for anything.

// awake is a group that does not rest. Its ticks can still be paused.
type awake struct {
	g   *group
	due uint64 // the tick at which the pause ends
}

const (
	// A group whose ticks are paused still gets a tick every pausedTicks ticks, for its periodic
	// work. group.tick does that work only if the tick's number is a multiple of electionTicks. So
	// pausedTicks must be such a multiple, too.
	pausedTicks = 4 * electionTicks
	// waitPauseTicks is how long a group's ticks pause while it waits for a disk or for other
	// members. Usually the wait ends earlier, and no tick is needed.
	waitPauseTicks = 2
)

// schedule adds a group to the groups that get ticks.
func (e *engine) schedule(g *group) {
	g.awakeIndex = len(e.awake)
	e.awake = append(e.awake, awake{g: g})
	if !g.used {
		g.used = true
		e.used = append(e.used, g)
	}
}

func (e *engine) unschedule(g *group) {
	last := len(e.awake) - 1
	e.awake[g.awakeIndex] = e.awake[last]
	e.awake[g.awakeIndex].g.awakeIndex = g.awakeIndex
	e.awake[last] = awake{}
	e.awake = e.awake[:last]
}

// pauseTicks decides when the group needs its next tick. Usually that is restAfter ticks after its
// last entry. No heartbeat is needed before then: an entry resets the followers' election timers,
// and restAfter is less than an election timeout. If the group waits for a disk or for other
// members, the pause lasts at most waitPauseTicks.
func (g *group) pauseTicks() {
	if !g.engine.rests || g.resting {
		return
	}
	due := &g.engine.awake[g.awakeIndex].due
	if *due = g.wroteAt + restAfter; g.lead == raft.None {
		*due = 0
	}
	if g.waitsForNothing() && (!g.leads || g.allHaveLog()) {
		g.waitsSince = 0
		return
	}
	if g.waitsSince == 0 {
		g.waitsSince = g.engine.now
	}
	*due = min(*due, g.waitsSince+waitPauseTicks)
}

// allHaveLog reports whether this leader's whole log is committed, and stored by all members.
// Members on silent hosts do not count.
func (g *group) allHaveLog() bool {
	s := g.rn.BasicStatus()
	all := s.Commit == s.LastIndex
	if all {
		g.rn.WithProgress(func(p raft.PeerStatus) {
			all = all && (p.ID == g.engine.self || p.Match == s.LastIndex || g.engine.watch(p.ID).silent)
		})
	}
	return all
}

// skipTicks moves the group's clock in package raft forward to the given tick. This makes up for
// the ticks that the group did not get.
func (g *group) skipTicks(last uint64) {
	if g.raftTick < last {
		g.rn.Skip(int(last - g.raftTick))
		g.raftTick = last
	}
}
