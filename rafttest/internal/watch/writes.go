package watch

import (
	"slices"

	"github.com/raft/raft/internal/corehooks"
	"github.com/raft/raft/raftpb"
)

// durable is what a storage must hold, also after a crash.
type durable struct {
	term, vote, incarnation uint64
	// commit is the index of the last committed configuration change. Other commit indexes may be lost.
	commit uint64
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
}

// latest returns the state after all offered writes.
func (ws *writes) latest() durable {
	if len(ws.pending) == 0 {
		return ws.promised
	}
	return ws.pending[len(ws.pending)-1].result
}

// offer adds the write of a Ready with MustSync. It replaces an earlier offer with the same mark.
func (ws *writes) offer(rd *corehooks.Ready, diskClock uint64) {
	w := write{mark: rd.Mark, kind: AcksCommit, entries: rd.Entries, offeredAt: diskClock}
	if n := len(ws.pending); n > 0 && ws.pending[n-1].mark == rd.Mark {
		w.kind = ws.pending[n-1].kind
		ws.pending = ws.pending[:n-1]
	}
	w.result = ws.latest()
	w.kind = min(w.kind, kindOf(rd, w.result))
	if hs := rd.HardState; hs != nil {
		w.result.term, w.result.vote, w.result.incarnation = hs.Term, hs.Vote, hs.Incarnation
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
	for _, e := range rd.CommittedEntries {
		if e.Type != raftpb.EntryNormal {
			w.result.commit = e.Index
		}
	}
	ws.pending = append(ws.pending, w)
}

func kindOf(rd *corehooks.Ready, before durable) EventKind {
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

// promise takes the writes up to a mark as durable. It returns an event for each new one.
func (ws *writes) promise(mark uint64, disk Server) (events []Event) {
	for _, w := range ws.pending[:ws.count(mark)] {
		if w.mark > ws.promisedMark {
			ws.promised = w.result
			ws.promisedMark = w.mark
			some, all := disk.SyncedSince(w.offeredAt)
			ws.unsynced = !some
			events = append(events, Event{Kind: w.kind, Unsynced: !some || !all})
		}
	}
	return events
}

// count returns the number of pending writes up to a mark.
func (ws *writes) count(mark uint64) (n int) {
	for n < len(ws.pending) && ws.pending[n].mark <= mark {
		n++
	}
	return n
}

// finish removes the writes up to a mark.
func (ws *writes) finish(mark uint64) { ws.pending = slices.Delete(ws.pending, 0, ws.count(mark)) }

// holdAck notes that the caller may send ack only when the write of that entry is durable.
func (ws *writes) holdAck(ack *raftpb.Message) {
	i := slices.IndexFunc(ws.pending, func(w write) bool { return w.result.last >= ack.Index && w.result.term >= ack.Term })
	if i >= 0 && (ws.promised.last < ack.Index || ws.promised.term < ack.Term) {
		ws.pending[i].acks = append(ws.pending[i].acks, headerOf(ack))
	}
}

// markOf returns the mark of the write for which holdAck has held a message, or 0.
func (ws *writes) markOf(ack *raftpb.Message) uint64 {
	for _, w := range ws.pending {
		if len(w.acks) > 0 && slices.Contains(w.acks, headerOf(ack)) {
			return w.mark
		}
	}
	return 0
}
