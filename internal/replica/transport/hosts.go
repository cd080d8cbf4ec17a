package transport

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/wire"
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

// usage tells whether another host is in use. Contacts.mu guards its fields, except for sends.
type usage struct {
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
	peers := *t.peers.Load()
	if !t.Knows(to.Host) || t.stops[to.Host] != nil || t.closed { // Run may already have returned
		return peers[to]
	}
	ctx, stop := context.WithCancel(t.ctx)
	t.stops[to.Host] = stop
	peers = maps.Clone(peers) // others may be reading the old map
	for l := range wire.Lanes {
		p := newPeer(wire.Route{Host: to.Host, Lane: l}, t.dialer, t.cfg.Logger, &t.cfg.Events)
		p.out = t.Outgoing(p.route) // only Tidy forgets a host, and it needs the mutex
		p.sends = &p.out.contact.use.sends
		p.isLight = t.cfg.IsLight
		peers[p.route] = p
	}
	control := peers[wire.Route{Host: to.Host, Lane: wire.LaneControl}]
	control.bulk = peers[wire.Route{Host: to.Host, Lane: wire.LaneBulk}]
	t.crew.start(jobConnection, func() { control.run(ctx) })
	t.crew.start(jobConnection, func() { control.bulk.run(ctx) })
	t.crew.start(jobConnection, func() { peers[wire.Route{Host: to.Host, Lane: wire.LaneProbe}].runProbes(ctx, control.bulk) })
	t.peers.Store(&peers)
	return peers[to]
}

// Tidy ends the connections to unused hosts. It also forgets such a host, unless it is among the named
// ones, or is connected to this one.
func (t *Transport) Tidy(named map[uint64]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	peers := maps.Clone(*t.peers.Load())
	for _, c := range t.endRound(named) {
		if stop := t.stops[c.id]; stop != nil {
			stop()
			delete(t.stops, c.id)
			c.unused()
			for l := range wire.Lanes {
				delete(peers, wire.Route{Host: c.id, Lane: l})
			}
		}
	}
	t.peers.Store(&peers)
}

// endRound returns the unused hosts, and forgets those that Tidy says.
func (cs *Contacts) endRound(named map[uint64]bool) (unused []*contact) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for id, c := range cs.hosts {
		u := &c.use
		u.quiet++
		if sends := u.sends.Load(); sends != u.seen {
			u.seen, u.quiet = sends, 0
		}
		if u.quiet >= unusedRounds {
			unused = append(unused, c)
			if !named[id] && !u.located && !c.isCalled() {
				delete(cs.hosts, id)
			}
		}
		u.located = false
	}
	return unused
}
