package watch

import (
	"sort"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftpb"
)

// durable is what a storage must hold, also after a crash.
type durable struct {
	term, vote, incarnation uint64
	// commit is the index of the last committed configuration change. Other commit indexes may be lost.
	commit uint64
	// catchUp is HardState.CatchUp, or 0 once the caller may have cleared it.
	catchUp uint64
	// snapshot is the index of the last received snapshot.
	snapshot uint64
	last     uint64
}

// write is the part of a Ready with MustSync that the caller must store.
type write struct {
	mark    uint64
	kind    EventKind
	entries []*raftpb.Entry
	// result holds once the write is acknowledged.
	result durable
	// offeredAt is a time of the server's DiskClock.
	offeredAt uint64
	// acks are the results of TakeAcks that wait for this write.
	acks []fact
}

// writes tracks what one run of a member has promised to store.
type writes struct {
	promised     durable
	promisedMark uint64 // 0 while the promise is what the Storage had at start
	// unsynced is set if the last promise was made without a sync.
	unsynced bool
	// pending are the writes that were offered, and whose acknowledgement the core has not handled.
	pending []write
	// held has the mark of the pending write for which each result of TakeAcks waits.
	held map[fact]uint64
}

// latest returns the state after all offered writes.
func (ws *writes) latest() durable {
	if len(ws.pending) == 0 {
		return ws.promised
	}
	return ws.pending[len(ws.pending)-1].result
}

// offer adds the write of a Ready with MustSync. It replaces an earlier offer with the same mark.
func (ws *writes) offer(o *offer, diskClock uint64) {
	rd := &o.Ready
	w := write{mark: rd.Mark, kind: AcksCommit, entries: rd.Entries, offeredAt: diskClock}
	if n := len(ws.pending); n > 0 && ws.pending[n-1].mark == rd.Mark {
		w.kind = ws.pending[n-1].kind
		ws.pending = ws.pending[:n-1]
	}
	w.result = ws.latest()
	w.kind = min(w.kind, kindOf(rd, w.result))
	if hs := rd.HardState; hs != nil {
		w.result.term, w.result.vote, w.result.incarnation = hs.Term, hs.Vote, hs.Incarnation
		w.result.catchUp = hs.CatchUp
	}
	if rd.Snapshot != nil {
		w.result.snapshot = rd.Snapshot.GetMetadata().GetIndex()
		w.result.last = w.result.snapshot
		ws.release(w.result.snapshot)
	}
	if len(rd.Entries) > 0 {
		w.result.last = rd.Entries[len(rd.Entries)-1].Index
		ws.release(rd.Entries[0].Index - 1)
	}
	if n := len(o.changes); n > 0 {
		w.result.commit = o.changes[n-1].index
	}
	ws.pending = append(ws.pending, w)
}

func kindOf(rd *hooks.Ready, before durable) EventKind {
	hs := rd.HardState
	switch {
	case rd.Snapshot != nil:
		return AcksSnapshot
	case len(rd.Entries) > 0 && rd.Entries[0].Index <= before.last:
		return AcksOverwrite
	case len(rd.Entries) > 0:
		return AcksEntries
	case hs.GetVote() != 0 && (hs.GetVote() != before.vote || hs.GetTerm() != before.term):
		return AcksVote
	case hs.GetTerm() != before.term:
		return AcksTerm
	case hs.GetIncarnation() != before.incarnation:
		return AcksIncarnation
	}
	return AcksCommit
}

// release cancels all promises for entries after an index, because the caller may now overwrite them at any time.
func (ws *writes) release(index uint64) {
	ws.promised.last = min(ws.promised.last, index)
	for i := len(ws.pending) - 1; i >= 0 && ws.pending[i].result.last > index; i-- {
		ws.pending[i].result.last = index
	}
}

// releaseCatchUp cancels all promises for CatchUp, because the caller may now store a HardState without it.
func (ws *writes) releaseCatchUp() {
	if ws.latest().catchUp == 0 {
		return
	}
	ws.promised.catchUp = 0
	for i := range ws.pending {
		ws.pending[i].result.catchUp = 0
	}
}

// promise takes the writes up to a mark as durable. It returns an event for each new one.
func (ws *writes) promise(mark uint64, disk Server) (events []Event) {
	if mark <= ws.promisedMark {
		return nil
	}
	for _, w := range ws.pending[ws.count(ws.promisedMark):ws.count(mark)] {
		ws.promised = w.result
		ws.promisedMark = w.mark
		some, all := disk.SyncedSince(w.offeredAt)
		ws.unsynced = !some
		events = append(events, Event{Kind: w.kind, Unsynced: !some || !all})
	}
	return events
}

// saving returns the kind of the first write up to a mark that is not acknowledged, or 0.
func (ws *writes) saving(mark uint64) EventKind {
	if i := ws.count(ws.promisedMark); i < ws.count(mark) {
		return ws.pending[i].kind
	}
	return 0
}

// count returns the number of pending writes up to a mark.
func (ws *writes) count(mark uint64) int {
	return sort.Search(len(ws.pending), func(i int) bool { return ws.pending[i].mark > mark })
}

// finish removes the writes up to a mark.
func (ws *writes) finish(mark uint64) {
	done := ws.pending[:ws.count(mark)]
	ws.pending = ws.pending[len(done):]
	for _, w := range done {
		for _, ack := range w.acks {
			delete(ws.held, ack)
		}
	}
	clear(done)
}

// holdAck notes that the caller may send ack only when the write of that entry is durable.
func (ws *writes) holdAck(ack *raftpb.Message) {
	covers := func(d durable) bool { return d.last >= ack.Index && d.term >= ack.Term } // both grow along pending
	i := sort.Search(len(ws.pending), func(i int) bool { return covers(ws.pending[i].result) })
	if i < len(ws.pending) && !covers(ws.promised) {
		ws.pending[i].acks = append(ws.pending[i].acks, headerOf(ack))
		ws.held[headerOf(ack)] = ws.pending[i].mark
	}
}
