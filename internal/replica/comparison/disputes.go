package comparison

import "slices"

// A dispute waits for the voters that were missing in its latest round. One that needs a snapshot can never decide it: no marked
// member sends its state, and a copy would prove nothing. So the dispute ends without such voters.

// EndDispute does that if it can, and returns the verdict on the members that lose. A majority of the remaining
// voters overrules the others. If there is none, although one round has compared all of them, they are tied.
func (c *Comparison) EndDispute(v View, needsSnapshot func(id uint64) bool) Verdict {
	credible := c.credible(v)
	remaining := without(credible, func(id uint64) bool { return !c.markedInLatestRound(id) && needsSnapshot(id) })
	if len(remaining) == len(credible) {
		return Undecided
	}
	// A voter that has answered in an earlier round may be the right one, so it counts against any majority.
	winner, hasWinner := c.majorityOf(without(credible, func(id uint64) bool { return c.findings[id].Mark != Diverged && needsSnapshot(id) }))
	if !hasWinner && !c.markedInOneRound(remaining) {
		return Undecided
	}
	verdict := Undecided
	for _, m := range v.Members {
		switch f := c.findings[m.ID]; {
		case !f.Disputed():
		case !hasWinner:
			f.Verdict, verdict = Tied, Tied
			c.note(v, m.ID, f)
		case f.agreesWith(winner):
			c.note(v, m.ID, Finding{Index: f.Index, Sums: f.Sums + 1}) // newer than the mark, but older than the next round
			verdict = Overruled
		case f.Outvoted && f.Index == winner.Index:
			f.Verdict = Overruled
			c.note(v, m.ID, f)
		}
	}
	if verdict != Undecided {
		c.tellAll(v)
	}
	return verdict
}

// markedInLatestRound reports whether a member has a mark, and no member has a later one.
func (c *Comparison) markedInLatestRound(id uint64) bool {
	for _, f := range c.findings {
		if f.Mark == Diverged && f.Index > c.findings[id].Index {
			return false
		}
	}
	return c.findings[id].Mark == Diverged
}

func (c *Comparison) markedInOneRound(ids []uint64) bool {
	return !slices.ContainsFunc(ids, func(id uint64) bool {
		return c.findings[id].Mark != Diverged || c.findings[id].Index != c.findings[ids[0]].Index
	})
}

// majorityOf returns the finding that most of these voters share, if they are in dispute with the others.
func (c *Comparison) majorityOf(voters []uint64) (Finding, bool) {
	for _, id := range voters {
		f := c.findings[id]
		if others := without(voters, func(other uint64) bool { return c.findings[other].agreesWith(f) }); 2*len(others) < len(voters) {
			return f, true
		}
	}
	return Finding{}, false
}

// agreesWith reports whether both findings belong to one plurality.
func (f Finding) agreesWith(other Finding) bool {
	return f.Disputed() && f.Plurality != 0 && f.Plurality == other.Plurality && f.Index == other.Index
}
