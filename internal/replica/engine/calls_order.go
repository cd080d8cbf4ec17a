package engine

import (
	"cmp"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A command is ordered if it was submitted, or if a submitted one is still under way when it arrives.
// Ordered commands of a member are applied in the order of their calls. Many are under way at a time, and
// any of them may be lost or refused. Three rules keep a later one from taking its place:
//   - A forwarded proposal names the one before it. The leader accepts it only if it has accepted that one.
//   - All unsettled proposals belong to one term. So a change of leaders loses only their tail.
//   - After a loss or a refusal, the member waits until all are settled, and goes on with the oldest.

// order follows the ordered proposals of a group.
type order struct {
	// unsettled counts the proposals of this member that are neither committed nor known to be lost. last is
	// the number of the newest one, and term is the term of all.
	unsettled  int
	last, term uint64
	gap        bool // a proposal was lost or refused
	// submitted counts the unsettled proposals of submitted commands. lastSubmitted is the Call.number of the
	// newest submitted command.
	submitted     int
	lastSubmitted uint64
	// accepted holds, on a leader, the number of the last proposal from each other member.
	accepted map[uint64]uint64
}

// ordered returns q.order, allocating it if nil.
func (q *calls) ordered() *order {
	if q.order == nil {
		q.order = &order{}
	}
	return q.order
}

// add queues a new call.
func (q *calls) add(c *Call) {
	q.added++
	c.number, c.ordered = q.added, c.Submitted || c.Kind == CallCommand && q.hasSubmitted()
	if c.Submitted {
		q.ordered().lastSubmitted = c.number
	}
	q.queue.add(c)
}

// hasSubmitted reports whether a submitted command may be waiting or unsettled.
func (q *calls) hasSubmitted() bool {
	o := q.order
	if o == nil {
		return false
	}
	if o.submitted > 0 {
		return true
	}
	return len(q.waiting) > 0 && q.waiting[0].number <= o.lastSubmitted
}

// putBack queues a call at the place that it had before it was proposed.
func (q *calls) putBack(c *Call) {
	q.restoreOrder()
	i, _ := slices.BinarySearchFunc(q.waiting, c.number+1, func(c *Call, n uint64) int { return cmp.Compare(c.number, n) })
	q.waiting = slices.Insert(q.waiting, i, c)
}

// admits reports whether the next ordered command may be proposed in a term.
func (o *order) admits(term uint64) bool {
	return o.unsettled == 0 || !o.gap && o.term == term
}

// proposed is called when package raft has accepted a proposal with this number.
func (o *order) proposed(c *Call, seq uint64) {
	if o.unsettled == 0 {
		o.last = 0
		o.term = c.term
		o.gap = false
	}
	c.after, o.last = o.last, seq
	o.unsettled++
	if c.Submitted {
		o.submitted++
	}
}

// settled undoes the counts of order.proposed.
func (o *order) settled(c *Call) {
	o.unsettled--
	if c.Submitted {
		o.submitted--
	}
}

// noteGap is called when the proposal of a call was lost or refused.
func (q *calls) noteGap(c *Call) {
	if c.ordered {
		q.order.gap = true
	}
}

// kindOfProposal returns the kind of frame for a MsgProp. It writes the predecessor of an ordered proposal
// into the message.
func (q *calls) kindOfProposal(m *raftpb.Message) wire.Kind {
	if q.order == nil {
		return wire.FrameMessage
	}
	t := wire.TagOf(m.Entries[0])
	i := t.Seq - q.first
	if t.Origin != q.self || i >= uint64(len(q.proposed)) {
		return wire.FrameMessage
	}
	c := q.proposed[i]
	if c == nil || !c.ordered {
		return wire.FrameMessage
	}
	m.Index = c.after
	return wire.FrameOrdered
}

// forwardedInOrder handles a FrameOrdered.
func (g *Group) forwardedInOrder(m *raftpb.Message) {
	if m.Type != raftpb.MsgProp || len(m.Entries) != 1 {
		return
	}
	o, after := g.calls.ordered(), m.Index
	m.Index = 0
	if after != 0 && o.accepted[m.From] != after || g.rn.BasicStatus().RaftState != raft.StateLeader {
		g.refuseForwarded(m, tryAgain)
		return
	}
	if !g.forwarded(m) {
		return
	}
	if o.accepted == nil {
		o.accepted = map[uint64]uint64{}
	}
	o.accepted[m.From] = wire.TagOf(m.Entries[0]).Seq
}
