package raft

import (
	"slices"
	"sync"

	"github.com/raft/raft/raftpb"
)

// All members of a process allocate small messages and hard states from shared blocks. A process
// may have thousands of members. Separate blocks for each would take more memory, and would rarely
// be in the processor's cache.
var (
	sharedMessages   shared[raftpb.Message]
	sharedHardStates shared[raftpb.HardState]
)

type shared[T any] struct{ slabs sync.Pool }

// next returns an unused element.
func (s *shared[T]) next() *T {
	block, _ := s.slabs.Get().(*slab[T])
	if block == nil {
		block = &slab[T]{block: make([]T, maxSlab)}
	}
	x := block.next(0)
	s.slabs.Put(block)
	return x
}

// maxSlab is the largest number of elements in a block. 53 messages almost fill 9472 bytes, a size
// class of Go's allocator. With blocks of half that size, the allocator would need more than twice
// as many memory spans.
const maxSlab = 53

// nextSlab returns the size of the next block, given the size of the last one. Blocks begin with 4
// elements, and double up to maxSlab.
func nextSlab(size int) int { return min(max(2*size, 4), maxSlab) }

// slab allocates elements in blocks, and hands out a pointer to each. Elements are never reused.
type slab[T any] struct {
	block []T
	used  int32
	// begunAt is the tick at which the block was allocated. It may wrap around.
	begunAt uint32
}

// next returns an unused element. If the last block took more than a tick to fill, the load is low.
// In that case next starts again with a small block, because large blocks would waste memory in a
// process with thousands of members.
func (s *slab[T]) next(now uint64) *T {
	if int(s.used) == len(s.block) {
		size := nextSlab(len(s.block))
		if uint32(now)-s.begunAt > 1 {
			size = nextSlab(0)
		}
		// Grow rounds the capacity up to a size class of the allocator. Use all of it.
		grown := slices.Grow([]T(nil), size)
		s.block = grown[:cap(grown)]
		s.used = 0
		s.begunAt = uint32(now)
	}
	s.used++
	return &s.block[s.used-1]
}

// batch collects values until they are handed out as a slice. Later values go into the rest of the
// same array. Elements that were handed out are never written again.
type batch[T any] struct {
	pending []T
	size    int
}

func (b *batch[T]) add(x T) {
	if len(b.pending) == cap(b.pending) {
		b.size = nextSlab(b.size)
		grown := make([]T, len(b.pending), max(b.size, 2*len(b.pending)))
		copy(grown, b.pending)
		b.pending = grown
	}
	b.pending = append(b.pending, x)
}

func (b *batch[T]) peek() []T {
	n := len(b.pending)
	return b.pending[:n:n]
}

// take removes the first n pending values, because they were handed out.
func (b *batch[T]) take(n int) {
	if n > 0 {
		b.pending = b.pending[n:]
	}
}

// withoutFirst removes the first n elements of a queue. Usually the queue becomes empty, and
// nothing is copied.
func withoutFirst[T any](queue []T, n int) []T {
	if n == len(queue) {
		return queue[:0]
	}
	return queue[:copy(queue, queue[n:])]
}

// resetGrowth makes the next array that add allocates small again. It is called at every tick, so
// arrays grow only if many values are added between two ticks.
func (b *batch[T]) resetGrowth() { b.size = min(b.size, 4) }

// freeSpareMemory frees the array if no value is pending.
func (b *batch[T]) freeSpareMemory() {
	if len(b.pending) == 0 {
		*b = batch[T]{}
	}
}
