package host

import (
	"fmt"
	"net"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/transport"
	"github.com/raft/raft/internal/replica/wire"
)

// This file ties the connections of a host to its engines.

// connect prepares the host for connections in both directions.
func (h *Host) connect(l net.Listener) {
	cfg := &h.cfg
	h.greeter = &wire.Greeter{
		Self:     wire.Remote{ID: cfg.ID, DirID: h.identity.Get().DirID, Features: wire.AllFeatures, Priority: cfg.Priority, Address: cfg.Members[cfg.ID]},
		Settings: wire.Settings{Tick: cfg.Tick, Quiesce: cfg.Quiesce}, DirOf: h.identity.DirOf,
	}
	h.transport = transport.New(h.ctx, transport.Config{
		Greeter: h.greeter, Listener: l, Dial: cfg.Dial, TLS: cfg.TLS, VerifyMember: cfg.VerifyMember, Logger: h.logger,
		Usable: func(address string) bool { return cfg.checkAddress(address) == "" },
		Events: transport.Events{
			Deliver: h.deliver, Serve: h.serve, Failed: h.fail,
			Connected: func(r *wire.Remote) { h.event(func(e *engine.Engine) { e.Connected(r) }) },
			Dialed:    func(r *wire.Remote) { h.event(func(e *engine.Engine) { e.Dialed(r) }) },
			Refused: func(by uint64, address string, why error) {
				h.event(func(e *engine.Engine) { e.Refused(by, address, why) })
			},
			Mistaken: func(why error) { h.event(func(e *engine.Engine) { e.Mistaken(why) }) },
			Lost:     func(id uint64) { h.event(func(e *engine.Engine) { e.Unreachable(id) }) },
		},
	})
}

// deliver gives received frames to the workers of their groups.
func (h *Host) deliver(frames []wire.Frame) {
	if len(h.workers) == 1 {
		h.workers[0].post(func(in *engine.Input) { in.Frames = append(in.Frames, frames...) })
		return
	}
	for i, w := range h.workers {
		w.post(func(in *engine.Input) {
			for _, f := range frames {
				if IsFor(&f, i, len(h.workers)) {
					in.Frames = append(in.Frames, f)
				}
			}
		})
	}
}

// saveDirs stores the directory ids of other hosts, and tells the worker's engine.
func (h *Host) saveDirs(w *worker, dirs map[uint64]string) {
	err := h.identity.Note(dirs)
	if err != nil {
		h.transport.Warn("storing the directory id of a member failed, so this host cannot talk to it yet", "err", err)
	}
	h.transport.Verify()
	w.event(func(e *engine.Engine) { e.DirsSaved(dirs, err) })
}

// NamedAddresses calls reach with the addresses that an effect names.
func NamedAddresses(e engine.Effect, reach func(addresses map[uint64]string, current bool)) {
	switch e := e.(type) {
	case engine.ViewChanged:
		reach(e.View.Members.Removed, false)
		reach(e.View.Members.Addresses, true)
	case engine.HostsNamed:
		reach(e.Addresses, true)
	}
}

// serve answers a host that has connected to receive a snapshot. The transfer stops when the group's
// member ends.
func (h *Host) serve(conn net.Conn, g *wire.Greeting) error {
	h.mu.Lock()
	m := h.groups[g.Snapshot.Group]
	if m != nil {
		m.runner.background.Add(1) // so that Member.finish waits until the file is closed
		defer m.runner.background.Done()
	}
	h.mu.Unlock()
	if m == nil || !m.mayFetch(h.greeter.Sender(g), g.Cluster) {
		return wire.WriteGreeting(conn, wire.Answer{Refused: fmt.Sprintf("no group %d with member %d", g.Snapshot.Group, g.From)})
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
	return m.runner.files.Serve(conn, g.Snapshot)
}

// mayFetch asks the engine whether a host may receive a snapshot of this group.
func (m *Member) mayFetch(from *wire.Remote, cluster wire.ClusterID) bool {
	answer := make(chan bool, 1)
	m.worker.event(func(*engine.Engine) { answer <- m.group.MayFetch(from, cluster) })
	select {
	case may := <-answer:
		return may
	case <-m.ended:
		return false
	}
}
