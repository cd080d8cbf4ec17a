package rafthttp

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftpb"
)

// peer is another member, with the streams to it.
type peer struct {
	t  *Transport
	id uint64
	// instance is the hello.instance that this member sends to the peer.
	instance uint64
	// ctx ends when the Transport stops, or WriteTimeout after the peer was removed.
	ctx    context.Context
	cancel context.CancelFunc

	mu  sync.Mutex
	url *url.URL

	// answeredAt is the URL at which the peer last accepted a connection, or nil.
	answeredAt atomic.Pointer[url.URL]
	// provenAt is like answeredAt, but only for URLs of AddPeer and UpdatePeer.
	provenAt atomic.Pointer[url.URL]
	detour   atomic.Pointer[detour]
	// maxFrame is the largest frame that both sides accept, as far as this side knows.
	maxFrame atomic.Int64
	// removedUs is set when the peer says that this member was removed from the cluster. While it
	// is set, OnRemoved is not called again for this peer.
	removedUs atomic.Bool

	writers    [kindSnapshot]*streamWriter // the index is the streamKind
	received   [kindSnapshot]received      // the index is the streamKind
	snapshots  transfers
	arrivals   arrivals
	duplicates duplicates
}

// received counts the messages of one stream from a peer.
type received struct {
	messages, bytes atomic.Uint64
}

func newPeer(t *Transport, id uint64, u *url.URL) *peer {
	p := &peer{t: t, id: id, url: u, instance: rand.Uint64(), arrivals: arrivals{cfg: &t.cfg}}
	p.ctx, p.cancel = context.WithCancel(t.ctx)
	p.maxFrame.Store(int64(t.cfg.MaxFrameSize))
	p.duplicates.urls = map[string]bool{}
	p.snapshots.retryNow, p.snapshots.backoff = newWakeup(), newBackoff(&t.cfg)
	for kind := range kindSnapshot {
		p.writers[kind] = newStreamWriter(p, kind)
	}
	return p
}

// acceptedUs records that the peer has accepted the connection c, and stores c's frame limit.
func (p *peer) acceptedUs(c *conn) {
	p.maxFrame.Store(int64(c.maxFrame))
	p.removedUs.Store(false)
}

// refusedUs calls OnRemoved if err says that this member was removed from the cluster. After one
// such call, it makes no other until the peer has accepted a connection again.
func (p *peer) refusedUs(err error) {
	refused, ok := errors.AsType[*RefusedError](err)
	if ok && refused.Reason == ReasonRemoved && !p.removedUs.Swap(true) {
		p.t.reports.removed(p.id)
	}
}

func (p *peer) base() *url.URL {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.url
}

// setURL changes the URL of the peer. If the new URL differs, the streams connect again.
func (p *peer) setURL(u *url.URL) {
	p.mu.Lock()
	changed := p.url.String() != u.String()
	p.url = u
	p.mu.Unlock()
	if changed {
		for _, w := range p.writers {
			w.reconnect()
		}
	}
}

// endPauses ends all pauses before the next attempt to connect to the peer. It is called when the
// peer's own connection shows that it is back.
func (p *peer) endPauses() {
	notify.Send(p.snapshots.retryNow)
	for _, w := range p.writers {
		notify.Send(w.retryNow)
	}
}

// retire ends the streams to a removed peer. The writers may still send the queued messages, but
// only for WriteTimeout. A snapshot transfer ends at once.
func (p *peer) retire() {
	for _, w := range p.writers {
		w.retire()
	}
	p.snapshots.cancel()
	time.AfterFunc(p.t.cfg.WriteTimeout, p.cancel)
}

// kindOf returns the stream for a message. All appends use the bulk stream, so that they stay in
// order: to the follower, an append that overtakes another looks like a gap. Proposals use the bulk
// stream because they may be large. The messages of the control stream are small and urgent.
func kindOf(m *raftpb.Message) streamKind {
	switch m.Type {
	case raftpb.MsgApp, raftpb.MsgProp:
		return kindBulk
	case raftpb.MsgSnap:
		return kindSnapshot
	default:
		return kindControl
	}
}

// send queues a message that is not a snapshot. If there is no room, it reports the loss.
func (p *peer) send(m *raftpb.Message) {
	w := p.writers[kindOf(m)]
	switch w.push(m) {
	case pushFull:
		w.count(func(s *StreamStats) { s.DroppedFull++ })
		p.t.warnIfProposal(m, dropFull)
		p.t.reports.unreachable(p.id)
	case pushDown:
		// Report nothing: the writer has already reported that the connection failed.
		w.count(func(s *StreamStats) { s.DroppedDown++ })
		p.t.warnIfProposal(m, dropDown)
	}
}

func (p *peer) stats() PeerStats {
	out := PeerStats{
		ID:        p.id,
		URL:       p.base().String(),
		Control:   p.streamStats(kindControl),
		Bulk:      p.streamStats(kindBulk),
		Snapshots: p.snapshots.stats(),
	}
	if d := p.detour.Load(); d != nil && d.failed == out.URL && out.Control.Active {
		out.URL = d.used
	}
	out.Snapshots.Receiving = p.t.hasInbound(inboundKey{from: p.id, kind: kindSnapshot})
	return out
}

func (p *peer) streamStats(kind streamKind) StreamStats {
	w, r := p.writers[kind], &p.received[kind]
	w.mu.Lock()
	out := w.counts
	w.mu.Unlock()
	out.QueueLength, out.QueueBytes = w.size()
	out.ReceiveActive = p.t.hasInbound(inboundKey{from: p.id, kind: kind})
	out.Received, out.ReceivedBytes = r.messages.Load(), r.bytes.Load()
	return out
}
