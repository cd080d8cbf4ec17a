package raftlog

import (
	"encoding/binary"
	"slices"

	"github.com/raft/raft/raftpb"
)

// The body of a record of entries begins with the term, which all its entries share, the index of the
// first entry, and the number of entries. Then come the entries, each as a head (a varint) and data.
// The lowest two bits of the head are the entry's type. The other bits are the size of the data.
//
// An entry may have more fields than this format can hold, for example those of a later version.
// Then its head has the type encodedWhole, and its data are the whole entry in protobuf.
const (
	typeBits     = 2
	encodedWhole = 1<<typeBits - 1
)

// plainSize returns raftpb.EntrySize for an entry with only a type, a term, an index and data.
func plainSize(typ raftpb.EntryType, id entryID, data int) int {
	size := 0
	if typ != raftpb.EntryNormal {
		size += 2
	}
	for _, n := range [...]uint64{id.term, id.index} {
		if n > 0 {
			size += 1 + uvarintSize(n)
		}
	}
	if data > 0 {
		size += 1 + uvarintSize(uint64(data)) + data
	}
	return size
}

// entryHead returns the number that precedes the data of e in a record.
func entryHead(e *raftpb.Entry) uint64 {
	size := raftpb.EntrySize(e)
	if size != plainSize(e.Type, entryID{term: e.Term, index: e.Index}, len(e.Data)) || uint32(e.Type) >= encodedWhole {
		return uint64(size)<<typeBits | encodedWhole
	}
	return plainHead(e)
}

func plainHead(e *raftpb.Entry) uint64 { return uint64(len(e.Data))<<typeBits | uint64(e.Type) }

// appendEntries appends the size and the body of a record of entries. The body ends with a
// checksum, which the caller must append. The size already includes this checksum.
// If omitted is not 0, it is the size of the last entry's data, which are then counted but not appended.
func appendEntries(b []byte, first entryID, entries []*raftpb.Entry, omitted int) []byte {
	count := uint64(len(entries))
	size := uvarintSize(first.term) + uvarintSize(first.index) + uvarintSize(count) + checksumSize
	whole := false // true if at least one entry has the type encodedWhole
	for _, e := range entries {
		head := entryHead(e)
		whole = whole || head&encodedWhole == encodedWhole
		size += uvarintSize(head) + int(head>>typeBits)
	}
	b = slices.Grow(b, uvarintSize(uint64(size))+size-omitted)
	b = binary.AppendUvarint(b, uint64(size))
	b = binary.AppendUvarint(b, first.term)
	b = binary.AppendUvarint(b, first.index)
	b = binary.AppendUvarint(b, count)
	for i, e := range entries {
		head := plainHead(e)
		if whole {
			head = entryHead(e) // entryHead is slower than plainHead, so it is called only if needed
		}
		b = binary.AppendUvarint(b, head)
		if head&encodedWhole == encodedWhole {
			b = raftpb.AppendEntry(b, e)
		} else if omitted == 0 || i < len(entries)-1 {
			b = append(b, e.Data...)
		}
	}
	return b
}

// reading is the state of one call of Entries. The indexes in [next, end) are still to be read.
type reading struct {
	next, end uint64
	room      uint64 // the bytes left for more entries; the first entry is taken even if it is larger
	full      bool   // there was no room for the next entry
	entries   []*raftpb.Entry
}

func (rd *reading) done() bool { return rd.full || rd.next == rd.end }

// fits reports whether there is room for an entry of this size. If so, it subtracts the size from
// rd.room. The parameter taken counts the accepted entries that are not in rd.entries yet.
func (rd *reading) fits(size, taken int) bool {
	if uint64(size) > rd.room && len(rd.entries)+taken > 0 {
		rd.full = true
		return false
	}
	rd.room -= min(uint64(size), rd.room)
	return true
}

// add adds entries that are in memory. The first of them must have the index rd.next.
func (rd *reading) add(entries []*raftpb.Entry) {
	n := 0
	for n < len(entries) && rd.fits(raftpb.EntrySize(entries[n]), n) {
		n++
	}
	rd.entries = append(rd.entries, entries[:n]...)
	rd.next += uint64(n)
}

// take appends the entries of the record r to rd, from index rd.next up to at most end-1. It does
// nothing if r lacks entry rd.next. It returns an error if r does not have the given term.
func (rd *reading) take(r *record, term, end uint64) error {
	switch {
	case !r.kind.hasEntries() || rd.next < r.at.index || rd.next > r.last:
		return nil
	case r.at.term != term:
		return errRecord
	}
	return rd.decode(r, end)
}

// decode appends the entries of the record r to rd, from index rd.next up to at most end-1. r must
// hold entry rd.next. The data of all these entries are copied into one piece of memory.
func (rd *reading) decode(r *record, end uint64) error {
	from := r.encoded
	to := r.encoded
	taken := 0
	for i := r.at.index; i <= r.last && i < end; i++ {
		head, rest, ok := cutNumber(to)
		if !ok || head>>typeBits > uint64(len(rest)) {
			return errRecord
		}
		data := int(head >> typeBits)
		if i < rd.next {
			from, to = rest[data:], rest[data:]
			continue
		}
		size := data
		if typ := head & encodedWhole; typ != encodedWhole {
			size = plainSize(raftpb.EntryType(typ), entryID{term: r.at.term, index: i}, data)
		}
		if !rd.fits(size, taken) {
			break
		}
		to, taken = rest[data:], taken+1
	}
	own := append([]byte(nil), from[:len(from)-len(to)]...)
	slab := make([]raftpb.Entry, taken)
	for i := range slab {
		head, rest, _ := cutNumber(own)
		size := head >> typeBits
		if err := decodeEntry(head, rest[:size:size], entryID{term: r.at.term, index: rd.next}, &slab[i]); err != nil {
			return err
		}
		rd.entries = append(rd.entries, &slab[i])
		rd.next = rd.next + 1
		own = rest[size:]
	}
	return nil
}

func decodeEntry(head uint64, data []byte, id entryID, e *raftpb.Entry) error {
	if head&encodedWhole == encodedWhole {
		if err := raftpb.UnmarshalEntry(data, e); err != nil {
			return err
		}
		if e.Index != id.index || e.Term != id.term {
			return errRecord
		}
		return nil
	}
	e.Type = raftpb.EntryType(head & encodedWhole)
	e.Term = id.term
	e.Index = id.index
	if len(data) > 0 {
		e.Data = data
	}
	return nil
}
