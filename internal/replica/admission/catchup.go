package admission

import (
	"cmp"
	"time"
)

// A machine that is 10 s behind stays 10 s behind for as long as a bulk load keeps equally fast machines busy. Its member
// is not ready, so it may have no hurried callers for which the load would yield.
//
// So a member tells the others while its machine lags. Their patient commands then pause again and again, to leave
// their own machines idle for a quarter of the time. The lagging one makes up for 10 s within 40 s.
//
// They do not pause for a machine that is slower than theirs, or that hangs. It would set the pace for good.

const (
	// A machine lags if it is behind by noticeableLag. A report of that counts for lagLasts.
	noticeableLag, lagLasts = 500 * time.Millisecond, time.Second
	// A machine is idle for one part of the time, and busy for busyParts. A pause is due after busyStretch.
	busyParts, busyStretch = 3, 600 * time.Millisecond
	// A queue that stays longer for queueMemory has got more workers, or would grow without pauses too.
	queueMemory = 10 * time.Second
)

// Lag is what a member tells the others while entries wait long for its machine.
type Lag struct {
	Index uint64
	// Cost is the machine's time for an entry, with its share of the Pause. It grows while the machine is overdue.
	Cost time.Duration
}

// movement says when the own machine was first seen at its index, or last seen idle.
type movement struct {
	index uint64
	at    time.Duration
}

// TakeLag is called at each tick. It returns what the other members must learn now, if anything.
func (g *Gate) TakeLag(m Machine) (_ Lag, due bool) {
	waited := g.waited(m.Now)
	if m.Index != g.moved.index || waited == 0 {
		g.moved = movement{index: m.Index, at: m.Now}
	}
	if waited < noticeableLag {
		return Lag{}, false
	}
	unfinished, running := between(m.Index, g.tasks[len(g.tasks)-1].Index), between(m.Index, m.Taken)
	usual := m.Mean + m.Pause/time.Duration(max(1, unfinished))
	present := (m.Now - g.moved.at) / time.Duration(max(1, running))
	return Lag{Index: m.Index, Cost: max(usual, present)}, true
}

// ToldLag takes a result of TakeLag on another member.
func (g *Gate) ToldLag(l Lag, own Machine) {
	behind := between(l.Index, own.Index) - own.Batch // a machine that keeps up may be in the middle of that batch
	if times(behind, own.Mean) < noticeableLag || !own.isSimilar(l.Cost) {
		return
	}
	if own.Now >= g.catchUp.ends+queueMemory {
		g.catchUp = catchUp{}
	}
	g.catchUp.ends = own.Now + lagLasts
}

// catchUp decides when patient commands pause for another member.
type catchUp struct {
	// Until this time, another member catches up.
	ends time.Duration
	// owed is the idle time that the own machine has yet to get, as of tickAt.
	owed, tickAt time.Duration
	// pauseEnds is the latest end of the present pause, or 0. Other callers may keep the machine from ever being idle.
	pauseEnds time.Duration
	// The last pause has ended at pausedAt. queue is the number of commands that waited after the first one, or 0.
	pausedAt time.Duration
	queue    int
}

func (u *catchUp) pauses() bool { return u.pauseEnds != 0 }

// TickCatchUp begins and ends the pauses. It takes the number of commands that are not proposed.
func (g *Gate) TickCatchUp(m Machine, waiting int) {
	u := &g.catchUp
	passed := min(busyStretch, m.Now-u.tickAt)
	u.tickAt = m.Now
	if len(g.tasks) > 0 {
		u.owed += passed / busyParts
	} else {
		u.owed = max(0, u.owed-passed)
	}
	switch {
	case m.Now >= u.ends:
		u.owed, u.pauseEnds = 0, 0
	case u.pauses():
		if u.owed == 0 || m.Now >= u.pauseEnds {
			u.owed, u.pauseEnds, u.pausedAt, u.queue = 0, 0, m.Now, cmp.Or(u.queue, waiting)
		}
	case u.owed >= busyStretch/busyParts:
		u.beginPause(m, waiting, g.timeUntilIdle(m))
	}
}

// beginPause does nothing if the queue has grown. Workers wait for their results, but other callers keep coming during
// a pause. Further pauses would only move the lag into their queue. The time that they leave unused is all there is.
func (u *catchUp) beginPause(m Machine, waiting int, untilIdle time.Duration) {
	if m.Now >= u.pausedAt+queueMemory+untilIdle {
		u.queue = 0
	}
	u.owed = busyStretch / busyParts
	if u.queue == 0 || waiting <= u.queue {
		u.pauseEnds = m.Now + 2*(busyStretch+untilIdle)
	}
}

// timeUntilIdle estimates the time for the entries that the machine has got.
func (g *Gate) timeUntilIdle(m Machine) time.Duration {
	if len(g.tasks) == 0 {
		return 0
	}
	return times(between(m.Index, g.tasks[len(g.tasks)-1].Index), m.Mean) + 2*m.Pause
}

// pausesForLag reports whether a command with time to spare waits, so that another member catches up.
func (r *Round) pausesForLag(c Command) bool {
	return r.gate.catchUp.pauses() && c.isPatient() && r.hasTime(c) && c.held() <= c.Timeout/2
}
