package engine

import (
	"errors"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// The member on which Restore was called sends the leader one piece at a time, and waits until it is committed.
// It may repeat a piece, and the leader appends only the next one. But it never repeats the first piece. So a
// restore that was broken cannot begin again, and has certainly no effect.

const (
	// A member waits pieceTicks for a piece to appear in its log, before it sends it again. For a first piece, it
	// waits firstTicks, and twice as long after each failure, up to mostSlow times.
	pieceTicks = 4 * ElectionTicks
	firstTicks = 2 * ElectionTicks
	mostSlow   = 4
	// A leader cancels a restore if it has not heard of it for abandonedTicks. A member that waits for a piece
	// keeps the restore alive for patientTicks.
	abandonedTicks = 3 * ElectionTicks
	patientTicks   = 60 * ElectionTicks
)

// sentPiece is a piece for which a caller waits.
type sentPiece struct {
	*Call
	wire.Piece
	beganAt, sentAt uint64
	lead            uint64 // the leader at the tick beganAt
	index           uint64 // where the log of this member has the piece, or 0
}

// ErrInterrupted says that a restore must begin again, with another id.
var ErrInterrupted = errors.New("the restore was interrupted")

// NewPiece returns the call for a piece. The first one must not be the last one.
func NewPiece(p wire.Piece) *Call {
	return &Call{Kind: CallPiece, Data: p.Encode(), Done: make(chan struct{}, 1)}
}

// addPiece handles a CallPiece.
func (g *Group) addPiece(c *Call) {
	p, r := wire.ReadPiece(c.Data), g.restores.running()
	switch old := g.earlierMember(); {
	case old != nil:
		c.Fail(old)
	case g.engine.full != nil:
		c.Fail(g.engine.full)
	case g.anyFull():
		c.Fail(g.fullDisks())
	case p.Number > 0 && (r == nil || r.id != p.ID):
		c.Fail(ErrInterrupted)
	case !c.state.CompareAndSwap(callWaiting, callProposed):
		c.Finish(ErrAbandoned)
	default:
		w := g.restores.getWork()
		w.calls = append(w.calls, &sentPiece{Call: c, Piece: p, beganAt: g.engine.now, sentAt: g.engine.now, lead: g.leader.id})
		g.sendPiece(c.Data)
	}
}

// CancelRestore lets commands go on at once, after a caller has given up a restore.
func (e *Engine) CancelRestore(g *Group, id uint64) {
	if g.err == nil && g.belonging.started {
		g.sendPiece(wire.Piece{ID: id, Number: wire.CancelPiece}.Encode())
		e.touch(g)
	}
}

func (g *Group) sendPiece(data []byte) {
	self, lead := g.engine.self, g.rn.BasicStatus().Lead
	if lead == self {
		g.appendPiece(self, data)
	} else if lead != raft.None {
		m := &raftpb.Message{Type: raftpb.MsgProp, From: self, To: lead, Entries: []*raftpb.Entry{{Data: data}}}
		_ = g.sendMessage(wire.FramePieces, m) // like a lost frame
	}
}

func (w *restoreWork) find(p wire.Piece) int {
	return slices.IndexFunc(w.calls, func(c *sentPiece) bool { return c.ID == p.ID && c.Number == p.Number })
}

// noteStored is called with each entry that this member adds to its log.
func (w *restoreWork) noteStored(e *raftpb.Entry) {
	if !wire.IsPiece(e) {
		return
	}
	if i := w.find(wire.ReadPiece(e.Data)); i >= 0 {
		w.calls[i].index = e.Index
	}
}

// take removes the call for a piece and returns it, or nil if there is none.
func (w *restoreWork) take(p wire.Piece) *Call {
	i := w.find(p)
	if i < 0 {
		return nil
	}
	c := w.calls[i].Call
	w.calls = slices.Delete(w.calls, i, i+1)
	return c
}

// endPieces finishes the calls for a restore.
func (w *restoreWork) endPieces(id uint64, why func(*Call) error) {
	w.calls = slices.DeleteFunc(w.calls, func(c *sentPiece) bool {
		ends := c.ID == id
		if ends {
			c.Finish(why(c.Call))
		}
		return ends
	})
}

func (r *restores) end(cause error) {
	if r.work != nil {
		for _, c := range r.work.calls {
			c.Fail(cause)
		}
		r.work.calls = nil
	}
}

func (g *Group) tickPieces() {
	r, now := &g.restores, g.engine.now
	r.work.calls = slices.DeleteFunc(r.work.calls, func(c *sentPiece) bool {
		if c.index <= g.applying.index || c.index > g.rn.BasicStatus().LastIndex {
			c.index = 0 // another leader has replaced that entry
		}
		if now%ElectionTicks == 0 && now < c.beganAt+patientTicks {
			g.keepAlive(c.ID)
		}
		switch first := c.Number == 0; {
		case c.dropAbandoned():
			return true
		case c.index != 0:
		case first && now >= c.sentAt+firstTicks<<r.slow:
			if c.lead != raft.None && c.lead == g.leader.id && !g.isRestoring() {
				r.slow = min(r.slow+1, mostSlow)
			}
			c.Finish(NoEffect(ErrInterrupted))
			return true
		case !first && now >= c.sentAt+pieceTicks:
			c.sentAt = now
			g.sendPiece(c.Call.Data)
		}
		return false
	})
}

// keepAlive tells the leader that a restore goes on, although its next piece may take a while.
func (g *Group) keepAlive(id uint64) {
	if g.leader.isSelf {
		g.keepHolding(id)
	} else if g.leader.id != raft.None {
		g.sendNumbers(g.leader.id, wire.FrameRestoring, wire.Numbers{id})
	}
}

// keepHolding handles a FrameRestoring.
func (g *Group) keepHolding(id uint64) {
	if h := g.holding(); h != nil && h.id == id {
		h.heardAt = g.engine.now
	}
}

// hold is a restore whose pieces this leader appends.
type hold struct {
	id, origin, term uint64
	next             uint64 // the number of the next piece
	index            uint64 // the index of the latest piece
	heardAt          uint64 // the tick since which this leader waits for the origin
	closed           bool   // the latest piece completes or cancels the restore
}

// holding returns the restore for which this leader holds commands back, or nil. That lasts until the machine has
// got the last piece, because a restore ends the leadership to which a command may be bound.
func (g *Group) holding() *hold {
	w := g.restores.work
	if w == nil || w.hold == nil {
		return nil
	}
	s, h := g.rn.BasicStatus(), w.hold
	if s.RaftState != raft.StateLeader || s.Term != h.term || h.closed && g.applying.index >= h.index || !h.closed && s.LastIndex != h.index {
		w.hold = nil
	}
	return w.hold
}

// isRestoring reports whether a proposal would break a restore.
func (g *Group) isRestoring() bool { return g.holding() != nil || g.restores.running() != nil }

// receivedPieces handles a FramePieces.
func (g *Group) receivedPieces(f *wire.Frame) {
	_, spent := g.members.Removed[f.From]
	if m := f.Message; m.Type != raftpb.MsgProp {
		g.step(f)
	} else if len(m.Entries) == 1 && wire.IsPiece(m.Entries[0]) && !spent {
		g.appendPiece(f.From, m.Entries[0].Data)
	}
}

// appendPiece appends a piece if this member leads, and expects that piece.
func (g *Group) appendPiece(origin uint64, data []byte) {
	p, s, h := wire.ReadPiece(data), g.rn.BasicStatus(), g.holding()
	switch {
	case s.RaftState != raft.StateLeader:
		return
	case h == nil && p.Number == 0:
		h = &hold{id: p.ID, origin: origin, term: s.Term}
	case h == nil || h.id != p.ID || h.closed:
		return
	}
	cancels := p.Number == wire.CancelPiece
	if !cancels {
		h.heardAt = g.engine.now
	}
	if !cancels && (p.Number != h.next || g.anyFull()) || g.rn.ProposeIn(s.Term, data) != nil {
		return
	}
	h.next, h.index, h.closed = h.next+1, s.LastIndex+1, p.Last || cancels
	g.restores.getWork().hold = h
	g.notices.noteUrgent(h.index)
}

// tickHold cancels a restore that cannot go on.
func (g *Group) tickHold() {
	h, e := g.holding(), g.engine
	switch {
	case h == nil || h.closed:
	case g.anyFull(), e.now >= h.heardAt+abandonedTicks:
		g.logger.Warn("cancelling a restore, because its member sends no more, or a disk is full", "id", h.origin)
		g.appendPiece(e.self, wire.Piece{ID: h.id, Number: wire.CancelPiece}.Encode())
	case g.rn.BasicStatus().Commit < h.index:
		h.heardAt = e.now
	}
}

// sendPieces sends an append that holds pieces.
func (g *Group) sendPieces(m *raftpb.Message) error {
	e := g.engine
	if !e.lacks(m.To, wire.FeatureState) {
		e.out.Frugal = true
		return g.sendMessage(wire.FramePieces, m)
	}
	if e.now >= e.nextLogAt {
		e.nextLogAt = e.now + logPauseTicks
		g.logger.Error("a member of an earlier version cannot read the restore in the log, and falls behind: upgrade it", "id", m.To)
	}
	return nil
}
