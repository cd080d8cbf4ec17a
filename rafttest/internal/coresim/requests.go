package coresim

import (
	"fmt"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// propose proposes a client's command at a member. If thisTermOnly is set, only a leader of the
// member's current term may append the command.
func (c *Cluster) propose(m *Member, data []byte, thisTermOnly bool) {
	op, _, _ := RequestOf(data)
	c.history.begin(op, m.ID, data, false)
	target := m.seen.status.LeadTransferee
	uncommitted := uint64(0)
	limited := c.Setup.MaxUncommittedSize > 0 && m.seen.status.RaftState == raft.StateLeader
	if limited {
		uncommitted = c.uncommittedAt(m)
	}
	var err error
	if thisTermOnly {
		err = c.proposeIn(m, m.Node.BasicStatus().Term, data)
	} else {
		err = m.Node.Propose(data)
	}
	if size := uint64(len(data)); limited && err == nil && uncommitted > 0 && uncommitted+size > c.Setup.MaxUncommittedSize {
		c.broken(simrule.Limits, m, "accepts a proposal of %d bytes while %d bytes are uncommitted, which exceeds MaxUncommittedSize (%d)",
			size, uncommitted, c.Setup.MaxUncommittedSize)
	}
	if err == nil && target != raft.None {
		c.broken(simrule.TransferHoldsProposals, m, "accepts a proposal during a leadership transfer to member %d; "+
			"it must refuse proposals until the transfer ends", target)
	}
	if err != nil {
		c.noteError(m, err)
		c.history.refused(op)
		c.watch.Answered(op)
	}
}

func (c *Cluster) read(m *Member, data []byte) {
	op, question, _ := RequestOf(data)
	c.history.begin(op, m.ID, data, true)
	id, err := m.Node.ReadIndex()
	if err != nil {
		c.noteError(m, err)
		c.history.refused(op)
		c.watch.Answered(op)
		return
	}
	m.Reads = append(m.Reads, read{id: id, op: op, question: question, floor: c.Truth.Commit()})
	c.checkPendingReads(m)
}

// readAnswered handles a ReadState, which contains either an error or the index of a read.
func (c *Cluster) readAnswered(m *Member, rs *raft.ReadState) {
	i := slices.IndexFunc(m.Reads, func(r read) bool { return r.id == rs.ID })
	if i < 0 || m.Reads[i].index > 0 {
		c.failAt(simrule.ReadsAreAnsweredOnce, m, fmt.Sprintf("Ready returns a result for read %d, which is not pending: "+
			"each read must get exactly one result", rs.ID))
		return
	}
	r := &m.Reads[i]
	switch {
	case rs.Err != nil:
		c.history.refused(r.op)
		c.watch.Answered(r.op)
		m.Reads = slices.Delete(m.Reads, i, i+1)
		return
	case rs.Index >= uint64(len(c.Truth.committed)) && rs.Index > m.Node.BasicStatus().Commit:
		c.broken(simrule.ReadsAreAnsweredOnce, m, "gives a read the index %d, which is not committed, so the read may wait forever", rs.Index)
	case rs.Index < r.floor:
		c.failAt(simrule.ReadsAreFresh, m, fmt.Sprintf("stale read: a read got index %d, but entries up to index %d were committed before it was requested",
			rs.Index, r.floor)).at(m, r.floor)
	}
	if r.floor > 0 {
		c.Mark(marks.ReadsAreFreshChecked)
	}
	switch {
	case m.seen.status.RaftState != raft.StateLeader:
		c.Mark(marks.FollowerRead)
	case m.seen.status.Lease:
		c.Mark(marks.LeaseRead)
	}
	r.index = rs.Index
	c.serveReads(m)
}

// serveReads serves the reads whose index the state machine has reached.
func (c *Cluster) serveReads(m *Member) {
	m.Reads = slices.DeleteFunc(m.Reads, func(r read) bool {
		if r.index == 0 || r.index > m.Applied {
			return false
		}
		c.history.end(r.op, m.machine.inner.Query(r.question))
		c.watch.Answered(r.op)
		return true
	})
}

// change proposes a configuration change at a member. If thisTermOnly is set, only a leader of the
// member's current term may append the change.
func (c *Cluster) change(m *Member, cc *raftpb.ConfChangeV2, thisTermOnly bool) {
	var err error
	if thisTermOnly {
		term := m.Node.BasicStatus().Term
		err = m.Node.ProposeConfChangeIn(term, c.Truth.bindChange(cc, term))
	} else {
		err = m.Node.ProposeConfChange(cc)
	}
	c.noteError(m, err)
	if err != nil {
		c.Mark(marks.ConfigurationChangeRefused)
	}
}

// applyBatches applies the n oldest batches, and acknowledges them together. With Setup.LateAcks,
// the acknowledgement is postponed, unless one of the batches is a snapshot.
func (c *Cluster) applyBatches(m *Member, n int) bool {
	if len(m.Batches) < n {
		return false
	}
	snapshot := false
	for _, b := range m.Batches[:n] {
		if b.Snapshot != nil {
			c.applySnapshot(m, b.Snapshot)
			snapshot = true
		}
		for _, e := range b.Entries {
			c.applyEntry(m, e)
		}
	}
	m.Batches = m.Batches[n:]
	m.ackDue = true
	if !c.Setup.LateAcks || snapshot { // the library uses a snapshot's configuration only once the snapshot is acknowledged
		c.ackApplied(m)
	}
	if snapshot {
		c.checkConfiguration(m)
	}
	c.serveReads(m)
	return true
}

func (c *Cluster) ackApplied(m *Member) {
	if !m.ackDue {
		return
	}
	m.ackDue = false
	if c.Setup.Advance && len(m.Batches) == 0 && len(m.Disk.Writes) == 0 {
		m.Node.Advance()
	} else {
		c.noteError(m, m.Node.AckApply(m.Applied))
	}
}

func (c *Cluster) applySnapshot(m *Member, s *raftpb.Snapshot) {
	meta := s.GetMetadata()
	c.checkSnapshot(m, s)
	if err := m.machine.restore(s.GetData()); err != nil {
		c.broken(simrule.StateMachineSafety, m, "cannot restore its state machine from the snapshot at index %d: %v", meta.GetIndex(), err)
	}
	m.Applied = meta.GetIndex()
	m.Config = meta.GetConfState()
	m.bound = slices.DeleteFunc(m.bound, func(b bound) bool { return b.term <= meta.GetTerm() }) // the snapshot may contain these commands, so their outcome stays unknown
	c.Mark(marks.SnapshotApplied)
	c.watch.Configured(m)
}

func (c *Cluster) applyEntry(m *Member, e *raftpb.Entry) {
	c.checkApply(m, e)
	m.Applied = e.GetIndex()
	c.settleBound(m, e)
	if e.GetType() != raftpb.EntryNormal {
		c.applyChange(m, e)
		return
	}
	if op, answer, applied := m.machine.apply(e.GetData()); applied && c.history.servedBy(op) == m.ID {
		c.history.end(op, answer)
		c.watch.Answered(op)
	}
}

func (c *Cluster) applyChange(m *Member, e *raftpb.Entry) {
	cc, err := raftpb.DecodeConfChange(e)
	if err != nil {
		c.broken(simrule.ConfigurationSafety, m, "cannot decode the committed configuration change at index %d: %v", e.GetIndex(), err)
		return
	}
	conf, err := m.Node.ApplyConfChange(cc)
	if err != nil {
		c.broken(simrule.ConfigurationSafety, m, "cannot apply the committed configuration change at index %d: %v", e.GetIndex(), err)
		return
	}
	c.checkChange(m, cc, conf)
	m.Config = conf
	c.checkConfig(m, e.GetIndex())
	if c.timed {
		c.checkWholeState(m, m.Disk.Last()+1)
	}
	c.watch.Configured(m)
}

// compact takes a snapshot of the applied state, and compacts the log. Of the entries that the
// snapshot covers, at most the last `keep` stay in the log.
func (c *Cluster) compact(m *Member, keep uint64) bool {
	d := m.Disk
	taken := d.LastSnapshot.GetMetadata().GetIndex()
	if m.Applied <= taken || m.Applied <= d.Start.Index || m.Applied > d.Last() || d.hard.GetCommit() < m.Applied {
		return false
	}
	if slices.ContainsFunc(d.Writes, func(w write) bool { return w.snapshot != nil }) {
		return false // the pending snapshot will replace the whole log
	}
	term, _ := d.termAt(m.Applied)
	d.Sync()
	d.LastSnapshot = &raftpb.Snapshot{
		Data:     m.machine.snapshot(),
		Metadata: &raftpb.SnapshotMetadata{Index: m.Applied, Term: term, ConfState: m.Config},
	}
	if m.Applied > keep {
		d.compact(m.Applied - keep)
	}
	c.Mark(marks.LogCompacted)
	return true
}
