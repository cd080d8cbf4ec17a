package watch

import (
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/raft/raft/raftpb"
)

// These limits bound the memory.
const (
	keptEntries     = 2048 // of each log
	keptBuffers     = 2048
	keptBufferBytes = 4 << 20
)

var hashSeed = maphash.MakeSeed()

func checksum(data []byte) uint64 { return maphash.Bytes(hashSeed, data) }

// digest stands for an entry. It keeps enough of the data for a person to recognize them.
type digest struct {
	index, term uint64
	sum         uint64
	kind        raftpb.EntryType
	size        int
	head        [24]byte
}

func digestOf(e *raftpb.Entry) digest {
	d := digest{index: e.GetIndex(), term: e.GetTerm(), sum: checksum(e.GetData()), kind: e.GetType(), size: len(e.GetData())}
	copy(d.head[:], e.GetData())
	return d
}

// hash covers the whole entry.
func (d digest) hash() uint64 { return maphash.Comparable(hashSeed, d) }

func (d digest) String() string {
	return fmt.Sprintf("{index %d, term %d, %v, %s}", d.index, d.term, d.kind, d.describeData())
}

func (d digest) describeData() string {
	data := fmt.Sprintf("%q", d.head[:min(d.size, len(d.head))])
	if d.size > len(d.head) {
		data += fmt.Sprintf("... (%d bytes, checksum %04x)", d.size, uint16(d.sum))
	}
	return data
}

// tail holds the digests of the last entries of a log, without a gap.
type tail []digest

func (t tail) at(index uint64) (_ digest, known bool) {
	if len(t) == 0 || index < t[0].index || index > t.last() {
		return digest{}, false
	}
	return t[index-t[0].index], true
}

func (t tail) last() uint64 {
	if len(t) == 0 {
		return 0
	}
	return t[len(t)-1].index
}

// from returns the entries from an index on.
func (t tail) from(index uint64) tail { return t[len(t.through(max(index, 1)-1)):] }

// through returns the entries up to an index.
func (t tail) through(index uint64) tail {
	if len(t) == 0 || index < t[0].index {
		return nil
	}
	return t[:min(index, t.last())-t[0].index+1]
}

// put makes d the last entry.
func (t *tail) put(d digest) {
	kept := t.through(d.index - 1)
	switch {
	case kept.last() != d.index-1:
		kept = nil
	case len(kept) >= 2*keptEntries:
		kept = slices.Delete(kept, 0, keptEntries)
	}
	*t = append(kept, d)
}

// recent is a map that forgets its older half when it is full.
type recent[K comparable, V any] struct{ newer, older map[K]V }

func (r *recent[K, V]) get(key K) (value V, found bool) {
	if value, found = r.newer[key]; !found {
		value, found = r.older[key]
	}
	return value, found
}

func (r *recent[K, V]) put(key K, value V, full bool) {
	if full || r.newer == nil {
		r.older = r.newer
		r.newer = map[K]V{}
	}
	r.newer[key] = value
}

// committedLog holds the last entries that any member has got as committed.
type committedLog struct{ tail }

// add returns the entry that was committed first at the index of d.
func (l *committedLog) add(d digest) digest {
	if first, known := l.at(d.index); known {
		return first
	}
	if d.index > l.last() {
		l.put(d)
	}
	return d
}

// buffers notices if the data of an entry change. It keeps each buffer alive, so that Go cannot reuse its address.
type buffers struct {
	known recent[bufferID, buffer]
	bytes int // in known.newer
}

type bufferID struct {
	first *byte
	size  int
}

type buffer struct {
	content digest
	// origin says how the core came to share the buffer with its caller.
	origin string
}

// see remembers data, whose digest is now. It returns what the same memory held when it was first seen.
func (b *buffers) see(data []byte, now digest, origin string) buffer {
	seen := buffer{content: now, origin: origin}
	if len(data) == 0 {
		return seen
	}
	id := bufferID{first: &data[0], size: len(data)}
	if first, found := b.known.get(id); found {
		return first
	}
	full := len(b.known.newer) >= keptBuffers || b.bytes >= keptBufferBytes
	if full {
		b.bytes = 0
	}
	b.bytes += cap(data)
	b.known.put(id, seen, full)
	return seen
}
