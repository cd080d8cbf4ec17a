package comparison

import (
	"maps"
	"slices"
)

// A mark ends only in a round, so members ask for one whenever it could tell something new. The rule needs no event:
// a member asks while it knows of a mark from a later round than the last one with its own sum. That holds after each of
// its starts, which may have brought another Digest or rebuilt its state, and after a round that it has missed. A member
// in dispute also asks when the voters have changed, because it may wait for one that is gone, and when a voter returns,
// because one of release 0.14 does not ask.
//
// A member that has run on an older copy of its directory may have led the others into two histories. So they also
// compare once it has stopped. It cannot start again, so a verdict does not wait for it.

// The pause between two requests doubles from firstPause to longestPause ticks, until a round has this member's sum.
const firstPause, longestPause = 10, 72_000

// HasDoubts reports whether this member waits for a round that no caller has asked for.
func (c *Comparison) HasDoubts() bool {
	return c.owed || len(c.older) > 0 && c.comparedAt == 0 || c.missesRound()
}

func (c *Comparison) missesRound() bool {
	for _, f := range c.findings {
		if f.Mark == Diverged && (f.Index > c.comparedAt || c.comparedAt == 0) {
			return true
		}
	}
	return false
}

// ShouldAsk reports whether it is time to ask for that round. Call Asked afterwards.
func (c *Comparison) ShouldAsk(v View) bool {
	olderHasStopped := slices.ContainsFunc(v.Members, func(m Member) bool { return m.Down && slices.Contains(c.older, m.ID) })
	return v.Now >= c.askAt && (c.owed || c.missesRound() || olderHasStopped && c.comparedAt == 0)
}

// Asked delays the next request.
func (c *Comparison) Asked(now uint64) {
	c.pause = min(max(firstPause, 2*c.pause), longestPause)
	c.askAt = now + c.pause
}

// Postpone delays the first request until a tick.
func (c *Comparison) Postpone(until uint64) { c.askAt = until }

// StateChanged is called when this member's state was replaced, so that earlier rounds say nothing about it.
func (c *Comparison) StateChanged() { c.comparedAt = 0 }

// doubtAmongOtherVoters is called in each Advance.
func (c *Comparison) doubtAmongOtherVoters(v View) {
	if !c.findings[v.Self].Disputed() {
		c.voters, c.down = nil, nil
		return
	}
	voters := v.voters()
	down := without(voters, func(id uint64) bool {
		return !slices.ContainsFunc(v.Members, func(m Member) bool { return m.ID == id && m.Down })
	})
	if c.voters != nil && (!slices.Equal(c.voters, voters) || shared(c.down, down) < len(c.down)) {
		c.comparedAt = 0
	}
	c.voters, c.down = voters, down
}

// tookPart is called for a round that has compared this member's sum.
func (c *Comparison) tookPart(r *round) {
	c.comparedAt = max(c.comparedAt, r.index)
	c.owed = false
	c.askAt, c.pause = 0, 0
}

// NoteOlder is called when a member has shown an older copy of its directory. The copy may have been started by mistake
// beside the real member. That then answers, which ends the suspicion.
func (c *Comparison) NoteOlder(v View, id uint64) {
	if id == v.Self || slices.Contains(c.older, id) {
		return
	}
	c.older = append(c.older, id)
	c.comparedAt, c.unstored = 0, true
	c.tellAll(v)
}

func (c *Comparison) forgetOlder(drop func(id uint64) bool) {
	if slices.ContainsFunc(c.older, drop) {
		c.older, c.unstored = without(c.older, drop), true
	}
}

// Memory is what a member keeps through a restart. Its form in JSON is stored.
type Memory struct {
	Findings map[uint64]Finding `json:",omitempty"`
	Older    []uint64           `json:",omitempty"`
	// WrongBefore is the index at which this member's last refusal has ended. A replay passes the wrong states again.
	WrongBefore uint64 `json:",omitempty"`
}

// Memory returns a copy of what must be stored.
func (c *Comparison) Memory() Memory {
	return Memory{Findings: maps.Clone(c.findings), Older: slices.Clone(c.older), WrongBefore: c.wrongBefore}
}

// Remember takes what an earlier run has stored. last is the end of the log. A finding may lie beyond it, and after a
// forced recovery no round would then be new enough to end it.
func (c *Comparison) Remember(m Memory, last uint64) {
	c.findings = map[uint64]Finding{}
	for id, f := range m.Findings {
		f.Index = min(f.Index, last)
		c.findings[id] = f
	}
	c.older, c.wrongBefore = m.Older, min(m.WrongBefore, last)
}

// WrongBefore returns Memory.WrongBefore.
func (c *Comparison) WrongBefore() uint64 { return c.wrongBefore }
