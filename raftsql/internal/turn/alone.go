package turn

import (
	"errors"
	"time"
)

// aloneSilences makes the lock Alone more patient than the turn: no writer waits for it, and its loss costs more.
const aloneSilences = 4

var errNotAlone = NoEffect(errors.New("raftsql: this member lost the cluster-wide lock of DB.Alone after losing contact" +
	" with the other members; writes on this member fail until the function passed to Alone returns"))

// Solo is a call of DB.Alone. While it runs, all changes of this member are accepted only if it still holds the lock.
// That also covers a tool that passes no context.
type Solo struct {
	// Ready is closed when it holds the lock. Failed is closed when Err is set.
	Ready, Failed chan struct{}
	Err           error

	fence uint64 // its ticket, from Ready on
}

func (s *Solo) fail(err error) {
	if s.Err == nil {
		s.Err = err
		close(s.Failed)
	}
}

// BeginSolo asks for the lock Alone. Call EndSolo before the next call.
func (w *Writer) BeginSolo() *Solo {
	w.solo = &Solo{Ready: make(chan struct{}), Failed: make(chan struct{})}
	return w.solo
}

// EndSolo gives up that lock, behind the changes that need it.
func (w *Writer) EndSolo(now time.Time) {
	w.solo = nil
	w.releaseAlone(now)
}

func (w *Writer) releaseAlone(now time.Time) {
	w.sendBatch(now)
	if w.claims[Alone].ticket != 0 {
		w.Send(Message{Op: w.claims[Alone].release()})
	}
}

func (w *Writer) advanceSolo(q *Queue, now time.Time) {
	s, c := w.solo, &w.claims[Alone]
	if s == nil || s.Err != nil {
		return
	}
	switch lost := c.observe(q, now); {
	case w.closed != nil:
		s.fail(w.closed)
		w.releaseAlone(now)
	case lost && s.fence != 0:
		s.fail(errNotAlone)
	case c.ticket == 0:
		w.Send(Message{Op: c.ask(w.Member, w.NewID())})
	case !q.heldBy(c.ticket):
		w.sendIf(c.suspect(q, now))
	case s.fence == 0:
		s.fence = c.ticket
		close(s.Ready)
	default:
		w.sendIf(c.beat(c.ticket, now, 0))
	}
}
