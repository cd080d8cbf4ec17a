package raftlog

import (
	"slices"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftpb"
)

// cache limits the entries that all groups together keep in memory. It drops the oldest ones first.
type cache struct {
	size  int64
	queue []cached // in the order of writing; the entries of queue[:next] were dropped from memory
	next  int
	// When the queue reaches the length sweepAt, sweep takes removed groups out of it.
	sweepAt int
}

// minSweep is the queue length below which sweep is not called.
const minSweep = 1024

// cached describes the entries of one record in the cache. last is the index of the last entry.
type cached struct {
	group *Group
	last  uint64
	size  int
}

// entryOverhead is roughly the memory that an entry takes besides its data.
const entryOverhead = 128

func (c *cache) add(g *Group, last uint64, size int) {
	c.queue = append(c.queue, cached{group: g, last: last, size: size})
	c.size += int64(size)
}

// trim drops the oldest entries from memory until the cache's size is within the limit.
func (c *cache) trim(limit int64) {
	for c.size > limit {
		old := &c.queue[c.next]
		old.group.mu.Lock()
		old.group.dropRecent(old.last)
		old.group.mu.Unlock()
		c.size -= int64(old.size)
		*old = cached{}
		c.next++
	}
	if c.next > len(c.queue)/2 {
		n := copy(c.queue, c.queue[c.next:])
		clear(c.queue[n:])
		c.queue, c.next = c.queue[:n], 0
	}
	if len(c.queue) >= max(c.sweepAt, minSweep) {
		c.sweep()
		c.sweepAt = 2 * len(c.queue)
	}
}

// sweep takes removed groups out of the queue, so that the garbage collector can free them.
func (c *cache) sweep() {
	c.queue = slices.DeleteFunc(c.queue[c.next:], func(e cached) bool {
		if e.group.removalWritten {
			c.size -= int64(e.size)
		}
		return e.group.removalWritten
	})
	c.next = 0
}

// CachedEntries is only for package replica, and not part of the API. It is like Entries, but gives up
// unless all of [lo, hi) is in memory.
func (g *Group) CachedEntries(_ hooks.Key, lo, hi, maxBytes uint64) (_ []*raftpb.Entry, cached bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	first := g.index.last + 1 - uint64(len(g.recent))
	if lo < first || lo >= hi || hi > g.index.last+1 {
		return nil, false
	}
	rd := reading{next: lo, end: hi, room: maxBytes}
	rd.add(g.recent[lo-first : hi-first])
	return rd.entries, true
}
