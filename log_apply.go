package raft

import (
	"slices"

	"github.com/raft/raft/raftpb"
)

// applying describes committed entries that were handed out and are not acknowledged as applied.
type applying struct {
	// Each of the batches describes entries that were handed out together. The oldest comes first.
	batches []appliedBatch
	// bytes is the encoded size of the entries in all batches.
	bytes uint64
	// page caches entries that were read from the Storage, but not handed out yet. While its caller
	// is busy, a Node may prepare the same Ready many times. Without this cache, the Node would
	// read the entries again each time.
	page page
	// With Config.BackgroundFetch, these two fields take the place of page. The field fetch is the
	// request that this member waits for, or zero. The field fetched holds its entries until they
	// are handed out. They follow raftLog.applyingIndex.
	fetch   Fetch
	fetched []*raftpb.Entry
	// These two fields cache the work of unappliedConfChange. The field scanned is the last index
	// that was searched. The field change is the index of the last configuration change found.
	scanned, change uint64
}

// page holds consecutive entries that were read with a size limit in bytes.
type page struct {
	entries []*raftpb.Entry
	limit   uint64
	// bytes is the encoded size of the entries. The page is full if nothing can be added: the next
	// entry does not fit, or the last read returned fewer entries than requested.
	bytes uint64
	full  bool
}

// mayGrow reports whether more entries may be handed out to be applied.
func (a *applying) mayGrow(maxBytes uint64) bool {
	if a == nil {
		return maxBytes > 0
	}
	return a.bytes < maxBytes
}

func (a *applying) orEmpty() applying {
	if a == nil {
		return applying{}
	}
	return *a
}

type appliedBatch struct {
	last, bytes uint64
}

// ensureApplying returns l.applying, allocating it if nil.
func (l *raftLog) ensureApplying() *applying {
	if l.applying == nil {
		l.applying = &applying{}
	}
	return l.applying
}

// nextCommitted returns the next entries to apply. They are committed and durable on this member.
// Their size, plus that of the entries that are still being applied, is at most maxBytes. But if
// the first entry alone exceeds this limit, it is still returned.
func (l *raftLog) nextCommitted(maxBytes uint64) ([]*raftpb.Entry, error) {
	if !l.hasCommitted(maxBytes) {
		return nil, nil
	}
	next := l.nextToApply(maxBytes)
	if next.Lo >= l.offset {
		return l.slice(next.Lo, next.Hi, next.MaxBytes)
	}
	return l.readPage(next.Lo, min(next.Hi, l.offset), next.MaxBytes)
}

// nextToApply returns the range and the size limit of the entries that may be handed out next.
func (l *raftLog) nextToApply(maxBytes uint64) Fetch {
	room := maxBytes
	if room != NoLimit {
		room -= min(room, l.applying.orEmpty().bytes)
	}
	lo, hi := l.applyingIndex+1, min(l.committed, l.durable)+1
	hi = min(hi, l.applied+1+maxEntries(maxBytes))
	return Fetch{Lo: lo, Hi: hi, MaxBytes: room}
}

// readPage is like l.slice, but caches the entries until they are handed out. So it reads each
// entry only once.
func (l *raftLog) readPage(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	p := &l.ensureApplying().page
	if len(p.entries) == 0 || p.entries[0].GetIndex() != lo || p.limit != maxBytes {
		*p = page{limit: maxBytes}
	}
	next := lo + uint64(len(p.entries))
	if p.full || next >= hi {
		return p.entries, nil
	}
	more, err := l.slice(next, hi, maxBytes-min(maxBytes, p.bytes))
	if err != nil {
		return nil, err
	}
	if size := uint64(raftpb.EntriesSize(more)); len(p.entries) > 0 && size > maxBytes-min(maxBytes, p.bytes) {
		p.full = true // the next entry does not fit, but l.slice always returns at least one
		return p.entries, nil
	}
	p.bytes += uint64(raftpb.EntriesSize(more))
	if len(p.entries) == 0 {
		p.entries = more
	} else {
		p.entries = append(p.entries, more...)
	}
	p.full = next+uint64(len(more)) < hi
	return slices.Clip(p.entries), nil
}

func (l *raftLog) hasCommitted(maxBytes uint64) bool {
	return l.applyingIndex < min(l.committed, l.durable) && l.snapshotApplied() && l.applying.mayGrow(maxBytes) &&
		l.applyingIndex-l.applied < maxEntries(maxBytes)
}

// snapshotApplied reports whether the state machine has applied the last received snapshot. Until
// then, no later entries are handed out, so that no later configuration change can take effect
// before the snapshot's configuration.
func (l *raftLog) snapshotApplied() bool { return l.snapshot == nil && l.applied+1 >= l.first }

// handOut records that entries were handed out to be applied.
func (l *raftLog) handOut(ents []*raftpb.Entry) {
	last := ents[len(ents)-1].GetIndex()
	bytes := l.sizeOf(ents)
	l.applyingIndex = last
	a := l.ensureApplying()
	a.page, a.fetched = page{}, nil
	a.batches = append(a.batches, appliedBatch{last: last, bytes: bytes})
	a.bytes += bytes
}

func (l *raftLog) releaseHandedOut() { l.release(min(l.applyingIndex, l.durable)) }

// releaseIfBehind releases the durable entries of a large tail if many more must be applied before
// them, as after a restart. They would only take memory meanwhile.
func (l *raftLog) releaseIfBehind() {
	if l.bytes > maxTailBytes/8 && l.applyingIndex+4*uint64(len(l.entries)) < l.offset {
		l.release(l.durable)
	}
}

// handOutSnapshot records that the snapshot was handed out to be written and applied.
func (l *raftLog) handOutSnapshot() {
	l.snapshotHanded = true
	l.applyingIndex = l.snapshot.GetMetadata().GetIndex()
}

func (l *raftLog) appliedTo(index uint64) {
	l.applied = max(l.applied, index)
	if a := l.applying; a != nil && len(a.batches) > 0 {
		a.doneTo(index)
	}
}

func (a *applying) doneTo(index uint64) {
	n := 0
	for n < len(a.batches) && a.batches[n].last <= index {
		a.bytes -= a.batches[n].bytes
		n++
	}
	a.batches = withoutFirst(a.batches, n)
}
