package main

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/raft/raft"
)

// proposals links committed entries to the requests that wait for them on this member.
type proposals struct {
	mu      sync.Mutex
	waiting map[string]*proposal // by command.ID
}

type proposal struct {
	term            uint64 // the only term that its entry can have
	maybeInSnapshot bool
	result          chan error
}

func newProposals() *proposals {
	return &proposals{waiting: map[string]*proposal{}}
}

func (ps *proposals) add(id string, term uint64) <-chan error {
	p := &proposal{term: term, result: make(chan error, 1)} // buffered, so that the applier never waits for a client
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.waiting[id] = p
	return p.result
}

func (ps *proposals) remove(id string) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	delete(ps.waiting, id)
}

// answer delivers the result of an applied command, if its request waits here.
func (ps *proposals) answer(id string, result error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p, found := ps.waiting[id]; found {
		p.result <- result
		delete(ps.waiting, id)
	}
}

// expireBefore fails the proposals of earlier terms. Terms never decrease along the log,
// so their entries cannot follow once the store has reached this term.
func (ps *proposals) expireBefore(term uint64) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for id, p := range ps.waiting {
		if p.term >= term {
			continue
		}
		if p.maybeInSnapshot {
			p.result <- errUnknown
		} else {
			p.result <- raft.ErrProposalDropped
		}
		delete(ps.waiting, id)
	}
}

// noteSnapshot marks the proposals that a snapshot of this term may include. This member never sees
// the entries behind a snapshot, so it can no longer prove that such a proposal is lost.
func (ps *proposals) noteSnapshot(term uint64) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.waiting {
		if p.term <= term {
			p.maybeInSnapshot = true
		}
	}
}

// maxInFlight limits the bytes of the proposals that one member waits for. It must exceed the largest command.
//
// Beyond Config.MaxUncommittedSize, a leader drops forwarded proposals without telling the follower, whose clients
// then wait until their deadline. Eight members together stay within that limit's default of 64 MiB.
const maxInFlight = 8 << 20

// limiter is a semaphore of maxInFlight bytes. It serves in order, so small commands cannot starve a large one.
type limiter struct {
	used     atomic.Int64
	first    chan struct{} // held by the request that is first in line
	released chan struct{} // wakes that request
}

func newLimiter() *limiter {
	return &limiter{first: make(chan struct{}, 1), released: make(chan struct{}, 1)}
}

func (l *limiter) acquire(ctx context.Context, bytes int) error {
	select {
	case l.first <- struct{}{}:
		defer func() { <-l.first }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for l.used.Load()+int64(bytes) > maxInFlight {
		select {
		case <-l.released:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	l.used.Add(int64(bytes))
	return nil
}

func (l *limiter) release(bytes int) {
	l.used.Add(-int64(bytes))
	wake(l.released)
}
