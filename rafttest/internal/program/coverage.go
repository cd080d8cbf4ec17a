package program

import (
	"math"
	"sync"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/watch"
)

// logStates remembers enough about the members' logs to tell what their events have tested.
type logStates struct {
	mu sync.Mutex
	// base is the applied index of the first start. It is not 0 if a program bootstraps from a snapshot.
	base uint64
	// written has the servers that have stored entries or a snapshot, and compacted those whose log begins after base.
	written, compacted map[*server]bool
}

// countEvent adds an event of a member to the Coverage.
func (r *run) countEvent(s *server, e watch.Event) {
	logs := &r.logs
	logs.mu.Lock()
	defer logs.mu.Unlock()
	if logs.written == nil {
		logs.base = e.Number // the first event is a start
		logs.written = map[*server]bool{}
		logs.compacted = map[*server]bool{}
	}
	switch e.Kind {
	case watch.Starts:
		if logs.compacted[s] && e.Number > logs.base {
			r.journal.count(func(c *Coverage) { c.CompactedStarts++ })
		}
	case watch.GetsSnapshot:
		r.journal.count(func(c *Coverage) { c.Snapshots++ })
		if logs.written[s] {
			r.journal.count(func(c *Coverage) { c.CatchUpSnapshots++ })
		}
	case watch.AcksOverwrite:
		r.journal.count(func(c *Coverage) { c.Overwrites++ })
	case watch.AcksEntries, watch.AcksSnapshot:
		logs.written[s] = true
		if !logs.compacted[s] && s.status().First > logs.base+1 {
			logs.compacted[s] = true
			r.journal.count(func(c *Coverage) { c.Compacted = 1 })
		}
	}
}

// countCalls adds the calls that have succeeded.
func (c *Coverage) countCalls(h *history) {
	for _, op := range h.ops {
		if op.Return == math.MaxInt64 {
			continue
		}
		all, onFollowers := &c.Writes, &c.FollowerWrites
		if op.Input.(coresim.Operation).Read {
			all, onFollowers = &c.Reads, &c.FollowerReads
		}
		*all++
		when := op.Metadata.(*circumstances)
		if when.call.Watched() && !when.call.Leads && !when.answer.Leads && when.call.Term == when.answer.Term {
			*onFollowers++
		}
	}
}
