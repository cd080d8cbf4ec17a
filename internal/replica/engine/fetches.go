package engine

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftlog"
)

// A leader does not wait for the disk to send old entries: all groups of its worker would wait with it. It
// leaves such a read to the host. Entries in the log's cache are sent at once, so a follower that is
// only slightly behind waits neither for another step nor for the reads of other groups.

// EntryFetch is a read of entries that a follower needs. Call Engine.FetchBegan, Do, and then
// Engine.EntriesFetched. All may be omitted once the group has ended.
type EntryFetch struct {
	Group   *Group
	Log     *raftlog.Group
	Request raft.Fetch
}

// Do reads the entries. It may run on any goroutine, so it bypasses groupStorage, which uses the state of the group.
func (f EntryFetch) Do() raft.FetchResult { return f.Request.Do(f.Log) }

// fetches is the part of a group that knows which reads it has left to the host.
type fetches struct{ pending []pendingFetch }

type pendingFetch struct {
	raft.Fetch
	since uint64 // the tick of the request
	// runs: the read has left the host's queue, at the tick beganAt.
	runs    bool
	beganAt uint64
}

// fetchQueue follows the host's queue of reads, which all workers share.
type fetchQueue struct {
	// Config.Fetched has returned this count since the tick movedAt.
	count, movedAt uint64
}

func (e *Engine) tickFetches() {
	if e.cfg.Fetched == nil {
		return
	}
	if count := e.cfg.Fetched(); count != e.fetchQueue.count {
		e.fetchQueue = fetchQueue{count: count, movedAt: e.now}
	}
}

// begin answers the requests of package raft that need no disk, and adds the others to Output.Fetches.
func (s *fetches) begin(n *node) error {
	for requests := n.rn.TakeFetches(); len(requests) > 0; requests = n.rn.TakeFetches() {
		for _, f := range requests {
			result, known := n.fetchFromMemory(f)
			if !known {
				s.pending = append(s.pending, pendingFetch{Fetch: f, since: n.engine.now})
				n.engine.out.Fetches = append(n.engine.out.Fetches, EntryFetch{Group: n.group, Log: n.log, Request: f})
			} else if err := n.rn.Fetched(result); err != nil {
				return err
			}
		}
	}
	return nil
}

// fetchFromMemory returns the result of a fetch whose entries are cached, or compacted.
func (n *node) fetchFromMemory(f raft.Fetch) (_ raft.FetchResult, known bool) {
	if entries, cached := n.log.CachedEntries(hooks.Key{}, f.Lo, f.Hi, f.MaxBytes); cached {
		return raft.FetchResult{Fetch: f, Entries: entries}, true
	}
	if first, err := n.log.FirstIndex(); err != nil || f.Lo < first {
		return f.Do(n.log), true // it fails without a read
	}
	return raft.FetchResult{}, false
}

func (s *fetches) end(f raft.Fetch) {
	s.pending = unlessEmpty(slices.DeleteFunc(s.pending, func(p pendingFetch) bool { return p.Fetch == f }))
}

// waitOf returns for how many ticks a follower has waited for a read of the leader of this term.
func (s *fetches) waitOf(follower raft.PeerStatus, term, now uint64) (ticks uint64, waits bool) {
	for _, p := range s.pending {
		if p.For == follower.ID && p.Epoch == follower.Epoch && p.Term == term {
			return now - p.since, true
		}
	}
	return 0, false
}

// readingFor returns health.Work.ReadingFor.
func (s *fetches) readingFor(queueMovedAt, now uint64) (longest uint64) {
	for _, p := range s.pending {
		since := max(p.since, queueMovedAt)
		if p.runs {
			since = p.beganAt
		}
		longest = max(longest, now-since)
	}
	return longest
}

// FetchBegan notes that a read has left the host's queue. From now on, the reads of other groups do not excuse it.
func (e *Engine) FetchBegan(f EntryFetch) {
	pending := f.Group.fetches.pending
	for i := range pending {
		if pending[i].Fetch == f.Request {
			pending[i].runs = true
			pending[i].beganAt = e.now
		}
	}
}

// EntriesFetched handles the result of an EntryFetch. Package raft drops a result that has come too late.
// Otherwise a failed read ends the group, like any other error of its log.
func (e *Engine) EntriesFetched(g *Group, result raft.FetchResult) {
	g.fetches.end(result.Fetch)
	if !g.may(runRaft) {
		return // a halted group must not end before its loss is stored
	}
	if err := g.rn.Fetched(result); err != nil {
		e.Remove(g, err)
		return
	}
	e.touch(g)
}
