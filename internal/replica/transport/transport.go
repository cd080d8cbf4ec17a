package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/notify"
)

// Config says how a host connects to others.
type Config struct {
	Greeter  *wire.Greeter
	Listener net.Listener // the Transport closes it
	// Dial, TLS and VerifyMember are the fields of replica.Config. Each may be nil.
	Dial         func(ctx context.Context, address string) (net.Conn, error)
	TLS          *tls.Config
	VerifyMember func(id uint64, certificate *x509.Certificate) error
	// Roll returns the members whose certificates count. It is called only with TLS.
	Roll func() Roll
	// Usable reports whether this host may connect to an address from a greeting. Dialable reports
	// whether an address names a host, and not only where to listen.
	Usable, Dialable func(address string) bool
	// Needs reports whether it is worth a warning that a host cannot be reached.
	Needs  func(host uint64) bool
	Logger *slog.Logger
	Events Events
	// IsLight reports whether Send should encrypt small frames itself, because no others will join them. It may be nil.
	IsLight func() bool
}

// Events tell a host what happens on its connections. They are called from several goroutines. Only
// Serve may block.
type Events struct {
	// Deliver gets received frames. It must not use the slice after it returns.
	Deliver func([]wire.Frame)
	// Connected: another host has connected to this one.
	Connected func(*wire.Remote)
	// Dialed: this host has connected to another one.
	Dialed func(*wire.Remote)
	// Identified gets the results of Transport.Identify.
	Identified func(address string, there belonging.Identity)
	// Refused: the host at an address knows this one by another directory.
	Refused func(by uint64, address string, why error)
	// Mistaken: a host that has connected expects another directory at this address.
	Mistaken func(why error)
	// MetAfterRecovery: a connection was refused, because this host or the other one was recovered.
	MetAfterRecovery func(host uint64, recovered bool)
	// Lost: frames for a host may have been lost.
	Lost func(host uint64)
	// Gone: the process of a host seems to have ended.
	Gone func(host uint64)
	// Serve answers a host that has connected to receive a snapshot. checks is its wire.Answer.Checked.
	Serve func(conn net.Conn, g *wire.Greeting, checks bool) error
	// Failed: the listener accepts no more connections.
	Failed func(why error)
}

// Transport holds the connections of a host, in both directions.
type Transport struct {
	cfg       Config
	ctx       context.Context
	listener  *listener
	dialer    *dialer
	crew      crew // all goroutines
	wrongSums atomic.Uint64
	refusal   atomic.Pointer[refusal]

	mu     sync.Mutex // guards hosts, closed, warned, identifying, expected, and changes of peers
	peers  atomic.Pointer[map[wire.Route]*peer]
	hosts  map[uint64]*otherHost
	closed bool
	warned map[string]time.Time // when each warning was last logged
	// identifying holds the addresses that are being identified. The value is set if a further question waits.
	identifying map[string]bool
	expected    []string // the arguments of the running calls of Expect
}

// New returns a Transport that works until ctx ends. The caller must call Run.
func New(ctx context.Context, cfg Config) *Transport {
	t := &Transport{cfg: cfg, ctx: ctx, hosts: map[uint64]*otherHost{}, warned: map[string]time.Time{}, identifying: map[string]bool{}}
	t.dialer = &dialer{
		Greeter: cfg.Greeter, tls: cfg.TLS, verify: cfg.VerifyMember, judge: t.judgeDialed, own: cfg.Dial, crew: &t.crew, garbled: t.garbled,
	}
	cfg.Greeter.Named = t.named
	t.peers.Store(&map[wire.Route]*peer{})
	t.listener = &listener{Listener: cfg.Listener, transport: t, greeter: cfg.Greeter, logger: cfg.Logger, crew: &t.crew, incoming: map[source]*incoming{}}
	return t
}

// Run accepts connections. It returns when the context has ended, and all connections are closed. If code of
// the program does not return, Run warns, and leaves its goroutines behind.
func (t *Transport) Run() {
	t.listener.start(t.ctx, t.cfg.Events.Failed)
	<-t.ctx.Done()
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	if left := t.crew.wait(); len(left) > 0 {
		t.cfg.Logger.Warn("shutdown timed out waiting for network calls: closing a listener or connection must unblock its pending "+
			"calls, and Config.Dial must return when its context is cancelled", "running", left)
	}
}

// Contact describes the connections to a host.
func (t *Transport) Contact(id uint64) belonging.Contact {
	if c := t.contact(id); c != nil {
		return c.describe()
	}
	return belonging.Contact{}
}

// Verify is called when directory ids were stored. It ends connections that lead to other directories,
// and now believes the earlier greetings from these directories.
func (t *Transport) Verify() {
	for _, p := range *t.peers.Load() {
		p.verify()
	}
	for _, g := range t.listener.greetings() {
		t.cfg.Recheck(g, t)
	}
}

// ReleaseMemory releases unused buffers.
func (t *Transport) ReleaseMemory() {
	for _, p := range *t.peers.Load() {
		p.releaseMemory()
	}
}

// DialSnapshot connects to a host, and asks it for a snapshot of a cluster. It tries the address that
// works for frames, and then the others. The error matches wire.ErrRefused if another try is useless.
func (t *Transport) DialSnapshot(ctx context.Context, host uint64, cluster wire.ClusterID, req *wire.SnapshotRequest) (net.Conn, *wire.Answer, error) {
	c := t.contact(host)
	if c == nil {
		return nil, nil, fmt.Errorf("replica: the address of member %d is not known", host)
	}
	connector := &connector{dialer: t.dialer}
	defer connector.stop()
	var failure error
	for left := c.all(); len(left) > 0 && ctx.Err() == nil; left = left[1:] {
		conn, address, err := connector.connect(ctx, left[0], func() bool { return len(left) > 1 })
		if err == nil {
			var answer *wire.Answer
			bare := conn
			conn, answer, err = t.dialer.greet(ctx, bare, host, address, wire.Greeting{Purpose: wire.PurposeSnapshot, Snapshot: req, Cluster: cluster})
			if err == nil {
				// The other end does not read any more, so the last message of TLS might wait in vain.
				return newClosable(conn, bare), answer, nil
			} else if answer != nil && address == c.working() {
				return nil, answer, err
			}
		}
		if failure == nil || errors.Is(failure, wire.ErrRefused) {
			failure = err // a refusal may come from another host, which has taken over an old address
		}
		if working := c.working(); len(left) == 1 && connector.awaits(working) {
			left = append(left, working) // frames have got through, so this address is only slow
		}
	}
	return nil, nil, cmp.Or(context.Cause(ctx), failure)
}

// heard is called when another host has connected, which shows that it is up. If connections to
// that host have failed, this host retries at once. Call the result when the connection has ended.
func (t *Transport) heard(g *wire.Greeting) (ended func()) {
	if own := t.cfg.Greeter.Settings; g.Settings != nil && *g.Settings != own {
		t.Warn("another member has different Tick or Quiesce settings: these settings must be the same on all "+
			"members, or needless elections occur",
			"peer", g.From, "address", g.Address, "tick", own.Tick, "peer_tick", g.Settings.Tick, "quiesce", own.Quiesce, "peer_quiesce", g.Settings.Quiesce)
	}
	t.cfg.Accepted(g, t)
	for l := range wire.Lanes {
		if p := (*t.peers.Load())[wire.Route{Host: g.From, Lane: l}]; p != nil {
			notify.Send(p.heard)
		}
	}
	if c := t.contact(g.From); c != nil {
		return c.called()
	}
	return func() {}
}

// Announce implements AddressBook.
func (t *Transport) Announce(g *wire.Greeting) {
	if c := t.contact(g.From); c != nil {
		c.announce(g)
	}
}

// amend adds what this host knows of another one to the answer to its greeting.
func (t *Transport) amend(g *wire.Greeting, a *wire.Answer) {
	if c := t.contact(g.From); c != nil {
		c.amend(g, a, t.cfg.Greeter.DirOf(g.From) == g.DirID)
	}
}

// rejected is called when TLS has not accepted the certificate of a host that connects. That host
// learns only that its certificate is bad, so this one logs why.
func (t *Transport) rejected(remote net.Addr, err error) {
	remedy := remedyOfCertificate(err)
	t.warnOnce(remedy, "refusing a connection because of its certificate", "remote", fmt.Sprint(remote), "err", err, "remedy", remedy)
}

// garbled is called when a wrong checksum ends a connection. The host is 0 if no intact greeting has named it.
func (t *Transport) garbled(host uint64, address string) {
	t.wrongSums.Add(1)
	t.Warn("closing a connection because of a wrong checksum", "peer", host, "address", address, "remedy", remedyGarbled.Text)
}

// WrongSums counts the connections that this host has closed because of a wrong checksum.
func (t *Transport) WrongSums() uint64 { return t.wrongSums.Load() }

// refused is called when this host refuses a connection. mistaken is the result of Greeter.Answer.
func (t *Transport) refused(g *wire.Greeting, a *wire.Answer, mistaken error) {
	t.cfg.Events.Refusing(g, a, mistaken)
	why := a.Refused
	if a.Recovered {
		why = fmt.Sprintf("Recover was run on this member, and removed member %d from its cluster", g.From)
	}
	text := "refusing a connection"
	if mistaken != nil {
		text = "another cluster has a member with this id and address. If this member has lost its disk, or Recover was run on it, " +
			"two clusters may be accepting commands (split brain): stop one of them"
	}
	if t.cfg.Greeter.ForPredecessor(g) {
		t.cfg.Logger.Debug("refusing a connection for a former member at this address", "peer", g.From, "former", g.To)
		return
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
	t.warnOnce(fmt.Sprint(text, details), text, details...)
}

// warnOnce logs a warning, unless one with the same key was logged recently.
func (t *Transport) warnOnce(key, text string, details ...any) {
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

// Received counts the large packets with commands that have arrived from a host, also those of an incomplete frame.
func (t *Transport) Received(id uint64) uint64 {
	if c := t.contact(id); c != nil {
		return c.received.Load()
	}
	return 0
}
