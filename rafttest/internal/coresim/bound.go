package coresim

import (
	"encoding/binary"
	"slices"

	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// bound is a command that was proposed for one term only: see raft.RawNode.ProposeIn.
type bound struct {
	op   Request
	term uint64
}

func (c *Cluster) proposeIn(m *Member, term uint64, data []byte) error {
	op, _, _ := RequestOf(data)
	if c.Truth.bound == nil {
		c.Truth.bound = map[Request]uint64{}
	}
	c.Truth.bound[op] = term
	err := m.Node.ProposeIn(term, data)
	if err == nil {
		m.bound = append(m.bound, bound{op: op, term: term})
	}
	return err
}

func (t *Truth) boundTo(e *raftpb.Entry) (op Request, term uint64, ok bool) {
	if len(t.bound) == 0 || e.GetType() != raftpb.EntryNormal {
		return Request{}, 0, false
	}
	if op, _, ok = RequestOf(e.GetData()); !ok {
		return Request{}, 0, false
	}
	term, ok = t.bound[op]
	return op, term, ok
}

// bindChange records that a leader may append cc only in the given term. It returns a copy of cc
// with a number in its Context. The caller must propose the copy, because checkBoundTerm uses that
// number to find the term in Truth.boundChanges.
func (t *Truth) bindChange(cc *raftpb.ConfChangeV2, term uint64) *raftpb.ConfChangeV2 {
	t.boundChanges = append(t.boundChanges, term)
	return &raftpb.ConfChangeV2{
		Transition: cc.GetTransition(), Changes: cc.GetChanges(),
		Context: binary.AppendUvarint(nil, uint64(len(t.boundChanges))),
	}
}

func (t *Truth) changeBoundTo(e *raftpb.Entry) (term uint64, ok bool) {
	if len(t.boundChanges) == 0 || e.GetType() == raftpb.EntryNormal || e.GetIndex() <= t.bootstrapped {
		return 0, false
	}
	cc, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return 0, false
	}
	number, _ := binary.Uvarint(cc.AsV2().GetContext())
	if number == 0 || number > uint64(len(t.boundChanges)) {
		return 0, false
	}
	return t.boundChanges[number-1], true
}

// checkBoundTerm checks an entry before it is written. If its command or configuration change was
// proposed for one term only, the entry must have that term.
func (c *Cluster) checkBoundTerm(m *Member, e *raftpb.Entry) {
	_, term, ok := c.Truth.boundTo(e)
	if !ok {
		term, ok = c.Truth.changeBoundTo(e)
	}
	if !ok {
		return
	}
	c.Mark(marks.BoundProposalsChecked)
	if e.GetTerm() != term {
		c.broken(simrule.BoundProposals, m, "appends a proposal at index %d in term %d, but the proposal is valid only in term %d",
			e.GetIndex(), e.GetTerm(), term).at(m, e.GetIndex())
	}
}

// settleBound is called when m applies e. It checks that e was not reported as lost.
//
// It also reports as lost each command that m still waits for, if m proposed it with ProposeIn for
// an earlier term than e's. Terms never decrease along the log, so such a command cannot follow e.
func (c *Cluster) settleBound(m *Member, e *raftpb.Entry) {
	op, _, ok := c.Truth.boundTo(e)
	if ok && c.Truth.lost[op] {
		c.broken(simrule.BoundProposals, m, "applies the proposal at index %d, although it was already reported as lost",
			e.GetIndex()).at(m, e.GetIndex())
	}
	m.bound = slices.DeleteFunc(m.bound, func(b bound) bool {
		switch {
		case ok && b.op == op:
			return true
		case b.term >= e.GetTerm():
			return false
		}
		c.commandLost(b.op)
		return true
	})
}

// commandLost tells a client that its command will never be applied. The client can then send its
// next request.
func (c *Cluster) commandLost(op Request) {
	if c.Truth.lost == nil {
		c.Truth.lost = map[Request]bool{}
	}
	c.Truth.lost[op] = true
	c.Mark(marks.BoundProposalLost)
	c.history.refused(op)
	c.watch.Answered(op)
}
