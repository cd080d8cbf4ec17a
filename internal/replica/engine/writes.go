package engine

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// writes follows a group's writes to the log, until package raft knows that they are durable.
type writes struct {
	// hard is the latest hard state that was not written yet. The next synced write includes it.
	hard *raftpb.HardState
	// A mark is the number that package raft gives to a write (raft.Ready.Mark).
	lastMark        uint64 // the mark of the latest write
	writingMark     uint64 // the mark of the latest write that still waits for its sync, or 0
	termAndVoteMark uint64 // the mark of the latest write that changed termAndVote
	durableMark     uint64 // all writes up to this mark are durable
	ackedMark       uint64 // the mark that was last passed to AckAppend
	termAndVote     termAndVote
	writingAt       uint64 // the tick at which the write in progress began
	wroteAt         uint64 // the tick at which this member last got new entries
	lastChange      uint64 // no later entry that was saved since the start changes the members
	unsynced        int    // the bytes of the entries that are not durable yet
	// waitsForDisk: some work of this member must wait until the write in progress is durable.
	waitsForDisk bool
	slow         uint8 // the latest writes that have each taken at least slowWriteTicks
}

const slowWriteTicks = 2

// writingFor returns the ticks that the write in progress has taken, or 0.
func (w *writes) writingFor(now uint64) uint64 {
	if w.writingMark == 0 {
		return 0
	}
	return now - w.writingAt
}

// slowInARow returns health.Work.SlowWrites.
func (w *writes) slowInARow(now uint64) int {
	if w.writingMark == 0 && now >= w.writingAt+4*ElectionTicks {
		return 0
	}
	return int(w.slow)
}

// termAndVote holds the parts of a hard state that must be durable before this member sends messages
// that depend on them.
type termAndVote struct{ term, vote, incarnation uint64 }

// save adds the hard state, the entries and the snapshot of a Ready to the batch. A new commit
// index alone causes no write: it is stored together with the next write.
func (w *writes) save(n *node, rd *raft.Ready, s *spares, watched bool) error {
	if rd.Mark == w.lastMark {
		return nil
	}
	w.lastMark = rd.Mark
	if hs := rd.HardState; hs != nil {
		w.hard = hs
		if p := (termAndVote{term: hs.Term, vote: hs.Vote, incarnation: hs.Incarnation}); p != w.termAndVote {
			w.termAndVote, w.termAndVoteMark = p, rd.Mark
		}
	}
	if !rd.MustSync {
		if w.writingMark == 0 {
			w.durableMark = w.lastMark
		} // otherwise writes.durable advances durableMark when the write in progress ends
		return nil
	}
	if len(rd.Entries) > 0 {
		w.wroteAt = n.engine.now
		w.lastChange = min(w.lastChange, rd.Entries[0].Index-1) // they may overwrite a change
	}
	bytes, pieces := 0, false
	for _, e := range rd.Entries {
		bytes = bytes + len(e.Data)
		pieces = pieces || wire.IsPiece(e)
		if e.Type != raftpb.EntryNormal {
			n.notices.noteUrgent(e.Index)
			w.lastChange = e.Index
		}
	}
	entries := rd.Entries
	if pieces && rd.Snapshot == nil && w.termAndVoteMark != rd.Mark { // entries must not be stored before their term
		saved, err := w.savePiecesApart(n, entries)
		if err != nil {
			return err
		}
		entries = entries[saved:]
	}
	b := n.engine.batch()
	if err := b.Save(n.log, rd.Snapshot, entries, w.hard); err != nil {
		return err
	}
	b.Piece, w.hard = pieces, nil
	if w.writingMark == 0 {
		w.slow = uint8(w.slowInARow(n.engine.now))
		w.writingAt = n.engine.now
	}
	w.writingMark = rd.Mark
	if delayed := s.delaySync(n, rd, w.termAndVoteMark == rd.Mark, watched); !delayed {
		b.Urgent = true
	}
	b.acks = append(b.acks, ack{g: n.group, mark: rd.Mark, bytes: bytes, began: n.engine.now})
	w.unsynced = w.unsynced + bytes
	for _, m := range n.rn.TakeAcks() {
		if err := n.encode(&b.answers, wire.FrameMessage, m); err != nil {
			return err
		}
	}
	return nil
}

// savePiecesApart gives each piece a batch of its own, except the last one. It returns the number of entries in these
// batches. A crash between them leaves the log as if the leader had sent fewer entries.
func (w *writes) savePiecesApart(n *node, entries []*raftpb.Entry) (saved int, _ error) {
	for i, e := range entries {
		if !wire.IsPiece(e) || !slices.ContainsFunc(entries[i+1:], wire.IsPiece) {
			continue
		}
		b := n.engine.batch()
		if err := b.Save(n.log, nil, entries[saved:i+1], nil); err != nil {
			return 0, err
		}
		b.Piece = true
		b.Urgent = true
		saved = i + 1
	}
	return saved, nil
}

// durable is called when the group's writes up to the given mark are durable. The last of them had that many bytes.
func (w *writes) durable(n *node, mark uint64, bytes int, began uint64) {
	w.unsynced -= bytes
	if n.engine.now >= w.writingAt+slowWriteTicks {
		w.slow = min(w.slow+1, 100)
	} else if n.engine.now < began+slowWriteTicks { // otherwise it has shared the sync of a slow write
		w.slow = 0
	}
	w.writingAt = n.engine.now
	if mark == w.writingMark {
		w.writingMark = 0
		mark = w.lastMark // any later writes changed only the commit index, so they count as durable, too
	}
	w.durableMark = mark
}

func (w *writes) acknowledge(n *node) error {
	if w.ackedMark == w.durableMark {
		return nil
	}
	w.ackedMark = w.durableMark
	return n.rn.AckAppend(w.ackedMark)
}

// noteWaitForDisk decides whether the end of the write in progress gives the group work.
func (g *Group) noteWaitForDisk() {
	if writing := g.writes.writingMark != 0; !writing {
		g.writes.waitsForDisk = false
		return
	}
	hasProposals := g.leader.isSelf && len(g.calls.waiting) > 0
	g.writes.waitsForDisk = len(g.applying.deferred) > 0 || hasProposals || g.rn.NeedsAckAppend()
}

func (w *writes) releaseMemory() {
	w.hard = proto.CloneOf(w.hard) // the original is part of a larger allocation, which can now be freed
}
