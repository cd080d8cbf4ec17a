package kernel

import (
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/transport"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/reuse"
)

func (k *Kernel) newGreeter(run string) *wire.Greeter {
	cfg := &k.cfg
	extents := k.auditor.Extents(k.log, func(proof error) { k.Event(func(e *engine.Engine) { e.WentBack(proof) }) })
	extents.Noticed = func(host uint64) { k.Event(func(e *engine.Engine) { e.NoticedOlder(host) }) }
	extents.Doubted = func(host uint64, address string) { k.Event(func(e *engine.Engine) { e.Doubted(host, address) }) }
	return &wire.Greeter{
		Self: wire.Remote{
			ID:       cfg.ID,
			DirID:    k.identity.Get().DirID,
			Priority: cfg.Priority,
			Program:  cfg.Version,
			Address:  cfg.Members[cfg.ID],
		},
		Settings: wire.Settings{Tick: cfg.Tick, Quiesce: cfg.Quiesce},
		DirOf:    k.identity.DirOf,
		Run:      run,
		Peers:    cfg.DrawsID(),
		NonVoter: cfg.NonVoter,
		Nameless: !cfg.IsDialable(cfg.Members[cfg.ID]),
		Extents:  extents,
	}
}

// TransportConfig ties a network to the engines. It leaves Listener, Needs, Events.Serve and Events.Failed to the driver.
func (k *Kernel) TransportConfig() transport.Config {
	cfg := &k.cfg
	return transport.Config{
		Greeter: k.greeter, Dial: cfg.Dial, TLS: cfg.TLS, VerifyMember: cfg.VerifyMember, Logger: k.logger,
		Usable: func(address string) bool { return cfg.CheckAddress(address) == "" }, Dialable: cfg.IsDialable,
		Events: transport.Events{
			Deliver:   k.deliver,
			Connected: func(r *wire.Remote) { k.Event(func(e *engine.Engine) { e.Connected(r) }) },
			Dialed:    func(r *wire.Remote) { k.Event(func(e *engine.Engine) { e.Dialed(r) }) },
			Refused: func(by uint64, address string, why error) {
				k.Event(func(e *engine.Engine) { e.Refused(by, address, why) })
			},
			Identified: func(address string, there belonging.Identity) {
				k.Event(func(e *engine.Engine) { e.Identified(address, there) })
			},
			MetAfterRecovery: func(id uint64, recovered bool) {
				k.Event(func(e *engine.Engine) { e.MetAfterRecovery(id, recovered) })
			},
			Mistaken: func(why error) { k.Event(func(e *engine.Engine) { e.Mistaken(why) }) },
			Gone:     func(id uint64) { k.Event(func(e *engine.Engine) { e.Gone(id) }) },
			Lost:     func(id uint64) { k.Event(func(e *engine.Engine) { e.Unreachable(id) }) },
		},
	}
}

// deliver gives received frames to the workers of their groups.
func (k *Kernel) deliver(frames []wire.Frame) {
	if len(k.workers) == 1 {
		k.workers[0].post(func(in *engine.Input) { in.Frames = append(reuse.Grow(in.Frames, len(frames)), frames...) })
		return
	}
	for i, w := range k.workers {
		w.post(func(in *engine.Input) {
			for _, f := range frames {
				if isFor(&f, i, len(k.workers)) {
					in.Frames = append(reuse.Grow(in.Frames, 1), f)
				}
			}
		})
	}
}

// isFor reports whether a worker gets this frame. Each worker gets the frames for its groups, and
// all signs of life and reports of links.
func isFor(f *wire.Frame, worker, workers int) bool {
	return workerOf(f.Group, workers) == worker || f.Kind == wire.FrameAlive || f.Kind == wire.FrameMissing || f.Kind == wire.FrameTrip ||
		f.Kind == wire.FramePadding || f.Kind == wire.FramePadded
}

// WarnOfAddresses warns if an address of a member works only among members on one machine.
func (k *Kernel) WarnOfAddresses(members map[uint64]string) {
	for _, address := range members {
		if !k.cfg.IsDialable(address) && !k.cfg.HasNoPort(address) {
			k.network.Warn("a member's address does not specify a host (for example, it is 0.0.0.0), "+
				"so other servers cannot reach that member", "remedy", nameHostAdvice)
			return
		}
	}
}
