package turn

import "time"

// Busy returns about how long the transaction that holds the turn has run, on any member.
func (w *Writer) Busy(s *State, now time.Time) time.Duration {
	if w.active != nil {
		return now.Sub(w.active.began)
	} else if holdsTurn := w.tip != nil; holdsTurn {
		return 0
	}
	return s.Queues[Writing].Busy
}
