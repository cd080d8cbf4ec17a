package coresim

import (
	"errors"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/internal/marks"
)

// pump handles all Readys of a member. Messages are sent at once. Writes and committed entries wait
// for ActWrite and ActApply. Then pump takes the member's fetches.
func (c *Cluster) pump(m *Member) {
	for m.Up() && c.Violation == nil && m.Node.HasReady() {
		rd, err := m.Node.Ready()
		if err != nil {
			c.stopOnError(m, err)
			return
		}
		c.handle(m, &rd)
	}
	if m.Up() && m.ackDue && len(m.Batches) == 0 && m.Node.BasicStatus().Commit > m.Applied {
		c.ackApplied(m) // after this, the next Ready may return more entries
		c.pump(m)
	}
	if m.Up() && c.Setup.BackgroundFetch {
		c.takeFetches(m)
	}
}

func (c *Cluster) handle(m *Member, rd *raft.Ready) {
	c.checkReady(m, rd)
	if rd.SoftState != nil {
		m.seen.soft = *rd.SoftState
	}
	for _, msg := range rd.Messages {
		c.checkSent(m, msg)
		c.send(msg, m.ID, nil)
	}
	if len(rd.Entries) > 0 || rd.HardState != nil || rd.Snapshot != nil {
		m.Disk.Writes = append(m.Disk.Writes, write{
			mark: rd.Mark, snapshot: rd.Snapshot, entries: rd.Entries, hard: rd.HardState, sync: rd.MustSync,
			content: contentOf(rd.Entries),
		})
	}
	if rd.Snapshot != nil {
		m.Batches = append(m.Batches, Batch{Snapshot: rd.Snapshot})
	}
	if len(rd.CommittedEntries) > 0 {
		m.Batches = append(m.Batches, Batch{Entries: rd.CommittedEntries})
	}
	for i := range rd.ReadStates {
		c.readAnswered(m, &rd.ReadStates[i])
	}
	for _, t := range rd.Transfers {
		c.checkTransfer(m, t)
		if t.Err == nil {
			m.transferredTo = t.Target
			c.Mark(marks.TransferOfLeadershipSucceeded)
		} else {
			c.Mark(marks.TransferOfLeadershipFailed)
		}
	}
}

// finishWrites completes the n oldest pending writes.
func (c *Cluster) finishWrites(m *Member, n int) bool {
	d := m.Disk
	if n < 1 || n > len(d.Writes) {
		return false
	}
	replaced := uint64(0)
	for i := range d.Writes[:n] {
		replaced = max(replaced, d.replacedBy(&d.Writes[i]))
		c.checkUnchanged(m, d.Writes[i].entries, d.Writes[i].content, "a write")
		d.put(&d.Writes[i], d.Writes[i].Units())
	}
	c.checkAcksKept(m)
	mark := d.Writes[n-1].mark
	d.Writes = d.Writes[n:]
	if c.Setup.Advance && len(d.Writes) == 0 && len(m.Batches) == 0 {
		m.Node.Advance()
	} else {
		c.noteError(m, m.Node.AckAppend(mark))
	}
	if replaced > 0 && m.Up() {
		c.checkWholeState(m, replaced)
	}
	return true
}

// noteError handles the error that a member returned for an input. A loss of data stops the member,
// and ErrAck breaks a rule. All other errors are expected, and ignored.
func (c *Cluster) noteError(m *Member, err error) {
	switch {
	case err == nil:
	case errors.Is(err, raft.ErrDataLoss), errors.Is(err, errCorrupt):
		c.stopOnError(m, err)
	case errors.Is(err, raft.ErrAck):
		c.broken(simrule.NoFalseAlarm, m, "refuses a valid acknowledgement of a Ready: %v", err)
	}
}

func (c *Cluster) stopOnError(m *Member, err error) {
	if c.stoppedByOldMessage(m, err) {
		c.Mark(marks.StoppedByOldMessage)
		c.stop(m, 0)
		return
	}
	if m.Disk.corrupt == 0 || !errors.Is(err, errCorrupt) {
		c.broken(simrule.NoFalseAlarm, m, "stops although its disk is intact: %v", err)
	}
	c.Mark(marks.DamagedEntryRead)
	c.stop(m, 0)
	m.Lost = true
}
