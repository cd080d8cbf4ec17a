package restore

import (
	"slices"

	"github.com/raft/raft/internal/replica/wire"
)

// A member stops keeping a restore alive if nothing has advanced for patientTicks. So even an attempt that does not
// yield cannot hold the commands of all others back for ever.
const patientTicks = 60 * roundTicks

// Sender sends the leader the pieces for which callers wait. C is the call of a piece. The zero value sends nothing.
//
// A caller gives it the next piece when the former one is committed. If a piece is late, the Sender asks the leader for
// its last index, in a FrameFence. That never overtakes the piece. So the piece is in the log up to that index, or lost.
// Only a lost piece is repeated, however slow the link is.
//
// The leader appends only the next piece, and the first one is never repeated. So a restore that was broken cannot
// begin again, and has certainly no effect.
type Sender[C any] struct {
	waiting []*sent[C]
}

// sent is a piece for which a caller waits.
type sent[C any] struct {
	call  C
	piece wire.Piece
	// copies counts how often the piece was sent. term is that of the latest copy.
	copies, term uint64
	// leaderLast is the leader's answer to a fence after the latest copy, or 0.
	leaderLast uint64
	lateAt     uint64 // the tick from which the piece has missed its second check
	checkAt    uint64 // the tick of the next fence and sign of life
	// advancedAt is the last tick at which the log had grown. Then it was handed out up to the index handed.
	advancedAt, handed uint64
}

// Action is something that the member must do for a piece.
type Action[C any] struct {
	Kind ActionKind
	Call C
	// ID is that of the restore, and Fence that of the request of an Ask.
	ID, Fence uint64
	// Stuck: the piece is late, and no byte of it is moving.
	Stuck bool
}

// ActionKind says what to do.
type ActionKind uint8

const (
	// Send the piece to the leader.
	Send ActionKind = iota + 1
	// Ask the leader for its last index, behind the piece. Its answer goes to Sender.Fenced.
	Ask
	// KeepAlive tells the leader that the restore goes on, although its next piece may take a while.
	KeepAlive
	// GiveUp ends the call: the restore must begin again, with another id. The Sender has forgotten the piece.
	GiveUp
)

// Busy reports whether a caller waits for a piece.
func (s *Sender[C]) Busy() bool { return len(s.waiting) > 0 }

// Holds reports whether the commands of this member must wait behind its pieces. They need not for a first piece that
// is stuck: if they get lost too, package health finds them another leader.
func (s *Sender[C]) Holds(v View) bool {
	return slices.ContainsFunc(s.waiting, func(w *sent[C]) bool { return w.piece.Number > 0 || !w.isStuck(v) })
}

// Loses reports whether a piece of an attempt is stuck on its way to the leader.
func (s *Sender[C]) Loses(id uint64, v View) bool {
	return slices.ContainsFunc(s.waiting, func(w *sent[C]) bool { return w.piece.ID == id && w.leaderLast == 0 && w.isStuck(v) })
}

// Calls returns the calls that wait.
func (s *Sender[C]) Calls() (calls []C) {
	for _, w := range s.waiting {
		calls = append(calls, w.call)
	}
	return calls
}

// Due returns the tick from which Step has something to do.
func (s *Sender[C]) Due(v View) uint64 {
	due := uint64(Never)
	for _, w := range s.waiting {
		due = min(due, w.due(v))
	}
	return due
}

func (w *sent[C]) due(v View) uint64 {
	switch {
	case w.isOver(v):
		return v.Now
	case v.Leader == 0:
		return Never
	case w.copies == 0, w.isLost(v):
		return v.Now
	}
	return w.checkAt
}

func (w *sent[C]) isLost(v View) bool { return w.leaderLast > 0 && v.Handed >= w.leaderLast }

// isStuck reports whether the piece is late on its way to the leader, or back from it, and that link carries nothing.
func (w *sent[C]) isStuck(v View) bool {
	switch {
	case v.Leads || v.Now < w.lateAt:
		return false
	case w.leaderLast == 0:
		return !v.Sends
	}
	return v.Last < w.leaderLast && !v.Receives
}

// isOver reports whether a first piece cannot begin a restore any more. After the first piece, the Assembler decides.
func (w *sent[C]) isOver(v View) bool {
	return w.piece.Number == 0 && w.copies > 0 && (w.isLost(v) || v.Term != w.term)
}

// fence identifies the requests after the latest copy. They all have the same id, so that an answer counts however
// long it takes. The id of the piece is random.
func (w *sent[C]) fence() uint64 { return w.piece.ID + w.piece.Number<<16 + w.copies<<48 }

// Add takes a piece. The next Step sends it, if a leader is known.
func (s *Sender[C]) Add(call C, p wire.Piece, v View) {
	s.waiting = append(s.waiting, &sent[C]{call: call, piece: p, lateAt: v.Now + 2*roundTicks, advancedAt: v.Now, handed: v.Handed})
}

// Step returns what to do now.
func (s *Sender[C]) Step(v View) (actions []Action[C]) {
	s.waiting = slices.DeleteFunc(s.waiting, func(w *sent[C]) bool {
		if v.Now < w.due(v) {
			return false
		}
		kinds := w.step(v)
		for _, kind := range kinds {
			actions = append(actions, Action[C]{Kind: kind, Call: w.call, ID: w.piece.ID, Fence: w.fence(), Stuck: w.isStuck(v)})
		}
		return slices.Contains(kinds, GiveUp)
	})
	return actions
}

func (w *sent[C]) step(v View) (kinds []ActionKind) {
	if v.Handed > w.handed {
		w.advancedAt, w.handed = v.Now, v.Handed
	}
	w.checkAt = v.Now + roundTicks
	switch {
	case w.isOver(v):
		return []ActionKind{GiveUp}
	case w.copies == 0:
		w.copies, w.term = 1, v.Term
		return []ActionKind{Send}
	case w.isLost(v):
		w.copies = w.copies + 1
		w.term = v.Term
		w.leaderLast = 0
		kinds = append(kinds, Send)
	case w.leaderLast == 0:
		kinds = append(kinds, Ask)
	}
	if v.Now < w.advancedAt+patientTicks {
		kinds = append(kinds, KeepAlive)
	}
	return kinds
}

// GaveUp reports whether the Sender has stopped keeping a restore alive, because nothing has advanced.
func (s *Sender[C]) GaveUp(id, now uint64) bool {
	return slices.ContainsFunc(s.waiting, func(w *sent[C]) bool { return w.piece.ID == id && now >= w.advancedAt+patientTicks })
}

// Fenced takes the answer to an Ask: the leader of a term has its log up to the index last.
func (s *Sender[C]) Fenced(term, fence, last uint64, v View) {
	for _, w := range s.waiting {
		if w.fence() != fence || w.term != term || w.leaderLast > 0 {
			continue
		}
		w.leaderLast = last
		if last > v.Handed { // the piece may have got halfway
			w.advancedAt = v.Now
		}
	}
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
