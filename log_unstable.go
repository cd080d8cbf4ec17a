package raft

import "github.com/raft/raft/raftpb"

// unstable is the tail of the log in memory: all entries that are not known to be durable. To save
// reads of the Storage, durable entries also stay here until they are handed out to be applied,
// unless they need too much memory.
//
// Invariants: entries[i].Index == offset+i; offset-1 <= writingIndex <= last; durable <= last.
// While snapshot is set, offset > snapshot's index, and the Storage is not read.
type unstable struct {
	// snapshot is a received snapshot that is not known to be durable, or nil.
	snapshot *raftpb.Snapshot

	entries []*raftpb.Entry
	offset  uint64
	// bytes is the encoded size of u.entries.
	bytes uint64
	// released counts entries that were removed from the slice, but may still be in its array.
	released int
	// snapshotHanded is set if the snapshot was handed out in a Ready.
	snapshotHanded bool
	// writingIndex is the index of the last entry that was handed out to be written.
	writingIndex uint64
	// durable is the last index known to be durable. It decreases if entries are replaced.
	durable uint64
}

const (
	// smallTail is how many released entries may stay in the array before the array is replaced.
	smallTail = 16
	// Entries of hugeEntry bytes do not stay in the array at all.
	hugeEntry = 256 << 10
	// If the entries in memory need more than maxTailBytes, the durable ones are released.
	maxTailBytes = 8 << 20
)

func (u *unstable) last() uint64 { return u.offset + uint64(len(u.entries)) - 1 }

// slice returns the entries in [lo, hi), without copying.
func (u *unstable) slice(lo, hi uint64) []*raftpb.Entry {
	return u.entries[lo-u.offset : hi-u.offset : hi-u.offset]
}

// unwritten returns the entries that were not handed out to be written yet.
func (u *unstable) unwritten() []*raftpb.Entry { return u.slice(u.writingIndex+1, u.last()+1) }

// sizeOf returns the encoded size of ents, which are entries of this log. Usually ents is all of
// u.entries, whose size is already known.
func (u *unstable) sizeOf(ents []*raftpb.Entry) uint64 {
	if n := len(ents); n > 0 && n == len(u.entries) && ents[0] == u.entries[0] {
		return u.bytes
	}
	return uint64(raftpb.EntriesSize(ents))
}

// append adds entries that follow the last one.
func (u *unstable) append(ents ...*raftpb.Entry) {
	if len(u.entries) == 0 && len(ents) > cap(u.entries) {
		u.entries = make([]*raftpb.Entry, 0, max(smallTail, len(ents)))
		u.released = 0
	}
	u.entries = append(u.entries, ents...)
	u.bytes += uint64(raftpb.EntriesSize(ents))
}

// truncate drops the entries after index. Slices that were handed out may still refer to the
// dropped entries, so their places in the array must not be overwritten. truncate therefore leaves
// no spare capacity, which makes the next append copy u.entries to a new array.
func (u *unstable) truncate(index uint64) {
	if index < u.offset-1 {
		u.entries = nil
		u.offset = index + 1
		u.bytes = 0
	} else {
		keep := index - u.offset + 1
		u.bytes -= uint64(raftpb.EntriesSize(u.entries[keep:]))
		u.entries = u.entries[:keep:keep]
	}
	u.writingIndex = min(u.writingIndex, index)
	u.durable = min(u.durable, index)
}

// durableTo records that the entries up to index are durable. If the tail is too large, it releases
// the durable entries from memory.
func (u *unstable) durableTo(index uint64) {
	u.durable = max(u.durable, index)
	if u.tailExceeds(maxTailBytes) {
		u.release(u.durable)
	}
}

// tailExceeds reports whether the entries in memory need more than this many bytes.
func (u *unstable) tailExceeds(bytes uint64) bool {
	return u.bytes > bytes || uint64(len(u.entries)) > maxEntries(bytes)
}

// restore replaces the whole log by a snapshot. keep is the old commit index. Entries up to keep
// are committed, so they agree with the snapshot: if they were durable, they remain so. Later
// entries may conflict with the snapshot, and no longer count as durable.
func (u *unstable) restore(s *raftpb.Snapshot, keep uint64) {
	index := s.GetMetadata().GetIndex()
	*u = unstable{
		snapshot:     s,
		offset:       index + 1,
		writingIndex: index,
		durable:      min(u.durable, keep),
	}
}

// release drops the entries up to index from memory. They are already in the Storage.
func (u *unstable) release(index uint64) {
	if index < u.offset {
		return
	}
	n, before := int(index-u.offset+1), u.bytes
	if n == len(u.entries) {
		u.bytes = 0
	} else {
		u.bytes -= uint64(raftpb.EntriesSize(u.entries[:n]))
	}
	u.entries = u.entries[n:]
	u.offset = index + 1
	u.released += n
	if u.released > max(smallTail, len(u.entries)) || before-u.bytes >= uint64(n)*hugeEntry {
		// Released entries fill most of the array, or hold much data. Copy the others, so that the
		// array can be freed.
		u.entries = append([]*raftpb.Entry(nil), u.entries...)
		u.released = 0
	}
}
