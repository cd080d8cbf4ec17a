package engine

import (
	"errors"
	"fmt"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/restore"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// ErrInterrupted says that a restore must begin again, with another id.
var ErrInterrupted = errors.New("the restore was interrupted")

// ErrStalled is an ErrInterrupted after which the first piece must hold data: see restore.Yield.
var ErrStalled = fmt.Errorf("%w after it had stalled", ErrInterrupted)

// errNoProgress ends a restore for good. Another attempt would hold the commands of all members again.
var errNoProgress = errors.New("the restore has made no progress for too long, and was aborted. Check the " +
	"disk of this member, and check whether the network to the leader drops large packets. Alternatively, run the " +
	"restore on another member")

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
		c.Fail(g.restores.interrupt(&g.node))
	case !c.state.CompareAndSwap(callWaiting, callProposed):
		c.Finish(ErrAbandoned)
	default:
		w.sender.Add(c, p, g.restoreView())
		g.restores.stepSender(&g.node, g.anyFull(), g.lagsForItsDisk)
	}
}

// CancelRestore lets commands go on at once, after a caller has given up a restore.
func (e *Engine) CancelRestore(g *Group, id uint64) {
	if g.may(sendRequests) {
		g.restores.sendPiece(&g.node, wire.Piece{ID: id, Number: wire.CancelPiece}.Encode(), g.anyFull())
		e.touch(g)
	}
}

func (r *restores) sendPiece(n *node, data []byte, anyFull bool) {
	self, lead := n.engine.self, n.rn.BasicStatus().Lead
	if lead == self {
		r.appendPiece(n, self, data, anyFull)
	} else if lead != raft.None {
		m := &raftpb.Message{Type: raftpb.MsgProp, From: self, To: lead, Entries: []*raftpb.Entry{{Data: data}}}
		_ = n.sendMessage(wire.FramePieces, m) // like a lost frame
	}
}

// interrupt notes that an attempt of this member must begin again, and returns the cause for its call.
func (r *restores) interrupt(n *node) error {
	if testsLink := r.yield.Interrupted(n.engine.now); testsLink {
		return ErrStalled
	}
	return ErrInterrupted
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

// stepSender does what the sender has to do now.
func (r *restores) stepSender(n *node, anyFull bool, lags func() bool) {
	s, v := &r.work.sender, n.restoreView()
	if v.Now < s.Due(v) {
		return
	}
	for _, a := range s.Step(v) {
		switch {
		case a.Kind == restore.Send:
			r.sendPiece(n, a.Call.Data, anyFull)
		case a.Kind == restore.Ask && v.Leads:
			r.pieceFenced(n, v.Term, a.Fence, v.Last)
		case a.Kind == restore.Ask:
			n.sendNumbers(v.Leader, wire.FrameFence, wire.Numbers{v.Term, a.Fence})
		case a.Kind == restore.KeepAlive && v.Leads:
			r.keepHolding(n, a.ID)
		case a.Kind == restore.KeepAlive:
			if a.Stuck || lags() {
				if yields := r.yield.Stalled(a.ID); yields {
					continue
				}
			}
			n.sendNumbers(v.Leader, wire.FrameRestoring, wire.Numbers{a.ID})
		case a.Kind == restore.GiveUp:
			a.Call.Finish(base.NoEffect(r.interrupt(n)))
		}
	}
}

// lagsForItsDisk reports whether a write keeps this follower from storing entries that the others store. It cannot send
// a further piece meanwhile.
func (g *Group) lagsForItsDisk() bool {
	v := g.facts()
	self := v.Member(v.Self)
	if self == nil {
		return false
	}
	signs := g.health.Signs(v, self)
	return signs.Has(health.NotStoring) && signs.Has(health.Writing)
}

// losesPiece returns health.Work.LosesPiece. A handover would break the attempt, so only one that has yielded counts.
func (r *restores) losesPiece(n *node) bool {
	return r.work != nil && r.work.sender.Loses(r.yield.Attempt(), n.restoreView())
}

// RestoreFailed is called when a caller makes no further attempt.
func (g *Group) RestoreFailed() { g.restores.yield = restore.Yield{} }

// pieceFenced handles a FrameFenced.
func (r *restores) pieceFenced(n *node, term, fence, last uint64) {
	if w := r.work; w != nil {
		w.sender.Fenced(term, fence, last, n.restoreView())
	}
}

// keepHolding handles a FrameRestoring.
func (r *restores) keepHolding(n *node, id uint64) {
	if w := r.work; w != nil {
		w.hold.Heard(id, n.engine.now)
	}
}

// holdsForwarded reports whether this leader must refuse the proposals of other members. They are never bound to its
// leadership, so they need not wait for its machine.
func (r *restores) holdsForwarded(n *node) bool {
	w := r.work
	return w != nil && w.hold.Open(n.restoreView())
}

// holdsProposals reports whether this member must propose nothing, because of a restore. That begins with its own
// first piece: the leader would refuse later commands, but the next piece would wait behind them on the link.
func (r *restores) holdsProposals(n *node) bool {
	w := r.work
	if w == nil {
		return false
	}
	v := n.restoreView()
	return w.sender.Holds(v) || w.hold.Busy(v) || w.assembler.Busy()
}

// receivedPieces handles a FramePieces.
func (g *Group) receivedPieces(f *wire.Frame) {
	_, spent := g.members.Removed[f.From]
	m := f.Message
	if m.Type != raftpb.MsgProp {
		g.step(f)
		return
	}
	isOnePiece := len(m.Entries) == 1 && wire.IsPiece(m.Entries[0])
	if isOnePiece && !spent && g.may(proposeForOthers) {
		g.restores.appendPiece(&g.node, f.From, m.Entries[0].Data, g.anyFull())
	}
}

// appendPiece appends a piece if this member leads, and expects that piece.
func (r *restores) appendPiece(n *node, origin uint64, data []byte, anyFull bool) {
	r.begin()
	h := &r.work.hold
	p := wire.ReadPiece(data)
	v := n.restoreView()
	cancels := p.Number == wire.CancelPiece
	if !cancels {
		h.Heard(p.ID, v.Now)
	}
	lacksRoom := anyFull && !cancels
	if !h.Expects(p, v) || lacksRoom {
		return
	}
	if err := n.rn.ProposeIn(v.Term, data); err != nil {
		return // like a lost frame
	}
	h.Appended(p, origin, v)
	n.notices.noteUrgent(v.Last + 1)
}

// tickHold cancels a restore that cannot go on.
func (r *restores) tickHold(n *node, anyFull bool) {
	h, v := &r.work.hold, n.restoreView()
	h.Tick(v)
	if v.Now >= h.Due(v) || h.Open(v) && anyFull {
		n.logger.Warn("cancelling a restore, because the member that started it has stopped sending the backup, "+
			"or a disk is full", "id", h.Origin())
		r.appendPiece(n, n.engine.self, h.Cancellation().Encode(), anyFull)
	}
}

// sendPieces sends an append that holds pieces. A probe goes without them: it is repeated at each heartbeat until it
// is answered, and the copies would pile up on a slow link.
func (n *node) sendPieces(m *raftpb.Message) error {
	n.engine.out.Frugal = true
	if n.isIn(m.To, progress.Probe) {
		m = &raftpb.Message{
			Type:    m.Type,
			From:    m.From,
			To:      m.To,
			Term:    m.Term,
			Index:   m.Index,
			LogTerm: m.LogTerm,
			Commit:  m.Commit,
			Epoch:   m.Epoch,
		}
	}
	return n.sendMessage(wire.FramePieces, m)
}
