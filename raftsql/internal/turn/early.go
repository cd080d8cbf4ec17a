package turn

import "time"

// In a queue, single statements begin when the last change of the predecessor has arrived, before it is committed. That
// is a guess too, and fails only if the log loses that change.

// EarlyTicket returns the ticket for which BeginEarly would help, or 0.
func (w *Writer) EarlyTicket() uint64 {
	ticket := w.claims[Writing].ticket
	if w.tip != nil || !w.nextMayGuess() || w.awaitsGuess(ticket) {
		return 0
	}
	return ticket
}

// WouldPass reports whether entries would pass the turn from another member to a ticket, if all their changes fit.
func (s State) WouldPass(entries [][]byte, ticket uint64) bool {
	q := &s.Queues[Writing]
	heldByOther := len(q.Places) > 0 && !q.heldBy(ticket)
	if ticket == 0 || !heldByOther {
		return false
	}
	for _, entry := range entries {
		_, _ = s.ApplyTo(anyFile{}, entry) // a bad entry changes nothing
	}
	return s.Queues[Writing].heldBy(ticket)
}

// anyFile is a Target that accepts each change.
type anyFile struct{}

func (anyFile) Apply([]byte) (bool, error) { return true, nil }
func (anyFile) Unstage()                   {}
func (anyFile) Staged() int64              { return 0 }

// BeginEarly takes a State that may never be committed.
func (w *Writer) BeginEarly(ahead *State, now time.Time) {
	if q := &ahead.Queues[Writing]; q.heldBy(w.EarlyTicket()) && !w.backlogged(now) && !w.Overloaded(now) {
		w.takeTurn(ahead.File.Current, ahead.Clock, now)
		w.guessing = true
		w.early = &earlyTurn{base: w.tip.ID, othersWait: len(q.Places) > 1}
	}
}

// earlyTurn describes the State of BeginEarly.
type earlyTurn struct {
	base       uint64
	othersWait bool
}

// confirmEarly ends the guess when the log has passed the turn on. The only batch of an early turn is its last, so
// none is on its way.
func (w *Writer) confirmEarly(s *State) {
	switch {
	case w.early == nil || !s.Queues[Writing].heldBy(w.claims[Writing].ticket):
	case s.File.Current.ID == w.early.base:
		w.guessing, w.early = false, nil
	default:
		w.dropTurn(ErrLost)
	}
}

// useEarly is useTurn, until then.
func (w *Writer) useEarly(now time.Time) {
	switch {
	case now.Sub(w.confirmedAt) >= w.Silence/2: // the predecessor may still hold the turn
		w.dropTurn(ErrLost)
	case w.active != nil:
	case len(w.waiting) == 0 || w.hadShare(now):
		w.yield(w.early.othersWait, now)
	case w.nextMayGuess():
		w.begin(w.take(0), w.early.othersWait, now)
	}
}
