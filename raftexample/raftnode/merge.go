package raftnode

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftpb"
)

// maxMergedBytes limits the size of a combined write. A larger write would delay the waiting
// requests more than an additional sync does.
const maxMergedBytes = 8 << 20

// write is the part of a Ready that must be saved.
type write struct {
	raft.Ready
	// applyingIndex is the last index that was passed to the state machine before this Ready. A
	// Ready with a snapshot is saved only after that index is applied.
	applyingIndex uint64
	// The channels in saved are closed after the write is durable.
	saved []chan<- struct{}
}

// mergeWrites combines waiting writes, up to maxMergedBytes, so that they need fewer syncs. A write
// with a snapshot is never combined with others, because it must first wait until the state machine
// has applied all earlier entries.
func mergeWrites(writes []write) []write {
	var merged []write
	size := 0
	for _, w := range writes {
		size += entryBytes(w.Entries)
		last := len(merged) - 1
		if last < 0 || w.Snapshot != nil || merged[last].Snapshot != nil || size > maxMergedBytes {
			size = entryBytes(w.Entries)
			// Other goroutines may read the array behind w.Entries. Clip makes a later append
			// allocate a new array, instead of writing to the shared one.
			w.Entries = slices.Clip(w.Entries)
			merged = append(merged, w)
			continue
		}
		merged[last] = mergeTwo(merged[last], w)
	}
	return merged
}

// mergeTwo returns a write with the same effect as the write a and then the write b. It may append
// to the array of a.Entries.
func mergeTwo(a, b write) write {
	m := b
	m.HardState = cmp.Or(m.HardState, a.HardState)
	m.Entries = replaceFrom(a.Entries, b.Entries)
	m.MustSync = a.MustSync || b.MustSync
	m.saved = append(a.saved, b.saved...)
	return m
}

// replaceFrom appends the entries in b to those in a. If their indexes overlap, it first cuts off
// the old entries from b[0].Index on.
func replaceFrom(a, b []*raftpb.Entry) []*raftpb.Entry {
	if len(b) == 0 {
		return a
	}
	keep, _ := slices.BinarySearchFunc(a, b[0].Index, func(e *raftpb.Entry, index uint64) int {
		return cmp.Compare(e.Index, index)
	})
	if keep < len(a) {
		// Other goroutines may still read the replaced entries. Because of Clip, append does not
		// overwrite them.
		a = slices.Clip(a[:keep])
	}
	return append(a, b...)
}

func entryBytes(entries []*raftpb.Entry) int {
	n := 0
	for _, e := range entries {
		n += len(e.Data)
	}
	return n
}

// queue passes items to another goroutine, which takes all waiting items at once. Adding never
// blocks, and the queue has no limit of its own. Its length is bounded by the limits in raft.Config
// for uncommitted, unacknowledged and unapplied entries.
type queue[T any] struct {
	mu    sync.Mutex
	items []T
	// This channel holds a signal if there are new items.
	ready chan struct{}
}

func newQueue[T any]() *queue[T] {
	return &queue[T]{ready: make(chan struct{}, 1)}
}

func (q *queue[T]) add(item T) {
	q.mu.Lock()
	q.items = append(q.items, item)
	q.mu.Unlock()
	notify.Send(q.ready)
}

// take waits for items, and returns all of them in order. If ctx ends first, it returns none.
func (q *queue[T]) take(ctx context.Context) []T {
	for {
		q.mu.Lock()
		items := q.items
		q.items = nil
		q.mu.Unlock()
		if len(items) > 0 {
			return items
		}
		select {
		case <-q.ready:
		case <-ctx.Done():
			return nil
		}
	}
}
