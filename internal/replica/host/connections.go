package host

import (
	"crypto/rand"
	"fmt"
	"net"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/transport"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/reuse"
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
		Settings: wire.Settings{Tick: cfg.Tick, Quiesce: cfg.Quiesce}, DirOf: h.identity.DirOf, Run: rand.Text(), Peers: cfg.drawsID(),
		Nameless: !cfg.isDialable(cfg.Members[cfg.ID]),
	}
	h.greeter.Extents = h.witness.Extents(h.log, h.wentBack)
	h.transport = transport.New(h.ctx, transport.Config{
		Greeter: h.greeter, Listener: l, Dial: cfg.Dial, TLS: cfg.TLS, VerifyMember: cfg.VerifyMember, Logger: h.logger,
		Usable: func(address string) bool { return cfg.checkAddress(address) == "" }, Dialable: cfg.isDialable, Needs: h.needs,
		Events: transport.Events{
			Deliver: h.deliver, Serve: h.serve, Failed: h.fail,
			Connected: func(r *wire.Remote) { h.event(func(e *engine.Engine) { e.Connected(r) }) },
			Dialed:    func(r *wire.Remote) { h.event(func(e *engine.Engine) { e.Dialed(r) }) },
			Refused: func(by uint64, address string, why error) {
				h.event(func(e *engine.Engine) { e.Refused(by, address, why) })
			},
			Identified: func(address string, there belonging.Identity) {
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
func (h *Host) contact(id uint64) belonging.Contact {
	if id == h.cfg.ID {
		return belonging.Contact{Trouble: h.listening}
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
		if member || !former && (v.Lead == raft.None || v.Lead == id || len(v.Members.Addresses) == 0) {
			return true
		}
	}
	return false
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
	ticker := time.NewTicker(transport.TidyEvery)
	defer ticker.Stop()
	for {
		select {
		case <-h.ctx.Done():
			return
		case <-ticker.C:
		}
		h.transport.Tidy(h.named())
		h.event(func(e *engine.Engine) { e.KeepHosts(h.transport.Knows) })
	}
}

// deliver gives received frames to the workers of their groups.
func (h *Host) deliver(frames []wire.Frame) {
	if len(h.workers) == 1 {
		h.workers[0].post(func(in *engine.Input) { in.Frames = append(reuse.Grow(in.Frames, len(frames)), frames...) })
		return
	}
	for i, w := range h.workers {
		w.post(func(in *engine.Input) {
			for _, f := range frames {
				if IsFor(&f, i, len(h.workers)) {
					in.Frames = append(reuse.Grow(in.Frames, 1), f)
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
