package replica

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"sync/atomic"
	"time"
)

// This file ties the connections of a host to its engines.

// connect prepares the host for connections in both directions.
func (h *host) connect(l net.Listener) {
	cfg := &h.cfg
	h.greeter = &greeter{
		self:     remote{id: cfg.ID, dirID: h.identity.get().DirID, features: allFeatures, priority: cfg.Priority, address: cfg.Members[cfg.ID]},
		settings: settings{Tick: cfg.Tick, Quiesce: cfg.Quiesce}, dirOf: h.identity.dirOf,
	}
	h.dialer = &dialer{greeter: h.greeter, tls: cfg.TLS, verify: cfg.VerifyMember, own: cfg.Dial}
	if cfg.TLS != nil {
		l = tls.NewListener(l, serverTLS(cfg.TLS, func(problem string) {
			h.warn("refusing a connection, because the result of GetConfigForClient is not safe", "why", problem)
		}))
	}
	h.peers.Store(&map[route]*peer{})
	h.listener = &listener{
		Listener: l, greeter: h.greeter, verify: cfg.VerifyMember, logger: h.logger,
		deliver: h.deliver, heard: h.heard, refused: h.refused, serve: h.serve, incoming: map[source]*incoming{},
	}
}

// send sends frames to another host. It drops them if the host's address is not known.
func (h *host) send(to route, frames []byte) {
	if p := (*h.peers.Load())[to]; p != nil {
		p.send(frames)
	}
}

// heard is called when another host has connected, which shows that it is up. If connections to
// that host have failed, this host retries at once. If this host has no address for it yet, it uses
// the address in the greeting.
func (h *host) heard(g *greeting) {
	if own := h.greeter.settings; g.Settings != nil && *g.Settings != own {
		h.warn("Tick and Quiesce must be the same on all members, or leaders are deposed without need",
			"peer", g.From, "address", g.Address, "tick", own.Tick, "peer_tick", g.Settings.Tick, "quiesce", own.Quiesce, "peer_quiesce", g.Settings.Quiesce)
	}
	if h.cfg.checkAddress(g.Address) == "" {
		h.locate(g.From, func(a *addresses) bool { return a.claim(g.Address) })
	}
	for l := range lanes {
		if p := (*h.peers.Load())[route{host: g.From, lane: l}]; p != nil {
			notify(p.heard)
		}
	}
	from := h.greeter.sender(g)
	h.event(func(e *engine) { e.connected(from) })
}

// refused is called when this host refuses a connection.
func (h *host) refused(g *greeting, why string, mistaken error) {
	text := "refusing a connection"
	if mistaken != nil {
		text = "another cluster has a member with this id and address. If this member has lost its disk, or has been recovered, " +
			"two clusters may be answering commands: stop one of them"
		h.event(func(e *engine) { e.mistaken(mistaken) })
	}
	h.warn(text, "peer", g.From, "address", g.Address, "why", why)
}

// A host logs the same warning once every warnPause, and at most mostWarnings different ones.
const (
	warnPause    = time.Minute
	mostWarnings = 100
)

// warn logs a warning that each new connection may cause again.
func (h *host) warn(text string, details ...any) {
	key := fmt.Sprint(text, details)
	h.mu.Lock()
	maps.DeleteFunc(h.warned, func(_ string, at time.Time) bool { return time.Since(at) >= warnPause })
	_, repeated := h.warned[key]
	logs := !repeated && len(h.warned) < mostWarnings
	if logs {
		h.warned[key] = time.Now()
	}
	h.mu.Unlock()
	if logs {
		h.logger.Warn(text, details...)
	}
}

// saveDirs stores the directory ids of other hosts, and tells the worker's engine.
func (h *host) saveDirs(w *worker, dirs map[uint64]string) {
	err := h.identity.note(dirs)
	if err != nil {
		h.warn("storing the directory id of a member failed, so this host cannot talk to it yet", "err", err)
	}
	for _, p := range *h.peers.Load() {
		p.verify()
	}
	w.event(func(e *engine) { e.dirsSaved(dirs, err) })
}

// named calls reach with the addresses that an effect names.
func named(e effect, reach func(addresses map[uint64]string, current bool)) {
	switch e := e.(type) {
	case viewChanged:
		reach(e.view.members.removed, false)
		reach(e.view.members.addresses, true)
	case hostsNamed:
		reach(e.addresses, true)
	}
}

// reach stores addresses from a Config or a log: see addresses.name.
func (h *host) reach(named map[uint64]string, current bool) {
	for id, address := range named {
		h.locate(id, func(a *addresses) bool { return a.name(address, current) })
	}
}

// locate changes the addresses of a host. For a new host, it starts the goroutines that connect to it.
func (h *host) locate(id uint64, change func(*addresses) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closing || id == h.cfg.ID {
		return // start no goroutine: h.close may already have called h.running.Wait
	}
	peers := *h.peers.Load()
	if peers[route{host: id}] != nil {
		for l := range lanes {
			peers[route{host: id, lane: l}].locate(change)
		}
		return
	}
	added, sends := maps.Clone(peers), &atomic.Uint64{} // others may be reading the old map
	for l := range lanes {
		p := newPeer(route{host: id, lane: l}, h.dialer, h.logger, h.event)
		p.sends, added[p.route] = sends, p
		p.locate(change)
		h.running.Go(func() { p.run(h.ctx) })
	}
	h.peers.Store(&added)
}

func (h *host) address(id uint64) (address string) {
	if p := (*h.peers.Load())[route{host: id}]; p != nil {
		address, _ = p.where()
	}
	return address
}

// serve answers a host that has connected to receive a snapshot. The transfer stops when the group's
// member ends.
func (h *host) serve(conn net.Conn, g *greeting) error {
	h.mu.Lock()
	m := h.groups[g.Snapshot.Group]
	if m != nil {
		m.runner.background.Add(1) // so that member.finish waits until the file is closed
		defer m.runner.background.Done()
	}
	h.mu.Unlock()
	if m == nil || !m.mayFetch(h.greeter.sender(g), g.Cluster) {
		return writeGreeting(conn, greetingAnswer{Refused: fmt.Sprintf("no group %d with member %d", g.Snapshot.Group, g.From)})
	}
	served := make(chan struct{})
	defer close(served)
	m.runner.background.Go(func() {
		select {
		case <-m.ended:
			_ = conn.Close()
		case <-served:
		}
	})
	return m.runner.files.serve(conn, g.Snapshot)
}

// mayFetch asks the engine whether a host may receive a snapshot of this group.
func (m *member) mayFetch(from *remote, cluster clusterID) bool {
	answer := make(chan bool, 1)
	m.worker.event(func(*engine) { answer <- m.group.mayFetch(from, cluster) })
	select {
	case may := <-answer:
		return may
	case <-m.ended:
		return false
	}
}
