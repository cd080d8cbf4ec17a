package confchange

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// Backlog holds the committed configuration changes that wait for a call of ApplyConfChange. A
// caller may skip or edit changes, so Take finds the entry for which a call stands. No call
// searches the backlog. The zero value is empty.
type Backlog struct {
	// queue is in the order of the log. Its first change is not taken.
	queue []waiting
	// dropped counts the changes that have left the queue. So queue[i] has the number dropped+i.
	dropped int
	// numbers has those of the changes that are not taken, in ascending order, by their key.
	numbers map[key][]int
}

type waiting struct {
	entry *raftpb.Entry // nil once taken
	key   key
}

// key is equal for equal changes. It is zero for an entry that cannot be decoded.
type key struct {
	encoding string
	valid    bool
}

func keyOf(cc raftpb.ConfChangeI) key {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(cc.AsV2())
	return key{encoding: string(data), valid: err == nil}
}

// Empty reports whether no change waits.
func (b *Backlog) Empty() bool { return len(b.queue) == 0 }

// Add appends an entry with a configuration change.
func (b *Backlog) Add(e *raftpb.Entry) {
	w := waiting{entry: e}
	if cc, err := raftpb.DecodeConfChange(e); err == nil {
		w.key = keyOf(cc)
	}
	if b.numbers == nil {
		b.numbers = map[key][]int{}
	}
	b.numbers[w.key] = append(b.numbers[w.key], b.dropped+len(b.queue))
	b.queue = append(b.queue, w)
}

// Take removes and returns the first entry that holds cc. If none does, the caller has edited a
// change, and cc stands for the first entry. Take returns nil if the backlog is empty.
func (b *Backlog) Take(cc raftpb.ConfChangeI) *raftpb.Entry {
	if b.Empty() {
		return nil
	}
	if numbers := b.numbers[keyOf(cc)]; len(numbers) > 0 {
		return b.take(numbers[0] - b.dropped)
	}
	return b.take(0)
}

// TakeUpTo removes and returns the first entry if it has this index or a lower one. Otherwise it
// returns nil.
func (b *Backlog) TakeUpTo(index uint64) *raftpb.Entry {
	if b.Empty() || b.queue[0].entry.GetIndex() > index {
		return nil
	}
	return b.take(0)
}

// take removes queue[i], which must be the first waiting change with its key.
func (b *Backlog) take(i int) *raftpb.Entry {
	w := b.queue[i]
	b.queue[i] = waiting{}
	b.numbers[w.key] = b.numbers[w.key][1:]
	if len(b.numbers[w.key]) == 0 {
		delete(b.numbers, w.key)
	}
	for len(b.queue) > 0 && b.queue[0].entry == nil {
		b.queue = b.queue[1:]
		b.dropped++
	}
	if b.Empty() {
		*b = Backlog{}
	}
	return w.entry
}

// Clone returns an independent copy.
func (b *Backlog) Clone() Backlog {
	if b.Empty() {
		return Backlog{}
	}
	numbers := make(map[key][]int, len(b.numbers))
	for k, list := range b.numbers {
		numbers[k] = slices.Clone(list)
	}
	return Backlog{queue: slices.Clone(b.queue), dropped: b.dropped, numbers: numbers}
}
