package admission

import (
	"cmp"
	"slices"
	"time"
)

// Each call waits for the whole log, on any member. So patient callers must keep the log short enough for hurried ones.
// The members tell each other how long their most hurried callers wait.

const (
	// A timeout is remembered for hurryLasts, and told again after hurryRepeats.
	hurryLasts, hurryRepeats = 10 * time.Second, 2 * time.Second
	// With quicker batches, a member tells nothing until entries have waited for noticeableWait.
	noticeableBatch, noticeableWait = time.Millisecond, 50 * time.Millisecond
)

// shortest finds the shortest of the recent timeouts. It keeps longer ones that end later, because their callers are
// still there when the more hurried ones are forgotten. Both fields grow from one element to the next.
type shortest []recentTimeout

type recentTimeout struct{ timeout, ends time.Duration }

func (s *shortest) note(timeout, now time.Duration) {
	*s = slices.DeleteFunc(*s, func(r recentTimeout) bool { return now >= r.ends || timeout <= r.timeout+r.timeout/8 })
	*s = append(*s, recentTimeout{timeout: timeout, ends: now + hurryLasts})
}

// at returns 0 if there is none.
func (s *shortest) at(now time.Duration) time.Duration {
	for _, r := range *s {
		if now < r.ends {
			return r.timeout
		}
	}
	return 0
}

type hurry struct {
	own, all     shortest
	told, toldAt time.Duration
	// Until this time, some callers have a long deadline or none. They may leave much sooner.
	unknownUntil time.Duration
	// lagging is the slowest machine for which hurried callers wait.
	lagging slower
}

func (h *hurry) note(timeout, now time.Duration) {
	h.all.note(timeout, now)
	if (Command{Timeout: timeout}).isPatient() {
		h.unknownUntil = now + hurryLasts
	}
}

// Called takes the timeout of a command or a read of this member, or MostTime. A sample of the calls is enough.
func (g *Gate) Called(timeout, now time.Duration) {
	if timeout > 0 {
		g.hurry.own.note(timeout, now)
		g.hurry.note(timeout, now)
	}
}

// Hurry is what a member tells the others of its callers. The Report has no Index unless its machine lags.
type Hurry struct {
	Timeout time.Duration
	Report
}

// TakeHurry returns what the other members must learn now, if anything.
func (g *Gate) TakeHurry(m Machine) (_ Hurry, due bool) {
	h := &g.hurry
	timeout, waited := h.own.at(m.Now), g.waited(m.Now)
	matters := m.Pause+m.Mean >= noticeableBatch || waited >= noticeableWait
	isNews := h.told == 0 || timeout < h.told/2 || m.Now >= h.toldAt+hurryRepeats
	bearable := min(timeout, usualTimeout) // the others stop for this machine, so a longer lag is left to TakeLag
	switch {
	case timeout == 0 || !matters:
	case bearable/4 <= waited && waited <= 2*bearable:
		return Hurry{Timeout: timeout, Report: Report{Index: m.Index, Mean: m.Mean}}, true
	case isNews:
		h.told, h.toldAt = timeout, m.Now
		return Hurry{Timeout: timeout}, true
	}
	return Hurry{}, false
}

// ToldHurry takes a result of TakeHurry on another member.
func (g *Gate) ToldHurry(h Hurry, own Machine) {
	g.hurry.note(h.Timeout, own.Now)
	if h.Index != 0 && h.Mean <= own.Mean*5/2 {
		g.hurry.lagging.follow(h.Report, own)
	}
}

// hurried returns the timeout of the callers to which a command yields, or 0.
func (r *Round) hurried(c Command) time.Duration {
	timeout := r.gate.hurry.all.at(r.backlog.Now)
	if cmp.Or(c.Timeout, MostTime) <= timeout*9/4 {
		return 0
	}
	return timeout
}

// mayFillLog reports whether no other caller is likely to suffer if the log grows as long as the timeout of a command.
func (r *Round) mayFillLog(c Command) bool {
	b, h := &r.backlog, &r.gate.hurry
	if c.isPatient() {
		return false
	}
	if c.Timeout > h.all.at(b.Now)*9/8 {
		return b.othersHaveFilledLog() && r.hurried(c) == 0
	}
	competes := 5*r.gate.recentOwn < 4*r.gate.recentEntries
	cannotWait := r.crowd+b.waited > c.Left*3/4
	return c.Timeout <= usualTimeout || (competes || cannotWait) && b.Now >= h.unknownUntil
}

// hasTime reports whether a command can wait much longer than the whole queue needs.
func (r *Round) hasTime(c Command) bool {
	return !r.backlog.crowded && (c.Timeout == 0 || c.Left > 3*r.crowd)
}

// outrunsOthers reports whether a burst with time to spare should wait, although the own machine seems to have room.
func (r *Round) outrunsOthers(c Command, window time.Duration) bool {
	b := &r.backlog
	if !r.hasTime(c) || r.hurried(c) == 0 {
		return false
	}
	if unproved := b.own+b.proposed > 8*(fewCommands+b.Measured); unproved {
		return true
	}
	behind := between(r.gate.hurry.lagging.reached(b.Machine), b.Index)
	isBurst := r.crowd > usualTimeout/2
	return isBurst && behind > 0 && times(behind+b.entriesWith(0), b.Mean) > window
}
