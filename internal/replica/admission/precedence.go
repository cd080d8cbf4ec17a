package admission

import (
	"slices"
	"time"
)

// Held commands usually go in the order of their arrival. But hurried callers need not wait for all patient ones, and
// no one waits for callers that are about to leave. An order refuses nothing, and leaves no capacity unused.

// Rank says when a held command gets its turn.
type Rank uint8

const (
	// Pressing commands go first.
	Pressing Rank = iota
	// Patient commands can wait several times as long. They get one of patientShare turns.
	Patient
	// Doubtful commands would probably be answered after their callers have left. They go last, the newest first.
	Doubtful
)

const patientShare, muchLonger = 4, 4

// afterPatientTurn returns the next Gate.overtaken.
func afterPatientTurn(overtaken int) int { return overtaken - (patientShare - 1) }

// Rank sets the Rank of each held command. It reports whether they must be arranged.
func (g *Gate) Rank(commands []Command, now time.Duration) (differ bool) {
	p := g.leaving.patience(now)
	if g.leaving != nil {
		g.leaving.usual = p.usual
	}
	hurried := p.usual
	for _, c := range commands {
		if c.Timeout != 0 && (hurried == 0 || c.Timeout < hurried) {
			hurried = c.Timeout
		}
	}
	g.Called(hurried, now)
	for i, c := range commands {
		commands[i].Rank = rank(c, p, hurried)
		differ = differ || commands[i].Rank != commands[0].Rank || commands[i].Rank == Doubtful
	}
	return differ
}

func rank(c Command, p patience, hurried time.Duration) Rank {
	mayLeave := c.MayLeave && c.Age < p.most && (c.Timeout == 0 || c.Timeout > p.usual*5/4 && c.Left > min(c.Timeout/2, 2*usualTimeout))
	switch {
	case mayLeave && c.Age > p.usual/4:
		return Doubtful
	case !mayLeave && hurried != 0 && (c.Timeout == 0 || c.Left > muchLonger*hurried):
		return Patient
	case !c.MayLeave && (c.Timeout == 0 || c.Left > muchLonger*usualTimeout): // the others may leave much sooner
		return Patient
	}
	return Pressing
}

// Arrange takes ranked commands in the order of their arrival, and returns their indexes in the order of their turns.
// None overtakes a Kept one. deferred counts those that come after all pressing ones.
func (g *Gate) Arrange(commands []Command) (order []int, deferred int) {
	order = make([]int, 0, len(commands))
	passed := 0 // all Kept commands before this index are in the order
	for _, i := range g.turns(commands) {
		for ; passed <= i; passed++ {
			if commands[passed].Kept {
				order = append(order, passed)
			}
		}
		if !commands[i].Kept {
			order = append(order, i)
		}
		if commands[i].Rank == Pressing {
			deferred = len(commands) - len(order)
		}
	}
	return order, deferred
}

func (g *Gate) turns(commands []Command) []int {
	var byRank [Doubtful + 1][]int
	for i, c := range commands {
		byRank[c.Rank] = append(byRank[c.Rank], i)
	}
	turns, patient := make([]int, 0, len(commands)), byRank[Patient]
	overtaken := g.overtaken
	for _, i := range byRank[Pressing] {
		if overtaken >= patientShare-1 && len(patient) > 0 && !g.catchUp.pauses() { // a command that pauses would hold up the rest
			turns = append(turns, patient[0])
			patient, overtaken = patient[1:], afterPatientTurn(overtaken)
		}
		turns = append(turns, i)
		overtaken++
	}
	slices.Reverse(byRank[Doubtful])
	return append(append(turns, patient...), byRank[Doubtful]...)
}
