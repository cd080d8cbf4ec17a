package host

import (
	"crypto/rand"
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
	if cfg.Listener == nil && l.Addr().String() != cfg.Members[cfg.ID] {
		h.listening = fmt.Sprintf("it listens on %v", l.Addr())
	}
	h.greeter = &wire.Greeter{
		Self:     wire.Remote{ID: cfg.ID, DirID: h.identity.Get().DirID, Features: wire.AllFeatures, Priority: cfg.Priority, Address: cfg.Members[cfg.ID]},
		Settings: wire.Settings{Tick: cfg.Tick, Quiesce: cfg.Quiesce}, DirOf: h.identity.DirOf, Run: rand.Text(), Peers: cfg.hasPeers(),
	}
	h.greeter.Extents = h.witness.Extents(h.log, h.wentBack)
	h.transport = transport.New(h.ctx, transport.Config{
		Greeter: h.greeter, Listener: l, Dial: cfg.Dial, TLS: cfg.TLS, VerifyMember: cfg.VerifyMember, Logger: h.logger,
		Usable: func(address string) bool { return cfg.checkAddress(address) == "" }, Dialable: cfg.isDialable,
		Events: transport.Events{
			Deliver: h.deliver, Serve: h.serve, Failed: h.fail,
			Connected: func(r *wire.Remote) { h.event(func(e *engine.Engine) { e.Connected(r) }) },
			Dialed:    func(r *wire.Remote) { h.event(func(e *engine.Engine) { e.Dialed(r) }) },
			Refused: func(by uint64, address string, why error) {
				h.event(func(e *engine.Engine) { e.Refused(by, address, why) })
			},
			Identified: func(address string, there engine.Identity) {
				h.event(func(e *engine.Engine) { e.Identified(address, there) })
			},
			MetAfterRecovery: func(id uint64, recovered bool) {
				h.event(func(e *engine.Engine) { e.MetAfterRecovery(id, recovered) })
			},
			Mistaken: func(why error) { h.event(func(e *engine.Engine) { e.Mistaken(why) }) },
			Gone:     func(id uint64) { h.event(func(e *engine.Engine) { e.Gone(id) }) },
			Lost:     func(id uint64) { h.event(func(e *engine.Engine) { e.Unreachable(id) }) },
		},
	})
}

// contact describes the connections to another host. For this host, it says where it listens, if that
// may be why others do not reach it.
func (h *Host) contact(id uint64) engine.Contact {
	if id == h.cfg.ID {
		return engine.Contact{Trouble: h.listening}
	}
	return h.transport.Contact(id)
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
