package admission

import "time"

// trifle is so little work that no deadline needs a look.
const trifle = 5 * time.Millisecond

// Round judges the waiting commands at one moment, in the order of their turns.
type Round struct {
	gate    *Gate
	backlog backlog
	// crowd is the time that all waiting commands needed when the round began.
	crowd     time.Duration
	overtaken int // as in Gate

	open, works, holds bool
}

// Begin begins a round.
func (g *Gate) Begin(v View) Round {
	g.Reached(v.Machine)
	if isIdle := !g.holds && len(g.tasks) == 0 && v.Proposed == 0; isIdle && v.Now-v.EndedAt >= rest {
		g.overload.end()
	}
	if !g.holds {
		g.heldAt = v.Index
	}
	b := g.backlog(v)
	open := v.Deferred == 0 && !g.catchUp.pauses() && b.isWithin(trifle)
	return Round{gate: g, backlog: b, crowd: b.timeFor(b.waiting), open: open, works: v.Works, overtaken: g.overtaken}
}

// End ends a round whose commands were really proposed. A round that only looks for refusals needs no end.
func (r *Round) End() { r.gate.holds, r.gate.overtaken = r.holds, r.overtaken }

// IsOpen reports whether all commands may be proposed without a call of Judge.
func (r *Round) IsOpen() bool { return r.open }

// Judge decides on the next command.
func (r *Round) Judge(c Command) Verdict {
	b := &r.backlog
	switch {
	case r.mayRefuse(c) && !c.Kept && r.isCrowdedOut(c):
		r.gate.overload.prove(b.Now, c.Timeout)
		return r.refuse(c)
	case r.mayRefuse(c) && r.isLate(c):
		return r.refuse(c)
	case r.holds || r.hasEnough(c):
		r.holds = true
		r.gate.overload.prolong(b.Now)
		return Hold
	}
	b.waiting--
	b.proposed++
	if c.Rank == Patient {
		r.overtaken = max(-b.own-b.proposed, afterPatientTurn(r.overtaken))
	} else {
		r.overtaken = min(patientShare-1, r.overtaken+1)
	}
	return Propose
}

func (r *Round) refuse(c Command) Verdict {
	b, o := &r.backlog, &r.gate.overload
	b.waiting--
	o.noteRefusal(b.Now, b.Low, c.Timeout)
	b.overloaded = o.lasts(b.Now)
	b.crowded = b.crowded || b.overloaded
	return Refuse
}

// isTight reports whether some commands will fail in any case. Then a margin for the others does no harm.
func (r *Round) isTight(c Command) bool {
	crowded := c.Timeout != 0 && r.crowd > c.Timeout*5/4 // beyond the timeout by a quarter
	return r.backlog.overloaded || crowded
}
