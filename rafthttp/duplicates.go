package rafthttp

import (
	"slices"
	"sync"
)

// duplicates notices if two processes use the id of a peer. One of them lacks the other's log and votes, so the
// Transport must not take it for a member that has moved.
//
// Alternating handshakes prove nothing, because those of a stopped process can arrive late. But a sender writes a
// frame only after it has read the response, and control connections do not overlap. So if frames arrive from
// process A, then from B, and then from A again, the two have run at the same time.
type duplicates struct {
	mu     sync.Mutex
	recent []sighting      // the latest is last, and no instance is there twice
	urls   map[string]bool // advertised by such processes
}

type sighting struct {
	instance uint64
	url      string
}

const maxSightings = 8

// saw records a process that has sent a frame. It returns the URLs that are new in doubt, except for the configured one.
func (d *duplicates) saw(s sighting, configured string) (doubted []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := slices.Index(d.recent, s); i >= 0 {
		for _, other := range d.recent[i:] {
			if i < len(d.recent)-1 && other.url != "" && other.url != configured && !d.urls[other.url] {
				d.urls[other.url] = true
				doubted = append(doubted, other.url)
			}
		}
		d.recent = slices.Delete(d.recent, i, i+1)
	}
	d.recent = append(d.recent[max(0, len(d.recent)+1-maxSightings):], s)
	return doubted
}

func (d *duplicates) doubts(url string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.urls[url]
}

// noticeDuplicates is called at the first frame of a connection.
func (t *Transport) noticeDuplicates(in *inbound) {
	if in.kind != kindControl {
		return
	}
	p, s := in.peer, sighting{instance: in.instance}
	if advertised, err := parseURL(in.url, t.cfg.TLS != nil); err == nil {
		s.url = advertised.String()
	}
	configured := p.base().String()
	doubted := p.duplicates.saw(s, configured)
	if len(doubted) == 0 {
		return
	}
	t.cfg.Logger.Warn("two processes use the id of a peer, so the URLs that they advertise are not tried; "+
		"stop the wrong process, and if the peer has moved, call UpdatePeer or restart this member",
		"peer", p.id, "url", configured, "advertised", doubted)
	for _, w := range p.writers {
		w.reconnect() // it may be connected to one of those URLs
	}
}
