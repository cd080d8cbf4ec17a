package restore

import (
	"slices"

	"github.com/raft/raft/internal/replica/wire"
)

const (
	// A member waits pieceTicks for a piece to appear in its log, before it sends it again. For a first piece, it
	// waits firstTicks, and twice as long after each failure, up to mostSlow times.
	pieceTicks = 4 * roundTicks
	firstTicks = 2 * roundTicks
	mostSlow   = 4
	// A member that waits for a piece keeps the restore alive for patientTicks.
	patientTicks = 60 * roundTicks
)

// Sender sends the leader the pieces for which callers wait. C is the call of a piece. The zero value sends nothing.
//
// A caller gives it the next piece when the former one is committed. The Sender may repeat a piece, and the leader
// appends only the next one. But it never repeats the first piece. So a restore that was broken cannot begin again,
// and has certainly no effect.
type Sender[C any] struct {
	waiting []*sent[C]
}

// sent is a piece for which a caller waits.
type sent[C any] struct {
	call            C
	piece           wire.Piece
	beganAt, sentAt uint64
	lead            uint64 // the leader at the tick beganAt
	index           uint64 // where the log of this member has the piece, or 0
}

// Action is something that the member must do for a piece.
type Action[C any] struct {
	Kind ActionKind
	Call C
	ID   uint64 // of the restore
}

// ActionKind says what to do.
type ActionKind uint8

const (
	// Send the piece to the leader.
	Send ActionKind = iota + 1
	// KeepAlive tells the leader that the restore goes on, although its next piece may take a while.
	KeepAlive
	// GiveUp ends the call: the restore must begin again, with another id. The Sender has forgotten the piece.
	GiveUp
)

// Busy reports whether a caller waits for a piece.
func (s *Sender[C]) Busy() bool { return len(s.waiting) > 0 }

// Due returns the tick at which Step must be called.
func (s *Sender[C]) Due(v View) uint64 {
	if !s.Busy() {
		return Never
	}
	return v.Now
}

// Add takes a piece that has just been sent.
func (s *Sender[C]) Add(call C, p wire.Piece, v View) {
	s.waiting = append(s.waiting, &sent[C]{call: call, piece: p, beganAt: v.Now, sentAt: v.Now, lead: v.Leader})
}

// Stored is called when the log of this member gets a piece.
func (s *Sender[C]) Stored(p wire.Piece, index uint64) {
	for _, w := range s.waiting {
		if w.piece.ID == p.ID && w.piece.Number == p.Number {
			w.index = index
		}
	}
}

// Step returns what to do now. slow counts the first pieces in a row that have not come back in time, without a known
// reason. Another restore that is under way is such a reason.
func (s *Sender[C]) Step(v View, slow *uint8, underWay bool) (actions []Action[C]) {
	s.waiting = slices.DeleteFunc(s.waiting, func(w *sent[C]) bool {
		do := func(kind ActionKind) { actions = append(actions, Action[C]{Kind: kind, Call: w.call, ID: w.piece.ID}) }
		if w.index <= v.Handed || w.index > v.Last {
			w.index = 0 // another leader has replaced that entry
		}
		if v.Now%roundTicks == 0 && v.Now < w.beganAt+patientTicks {
			do(KeepAlive)
		}
		switch first := w.piece.Number == 0; {
		case w.index != 0:
		case first && v.Now >= w.sentAt+firstTicks<<*slow:
			if w.lead != 0 && w.lead == v.Leader && !underWay {
				*slow = min(*slow+1, mostSlow)
			}
			do(GiveUp)
			return true
		case !first && v.Now >= w.sentAt+pieceTicks:
			w.sentAt = v.Now
			do(Send)
		}
		return false
	})
	return actions
}

// Remove forgets the chosen pieces, and returns their calls.
func (s *Sender[C]) Remove(chosen func(C, wire.Piece) bool) (calls []C) {
	s.waiting = slices.DeleteFunc(s.waiting, func(w *sent[C]) bool {
		removed := chosen(w.call, w.piece)
		if removed {
			calls = append(calls, w.call)
		}
		return removed
	})
	return calls
}
