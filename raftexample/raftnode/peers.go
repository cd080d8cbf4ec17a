package raftnode

import (
	"log/slog"
	"sync"
	"time"

	"github.com/raft/raft/raftexample/kvstore"
)

// peers updates the transport when the applied membership changes.
type peers struct {
	self      uint64
	transport Transport
	grace     time.Duration
	log       *slog.Logger

	mu sync.Mutex
	// urls has the URLs of the other members in the applied configuration.
	urls map[uint64]string
	// Removed members that are still in their grace period, and so still get messages. Each has a
	// timer that fires at the end of the period.
	leaving map[uint64]*time.Timer
	// removed has the removed members whose grace period is over. It only covers removals since the
	// start of this member.
	removed map[uint64]bool
	stopped bool
}

func newPeers(self uint64, transport Transport, grace time.Duration, log *slog.Logger) *peers {
	return &peers{
		self:      self,
		transport: transport,
		grace:     grace,
		log:       log,
		urls:      map[uint64]string{},
		leaving:   map[uint64]*time.Timer{},
		removed:   map[uint64]bool{},
	}
}

// contact adds a member to the transport, even if that member is not in the applied configuration.
func (p *peers) contact(id uint64, url string) error {
	if id == p.self {
		return nil
	}
	return p.transport.AddPeer(id, url)
}

// update sets the members of the applied configuration. Members that are not in it any more are
// removed from the transport after the grace period.
func (p *peers) update(members []kvstore.Member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := make(map[uint64]string, len(members))
	for _, m := range members {
		if m.ID == p.self {
			continue
		}
		now[m.ID] = m.URL
		p.add(m)
	}
	for id := range p.urls {
		if _, ok := now[id]; !ok {
			p.retire(id)
		}
	}
	p.urls = now
}

// add adds m to the transport. The caller holds mu.
func (p *peers) add(m kvstore.Member) {
	delete(p.removed, m.ID)
	if timer, ok := p.leaving[m.ID]; ok {
		timer.Stop()
		delete(p.leaving, m.ID)
	} else if p.urls[m.ID] == m.URL {
		return
	}
	// The new URL is already committed, so it cannot be refused here. If the transport does not
	// accept it, the member stays unreachable until its URL is changed again.
	if err := p.transport.AddPeer(m.ID, m.URL); err != nil {
		p.log.Error("cannot add a member to the transport, so it is unreachable", "member", m.ID, "url", m.URL, "err", err)
	}
}

// retire removes a member from the transport after the grace period. The delay lets the member
// learn of its removal. The caller holds mu.
func (p *peers) retire(id uint64) {
	if p.stopped {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(p.grace, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.leaving[id] != timer || p.stopped {
			return // the member was added again
		}
		delete(p.leaving, id)
		p.removed[id] = true
		p.transport.RemovePeer(id)
	})
	p.leaving[id] = timer
}

// forget removes a member from the transport, unless that member is in the applied configuration.
func (p *peers) forget(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, member := p.urls[id]
	_, leaving := p.leaving[id]
	if !member && !leaving && !p.stopped {
		p.transport.RemovePeer(id)
	}
}

// wasRemoved reports whether the member was removed and its grace period is over.
func (p *peers) wasRemoved(id uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.removed[id]
}

func (p *peers) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
	for _, timer := range p.leaving {
		timer.Stop()
	}
}
