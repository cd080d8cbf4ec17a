package admission

import "time"

// waste compares the commands that have reached the log with those whose callers have left afterwards.
type waste struct {
	// These count from the time since on.
	handed, abandoned, cancelled int
	since                        time.Duration
	// periods counts the wasteful ones in a row.
	periods     int
	warningEnds time.Duration
}

// A period has at least this time, and so many commands.
const wastePeriod, wasteCommands = time.Second, 5

func (g *Gate) noteAbandoned(commands, cancelled int, now time.Duration) {
	w := &g.waste
	w.abandoned += commands
	w.cancelled += cancelled
	lasted := now - w.since
	if lasted < wastePeriod || w.handed < wasteCommands {
		return
	}
	w.periods++
	if 2*w.abandoned <= w.handed {
		w.periods = 0
	} else if waited := g.waited(now); waited >= leastPatience && 2*w.cancelled > w.abandoned {
		g.Called(waited, now) // that was too long for them; deadlines are known without a guess
	}
	if w.periods >= 3 {
		w.warningEnds = now + calm + min(lasted, proofLasts)
	}
	*w = waste{since: now, periods: w.periods, warningEnds: w.warningEnds}
}

// Wastes reports whether most commands of this member are applied for callers that have left.
func (g *Gate) Wastes(now time.Duration) bool { return now < g.waste.warningEnds }
