package main

import (
	"sync"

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

// pending returns the channel for the result of a proposal, or nil if it needs no more result.
func (ps *proposals) pending(id string) <-chan error {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p, found := ps.waiting[id]; found {
		return p.result
	}
	return nil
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
