package transport

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/notify"
)

// A Transport keeps for another host only what it needs. An address costs a little memory. Goroutines and
// connections exist only while frames are sent.

const (
	// TidyEvery is the time between two calls of Transport.Tidy.
	TidyEvery = 15 * time.Second
	// A host is unused if nothing was sent to it during unusedRounds of these. Of the hosts that share
	// a group, that happens only between non-voters. The others send each other a FrameAlive more often.
	unusedRounds = 4
)

// otherHost is a host whose address is known. Transport.mu guards its fields, except for sends.
type otherHost struct {
	contact *contact
	stop    context.CancelFunc // ends the peers; nil if there are none
	// sends is peer.sends. seen is its value at the last Tidy, and quiet counts the rounds without a change.
	sends atomic.Uint64
	seen  uint64
	quiet int
	// located: an address was given since the last Tidy, which the caller of Tidy may not know yet.
	located bool
}

// Send sends frames to another host. It drops them if the host's address is not known. It may keep the slice, so
// the caller must put its next frames into the result.
func (t *Transport) Send(to wire.Route, frames []byte) (empty []byte) {
	p := (*t.peers.Load())[to]
	if p == nil {
		p = t.startPeers(to)
	}
	if p == nil {
		return frames[:0]
	}
	return p.hand(frames)
}

// startPeers starts the goroutines that connect to a host. It returns the peer of the route, or nil.
func (t *Transport) startPeers(to wire.Route) *peer {
	t.mu.Lock()
	defer t.mu.Unlock()
	h, peers := t.hosts[to.Host], *t.peers.Load()
	if h == nil || h.stop != nil || t.closed { // Run may already have returned
		return peers[to]
	}
	ctx, stop := context.WithCancel(t.ctx)
	h.stop = stop
	h.quiet = 0
	peers = maps.Clone(peers) // others may be reading the old map
	for l := range wire.Lanes {
		p := newPeer(wire.Route{Host: to.Host, Lane: l}, t.dialer, t.cfg.Logger, &t.cfg.Events)
		p.sends = &h.sends
		p.contact = h.contact
		p.isLight = t.cfg.IsLight
		peers[p.route] = p
	}
	control := peers[wire.Route{Host: to.Host, Lane: wire.LaneControl}]
	control.bulk = peers[wire.Route{Host: to.Host, Lane: wire.LaneBulk}]
	t.crew.start(jobConnection, func() { control.run(ctx) })
	t.crew.start(jobConnection, func() { control.bulk.run(ctx) })
	t.peers.Store(&peers)
	return peers[to]
}

// Tidy ends the connections to unused hosts. It also forgets such a host, unless it is among the named
// ones, or is connected to this one.
func (t *Transport) Tidy(named map[uint64]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	peers := maps.Clone(*t.peers.Load())
	for id, h := range t.hosts {
		h.quiet++
		if sends := h.sends.Load(); sends != h.seen {
			h.seen, h.quiet = sends, 0
		}
		unused := h.quiet >= unusedRounds
		if unused && h.stop != nil {
			h.stop()
			h.stop = nil
			h.contact.unused()
			for l := range wire.Lanes {
				delete(peers, wire.Route{Host: id, Lane: l})
			}
		}
		if unused && !named[id] && !h.located && !h.contact.isCalled() {
			delete(t.hosts, id)
		}
		h.located = false
	}
	t.peers.Store(&peers)
}

// Knows reports whether an address of a host is known.
func (t *Transport) Knows(id uint64) bool { return t.contact(id) != nil }

func (t *Transport) named(id uint64) (all []string) {
	if c := t.contact(id); c != nil {
		c.change(func(a *Addresses) { all = a.Named() })
	}
	return all
}

// Reach stores addresses from a Config or a log: see Addresses.Name.
func (t *Transport) Reach(named map[uint64]string, current bool) {
	for id, address := range named {
		t.Locate(id, func(a *Addresses) bool { return a.Name(address, current) })
	}
}

// Locate implements AddressBook.
func (t *Transport) Locate(id uint64, change func(*Addresses) bool) {
	if id == t.cfg.Greeter.Self.ID {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.hosts[id]
	if h == nil {
		h = &otherHost{contact: &contact{id: id, gone: t.cfg.Events.Gone, needed: t.cfg.Needs, unlessAt: t.unlessAt, logger: t.cfg.Logger}}
		t.hosts[id] = h
	}
	h.located = true
	changed := false
	h.contact.change(func(a *Addresses) { changed = change(a) })
	if !changed || h.stop == nil || t.cfg.Greeter.DirOf(id) != "" {
		return
	}
	// Without a directory id, only the address shows that a connection leads to the right host.
	peers := *t.peers.Load()
	for l := range wire.Lanes {
		p := peers[wire.Route{Host: id, Lane: l}]
		notify.Send(p.moved)
		notify.Send(p.heard)
	}
}

// contact returns the contact with a host, or nil if no address of it is known.
func (t *Transport) contact(id uint64) *contact {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.hosts[id]; h != nil {
		return h.contact
	}
	return nil
}
