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
func (g *Group) save(rd *raft.Ready) error {
	if rd.Mark == g.writes.lastMark {
		return nil
	}
	g.writes.lastMark = rd.Mark
	if hs := rd.HardState; hs != nil {
		g.writes.hard = hs
		if p := (termAndVote{term: hs.Term, vote: hs.Vote, incarnation: hs.Incarnation}); p != g.writes.termAndVote {
			g.writes.termAndVote, g.writes.termAndVoteMark = p, rd.Mark
		}
	}
	if !rd.MustSync {
		if g.writes.writingMark == 0 {
			g.writes.durableMark = g.writes.lastMark
		} // otherwise Group.durable advances durableMark when the write in progress ends
		return nil
	}
	bytes, pieces := 0, false
	for _, e := range rd.Entries {
		bytes, pieces = bytes+len(e.Data), pieces || wire.IsPiece(e)
		if e.Type != raftpb.EntryNormal {
			g.notices.noteUrgent(e.Index)
		}
	}
	if len(rd.Entries) > 0 {
		g.writes.wroteAt = g.engine.now
	}
	entries := rd.Entries
	if pieces && rd.Snapshot == nil && g.writes.termAndVoteMark != rd.Mark { // entries must not be stored before their term
		saved, err := g.savePiecesApart(entries)
		if err != nil {
			return err
		}
		entries = entries[saved:]
	}
	b := g.engine.batch()
	if err := b.Save(g.log, rd.Snapshot, entries, g.writes.hard); err != nil {
		return err
	}
	b.Piece, g.writes.hard = pieces, nil
	if g.writes.writingMark == 0 {
		g.writes.slow, g.writes.writingAt = uint8(g.writes.slowInARow(g.engine.now)), g.engine.now
	}
	g.writes.writingMark = rd.Mark
	if delayed := g.delaySync(rd); !delayed {
		b.Urgent = true
	}
	b.acks, g.writes.unsynced = append(b.acks, ack{g: g, mark: rd.Mark, bytes: bytes, began: g.engine.now}), g.writes.unsynced+bytes
	for _, m := range g.rn.TakeAcks() {
		if err := g.encode(&b.answers, wire.FrameMessage, m); err != nil {
			return err
		}
	}
	return nil
}

// savePiecesApart gives each piece a batch of its own, except the last one. It returns the number of entries in these
// batches. A crash between them leaves the log as if the leader had sent fewer entries.
func (g *Group) savePiecesApart(entries []*raftpb.Entry) (saved int, _ error) {
	for i, e := range entries {
		if !wire.IsPiece(e) || !slices.ContainsFunc(entries[i+1:], wire.IsPiece) {
			continue
		}
		b := g.engine.batch()
		if err := b.Save(g.log, nil, entries[saved:i+1], nil); err != nil {
			return 0, err
		}
		b.Piece, b.Urgent, saved = true, true, i+1
	}
	return saved, nil
}

// durable is called when the group's writes up to the given mark are durable. The last of them had that many bytes.
func (g *Group) durable(mark uint64, bytes int, began uint64) {
	g.writes.unsynced -= bytes
	if g.engine.now >= g.writes.writingAt+slowWriteTicks {
		g.writes.slow = min(g.writes.slow+1, 100)
	} else if g.engine.now < began+slowWriteTicks { // otherwise it has shared the sync of a slow write
		g.writes.slow = 0
	}
	g.writes.writingAt = g.engine.now
	if mark == g.writes.writingMark {
		g.writes.writingMark = 0
		mark = g.writes.lastMark // any later writes changed only the commit index, so they count as durable, too
	}
	g.writes.durableMark = mark
}

func (g *Group) acknowledgeWrites() error {
	w := &g.writes
	if w.ackedMark == w.durableMark {
		return nil
	}
	w.ackedMark = w.durableMark
	return g.rn.AckAppend(w.ackedMark)
}

// noteWaitForDisk decides whether the end of the write in progress gives the group work.
func (g *Group) noteWaitForDisk() {
	g.writes.waitsForDisk = g.writes.writingMark != 0 && (len(g.applying.deferred) > 0 || g.leader.isSelf && len(g.calls.waiting) > 0 || g.rn.NeedsAckAppend())
}

func (w *writes) releaseMemory() {
	w.hard = proto.CloneOf(w.hard) // the original is part of a larger allocation, which can now be freed
}
