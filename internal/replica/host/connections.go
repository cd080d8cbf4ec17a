package host

import (
	"fmt"
	"net"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/transport"
	"github.com/raft/raft/internal/sys/notify"
)

// This file sets up the transport of a host, and tells it which other hosts matter.

// connect prepares the host for connections in both directions.
func (h *Host) connect(l net.Listener) {
	cfg := h.cfg
	if cfg.Listener == nil && l.Addr().String() != cfg.Members[cfg.ID] {
		h.listening = fmt.Sprintf("it listens on %v", l.Addr())
	}
	connections := h.TransportConfig()
	connections.Listener, connections.Needs = l, h.needs
	connections.Roll = h.roll
	connections.IsLight = h.takesShortcuts
	connections.Events.Serve = h.serve
	connections.Events.Failed = h.fail
	h.transport = transport.New(h.ctx, connections)
}

// contact describes the connections to another host. For this host, it says where it listens, if that
// may be why others do not reach it.
func (h *Host) contact(id uint64) belonging.Contact {
	if id == h.cfg.ID {
		return belonging.Contact{Trouble: h.listening, Refusal: h.transport.Refusal()}
	}
	return h.transport.Contact(id)
}

// needs reports whether a host is a member of a running group. A group without a leader, or without members,
// may not know them all yet, so it needs any host but its former members.
func (h *Host) needs(id uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range h.groups {
		v := m.view
		_, member := v.Members.Addresses[id]
		_, former := v.Members.Removed[id]
		mayBeMember := v.Lead == raft.None || v.Lead == id || len(v.Members.Addresses) == 0
		if member || mayBeMember && !former {
			return true
		}
	}
	return false
}

// roll implements transport.Config.Roll.
func (h *Host) roll() transport.Roll {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := transport.Roll{Addresses: map[string]bool{}, Logged: map[uint64]bool{}, Idle: len(h.groups) == 0}
	for _, address := range h.cfg.Peers {
		r.Addresses[address] = true
	}
	// A Config keeps the initial members, also after their removal or move. So the log has the last word.
	configure := func(configured map[uint64]string, members *membership.Membership) {
		for id, address := range configured {
			if members.Addresses[id] == "" && members.Removed[id] == "" {
				r.Addresses[address] = true
			}
		}
	}
	if r.Idle {
		configure(h.cfg.Members, &membership.Membership{})
	}
	seen := map[*membership.Membership]bool{} // most groups share one
	for _, m := range h.groups {
		members := m.view.Members
		configure(m.configured, members)
		if seen[members] {
			continue
		}
		seen[members] = true
		configure(h.cfg.Members, members)
		for id, address := range members.Addresses {
			r.Addresses[address], r.Logged[id] = true, true
		}
		for id := range members.Removed {
			r.Logged[id] = true
		}
	}
	return r
}

// named returns the hosts whose addresses the running groups may use. A former member is among them: if it
// comes back, it is told of its removal there.
func (h *Host) named() map[uint64]bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	named := map[uint64]bool{}
	for _, m := range h.groups {
		for _, addresses := range []map[uint64]string{m.configured, m.view.Members.Addresses, m.view.Members.Removed} {
			for id := range addresses {
				named[id] = true
			}
		}
	}
	return named
}

// forgetHosts regularly releases what this host keeps for others that it does not need, until it ends.
func (h *Host) forgetHosts() {
	notify.Every(h.ctx.Done(), transport.TidyEvery, func() {
		h.transport.Tidy(h.named())
		h.Event(func(e *engine.Engine) { e.KeepHosts(h.transport.Knows) })
	})
}

// WrongSums returns replica.Metrics.ChecksumErrors.
func (h *Host) WrongSums() uint64 { return h.transport.WrongSums() }

// warnOfConfig logs what is doubtful about the Config of a host that listens on l.
func (h *Host) warnOfConfig(l net.Listener) {
	c := h.cfg
	if c.TLS != nil && c.TLS.GetCertificate != nil && c.TLS.GetClientCertificate == nil {
		h.logger.Warn("Config.TLS sets GetCertificate, but outgoing connections to other members do not use it: " +
			"set GetClientCertificate, too")
	}
	// Debian gives the name of a machine the address 127.0.1.1. Listening on all interfaces instead would
	// open a port that the user may take for private, and collide with other members on this machine.
	host, port, _ := net.SplitHostPort(c.Listen)
	if bound, ok := l.Addr().(*net.TCPAddr); ok && c.Listener == nil && bound.IP.IsLoopback() && !kernel.IsLoopback(host) {
		h.logger.Warn("this member's host name resolves to a loopback address on this server, "+
			"so other servers cannot reach it: set Listen, "+
			"or correct /etc/hosts", "name", host, "listens", bound.String(), "suggested_listen", ":"+port)
	}
}
