package engine

import (
	"errors"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/restore"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// ErrInterrupted says that a restore must begin again, with another id.
var ErrInterrupted = errors.New("the restore was interrupted")

// errNoProgress ends a restore for good. Another attempt would hold the commands of all members again.
var errNoProgress = errors.New("the restore has made no progress for too long: check the disk of this member, and whether its " +
	"link to the leader drops large packets, or restore on another member")

// NewPiece returns the call for a piece. The first one must not be the last one.
func NewPiece(p wire.Piece) *Call {
	return &Call{Kind: CallPiece, Data: p.Encode(), Done: make(chan struct{}, 1)}
}

// addPiece handles a CallPiece.
func (g *Group) addPiece(c *Call) {
	g.restores.begin()
	p, w := wire.ReadPiece(c.Data), g.restores.work
	switch {
	case g.engine.full != nil:
		c.Fail(g.engine.full)
	case g.anyFull():
		c.Fail(g.fullDisks())
	case p.Number > 0 && w.assembler.ID() != p.ID:
		c.Fail(ErrInterrupted)
	case !c.state.CompareAndSwap(callWaiting, callProposed):
		c.Finish(ErrAbandoned)
	default:
		w.sender.Add(c, p, g.restoreView())
		g.stepSender()
	}
}

// CancelRestore lets commands go on at once, after a caller has given up a restore.
func (e *Engine) CancelRestore(g *Group, id uint64) {
	if g.err == nil && g.belonging.TakesPart() {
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

// take removes the call for a piece and returns it, or nil if there is none.
func (w *restoreWork) take(p wire.Piece) *Call {
	calls := w.sender.Remove(func(_ *Call, sent wire.Piece) bool { return sent.ID == p.ID && sent.Number == p.Number })
	if len(calls) == 0 {
		return nil
	}
	return calls[0]
}

// endPieces finishes the calls for a restore.
func (w *restoreWork) endPieces(id uint64, why func(wire.Piece) error) {
	for _, c := range w.sender.Remove(func(_ *Call, p wire.Piece) bool { return p.ID == id }) {
		c.Finish(why(wire.ReadPiece(c.Data)))
	}
}

func (r *restores) end(cause error) {
	if r.work == nil {
		return
	}
	for _, c := range r.work.sender.Remove(func(*Call, wire.Piece) bool { return true }) {
		c.Fail(cause)
	}
}

func (g *Group) tickSender() {
	for _, c := range g.restores.work.sender.Remove(func(c *Call, _ wire.Piece) bool { return c.state.Load() == callAbandoned }) {
		c.Finish(ErrAbandoned)
	}
	g.stepSender()
}

// stepSender does what the sender has to do now.
func (g *Group) stepSender() {
	s, v := &g.restores.work.sender, g.restoreView()
	if v.Now < s.Due(v) {
		return
	}
	for _, a := range s.Step(v) {
		switch a.Kind {
		case restore.Send:
			g.sendPiece(a.Call.Data)
		case restore.Ask:
			g.askAfterPiece(a.Fence, v)
		case restore.KeepAlive:
			g.keepAlive(a.ID, v)
		case restore.GiveUp:
			a.Call.Finish(NoEffect(ErrInterrupted))
		}
	}
}

func (g *Group) askAfterPiece(fence uint64, v restore.View) {
	if v.Leads {
		g.pieceFenced(v.Term, fence, v.Last)
	} else {
		g.sendNumbers(v.Leader, wire.FrameFence, wire.Numbers{v.Term, fence})
	}
}

// pieceFenced handles a FrameFenced.
func (g *Group) pieceFenced(term, fence, last uint64) {
	if w := g.restores.work; w != nil {
		w.sender.Fenced(term, fence, last, g.restoreView())
	}
}

func (g *Group) keepAlive(id uint64, v restore.View) {
	if v.Leads {
		g.keepHolding(id)
	} else {
		g.sendNumbers(v.Leader, wire.FrameRestoring, wire.Numbers{id})
	}
}

// keepHolding handles a FrameRestoring.
func (g *Group) keepHolding(id uint64) {
	if w := g.restores.work; w != nil {
		w.hold.Heard(id, g.engine.now)
	}
}

// holdsForwarded reports whether this leader must refuse the proposals of other members. They are never bound to its
// leadership, so they need not wait for its machine.
func (g *Group) holdsForwarded() bool {
	w := g.restores.work
	return w != nil && w.hold.Open(g.restoreView())
}

// isRestoring reports whether this member must propose nothing, because of a restore. That begins with its own
// first piece: the leader would refuse later commands, but the next piece would wait behind them on the link.
func (g *Group) isRestoring() bool {
	w := g.restores.work
	return w != nil && w.busy(g.restoreView())
}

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
	g.restores.begin()
	h, p, v := &g.restores.work.hold, wire.ReadPiece(data), g.restoreView()
	if p.Number != wire.CancelPiece {
		h.Heard(p.ID, v.Now)
	}
	if !h.Expects(p, v) || p.Number != wire.CancelPiece && g.anyFull() {
		return
	}
	if err := g.rn.ProposeIn(v.Term, data); err != nil {
		return // like a lost frame
	}
	h.Appended(p, origin, v)
	g.notices.noteUrgent(v.Last + 1)
}

// tickHold cancels a restore that cannot go on.
func (g *Group) tickHold() {
	h, v := &g.restores.work.hold, g.restoreView()
	h.Tick(v)
	if v.Now >= h.Due(v) || h.Open(v) && g.anyFull() {
		g.logger.Warn("cancelling a restore, because its member sends no more, or a disk is full", "id", h.Origin())
		g.appendPiece(g.engine.self, h.Cancellation().Encode())
	}
}

// probes reports whether this leader searches for the end of a follower's log.
func (g *Group) probes(id uint64) (probing bool) {
	g.rn.WithProgress(func(p raft.PeerStatus) { probing = probing || p.ID == id && p.State == progress.Probe })
	return probing
}

// sendPieces sends an append that holds pieces. A probe goes without them: it is repeated at each heartbeat until it
// is answered, and the copies would pile up on a slow link.
func (g *Group) sendPieces(m *raftpb.Message) error {
	g.engine.out.Frugal = true
	if g.probes(m.To) {
		m = &raftpb.Message{Type: m.Type, From: m.From, To: m.To, Term: m.Term, Index: m.Index, LogTerm: m.LogTerm, Commit: m.Commit, Epoch: m.Epoch}
	}
	return g.sendMessage(wire.FramePieces, m)
}
