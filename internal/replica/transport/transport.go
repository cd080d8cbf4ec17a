package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/notify"
	"github.com/raft/raft/internal/replica/wire"
)

// Config says how a host connects to others.
type Config struct {
	Greeter  *wire.Greeter
	Listener net.Listener // the Transport closes it
	// Dial, TLS and VerifyMember are the fields of replica.Config. Each may be nil.
	Dial         func(ctx context.Context, address string) (net.Conn, error)
	TLS          *tls.Config
	VerifyMember func(id uint64, certificate *x509.Certificate) error
	// Usable reports whether this host may connect to an address from a greeting.
	Usable func(address string) bool
	Logger *slog.Logger
	Events Events
}

// Events tell a host what happens on its connections. They are called from several goroutines. Only
// Serve may block.
type Events struct {
	// Deliver gets received frames. It must not use the slice after it returns.
	Deliver func([]wire.Frame)
	// Connected: another host has connected to this one.
	Connected func(*wire.Remote)
	// Dialed: this host has connected to another one, at an address from a Config or a log.
	Dialed func(*wire.Remote)
	// Refused: the host at an address knows this one by another directory.
	Refused func(by uint64, address string, why error)
	// Mistaken: a host that has connected expects another directory at this address.
	Mistaken func(why error)
	// Lost: frames for a host may have been lost.
	Lost func(host uint64)
	// Serve answers a host that has connected to receive a snapshot.
	Serve func(conn net.Conn, g *wire.Greeting) error
	// Failed: the listener accepts no more connections.
	Failed func(why error)
}

// Transport holds the connections of a host, in both directions.
type Transport struct {
	cfg      Config
	ctx      context.Context
	listener *listener
	dialer   *dialer
	running  sync.WaitGroup // the goroutines of the peers

	mu     sync.Mutex // guards closed, warned, and changes of peers
	peers  atomic.Pointer[map[wire.Route]*peer]
	closed bool
	warned map[string]time.Time // when each warning was last logged
}

// New returns a Transport that works until ctx ends. The caller must call Run.
func New(ctx context.Context, cfg Config) *Transport {
	t := &Transport{cfg: cfg, ctx: ctx, warned: map[string]time.Time{}}
	t.dialer = &dialer{Greeter: cfg.Greeter, tls: cfg.TLS, verify: cfg.VerifyMember, own: cfg.Dial}
	l := cfg.Listener
	if cfg.TLS != nil {
		l = tls.NewListener(l, serverTLS(cfg.TLS, cfg.Greeter.Self.Address, func(problem string) {
			t.Warn("refusing a connection, because the result of GetConfigForClient is not safe", "why", problem)
		}))
	}
	t.peers.Store(&map[wire.Route]*peer{})
	t.listener = &listener{
		Listener: l, greeter: cfg.Greeter, verify: cfg.VerifyMember, logger: cfg.Logger,
		deliver: cfg.Events.Deliver, heard: t.heard, refused: t.refused, serve: cfg.Events.Serve, incoming: map[source]*incoming{},
	}
	return t
}

// Run accepts connections. It returns when the context has ended, and all connections are closed.
func (t *Transport) Run() {
	t.listener.run(t.ctx, t.cfg.Events.Failed)
	<-t.ctx.Done()
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.running.Wait()
}

// Send sends frames to another host. It drops them if the host's address is not known.
func (t *Transport) Send(to wire.Route, frames []byte) {
	if p := (*t.peers.Load())[to]; p != nil {
		p.send(frames)
	}
}

// Reach stores addresses from a Config or a log: see Addresses.Name.
func (t *Transport) Reach(named map[uint64]string, current bool) {
	for id, address := range named {
		t.locate(id, func(a *Addresses) bool { return a.Name(address, current) })
	}
}

// locate changes the addresses of a host. For a new host, it starts the goroutines that connect to it.
func (t *Transport) locate(id uint64, change func(*Addresses) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || id == t.cfg.Greeter.Self.ID {
		return // start no goroutine: Run may already have called t.running.Wait
	}
	peers := *t.peers.Load()
	if peers[wire.Route{Host: id}] != nil {
		for l := range wire.Lanes {
			peers[wire.Route{Host: id, Lane: l}].locate(change)
		}
		return
	}
	added, sends := maps.Clone(peers), &atomic.Uint64{} // others may be reading the old map
	for l := range wire.Lanes {
		p := newPeer(wire.Route{Host: id, Lane: l}, t.dialer, t.cfg.Logger, &t.cfg.Events)
		p.sends, added[p.route] = sends, p
		p.locate(change)
		t.running.Go(func() { p.run(t.ctx) })
	}
	t.peers.Store(&added)
}

func (t *Transport) address(id uint64) (address string) {
	if p := (*t.peers.Load())[wire.Route{Host: id}]; p != nil {
		address, _ = p.where()
	}
	return address
}

// Verify is called when directory ids were stored. It ends connections that lead to other directories.
func (t *Transport) Verify() {
	for _, p := range *t.peers.Load() {
		p.verify()
	}
}

// ReleaseMemory releases unused buffers.
func (t *Transport) ReleaseMemory() {
	for _, p := range *t.peers.Load() {
		p.releaseMemory()
	}
}

// DialSnapshot connects to a host, and asks it for a snapshot of a cluster. After a refusal, it returns
// both the answer and an error.
func (t *Transport) DialSnapshot(ctx context.Context, host uint64, cluster wire.ClusterID, req *wire.SnapshotRequest) (net.Conn, *wire.Answer, error) {
	return t.dialer.dial(ctx, host, t.address(host), wire.Greeting{Purpose: wire.PurposeSnapshot, Snapshot: req, Cluster: cluster})
}

// Probe returns an error if nothing accepts connections at an address. It does no harm to a host, which
// drops a connection without a greeting.
func (t *Transport) Probe(ctx context.Context, address string) error {
	conn, err := t.dialer.connect(ctx, address)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return err
}

// heard is called when another host has connected, which shows that it is up. If connections to
// that host have failed, this host retries at once. If this host has no address for it yet, it uses
// the address in the greeting.
func (t *Transport) heard(g *wire.Greeting) {
	if own := t.cfg.Greeter.Settings; g.Settings != nil && *g.Settings != own {
		t.Warn("Tick and Quiesce must be the same on all members, or leaders are deposed without need",
			"peer", g.From, "address", g.Address, "tick", own.Tick, "peer_tick", g.Settings.Tick, "quiesce", own.Quiesce, "peer_quiesce", g.Settings.Quiesce)
	}
	if t.cfg.Usable(g.Address) {
		t.locate(g.From, func(a *Addresses) bool { return a.Claim(g.Address) })
	}
	for l := range wire.Lanes {
		if p := (*t.peers.Load())[wire.Route{Host: g.From, Lane: l}]; p != nil {
			notify.Send(p.heard)
		}
	}
	t.cfg.Events.Connected(t.cfg.Greeter.Sender(g))
}

// refused is called when this host refuses a connection.
func (t *Transport) refused(g *wire.Greeting, why string, mistaken error) {
	text := "refusing a connection"
	if mistaken != nil {
		text = "another cluster has a member with this id and address. If this member has lost its disk, or has been recovered, " +
			"two clusters may be answering commands: stop one of them"
		t.cfg.Events.Mistaken(mistaken)
	}
	t.Warn(text, "peer", g.From, "address", g.Address, "why", why)
}

// A host logs the same warning once every warnPause, and at most mostWarnings different ones.
const (
	warnPause    = time.Minute
	mostWarnings = 100
)

// Warn logs a warning that each new connection may cause again.
func (t *Transport) Warn(text string, details ...any) {
	key := fmt.Sprint(text, details)
	t.mu.Lock()
	maps.DeleteFunc(t.warned, func(_ string, at time.Time) bool { return time.Since(at) >= warnPause })
	_, repeated := t.warned[key]
	logs := !repeated && len(t.warned) < mostWarnings
	if logs {
		t.warned[key] = time.Now()
	}
	t.mu.Unlock()
	if logs {
		t.cfg.Logger.Warn(text, details...)
	}
}
