package engine

// Underway is the work of several steps that a member has begun, and not finished. The simulator aims faults at it.
type Underway struct {
	// Heir is the member to which this leader is handing over, or 0.
	Heir uint64
	// Restoring: the member has some pieces of a restore. Comparing: a round of a comparison is open.
	Restoring, Comparing bool
}

// Underway returns the unfinished work of this member.
func (g *Group) Underway() Underway {
	return Underway{
		Heir:      g.rn.BasicStatus().LeadTransferee,
		Restoring: g.restores.running(),
		Comparing: g.verifying.work != nil && g.verifying.work.InRound(),
	}
}
