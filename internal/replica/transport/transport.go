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
	*Contacts
	ctx       context.Context
	listener  *listener
	dialer    *dialer
	crew      crew // all goroutines
	wrongSums atomic.Uint64
	refusal   atomic.Pointer[refusal]

	mu     sync.Mutex // guards stops, closed, warned, identifying, expected, and changes of peers
	peers  atomic.Pointer[map[wire.Route]*peer]
	stops  map[uint64]context.CancelFunc // each ends the peers of a host
	closed bool
	warned map[string]time.Time // when each warning was last logged
	// identifying holds the addresses that are being identified. The value is set if a further question waits.
	identifying map[string]bool
	expected    []string // the arguments of the running calls of Expect
}

// New returns a Transport that works until ctx ends. The caller must call Run.
func New(ctx context.Context, cfg Config) *Transport {
	t := &Transport{ctx: ctx, stops: map[uint64]context.CancelFunc{}, warned: map[string]time.Time{}, identifying: map[string]bool{}}
	t.dialer = &dialer{
		Greeter: cfg.Greeter, tls: cfg.TLS, verify: cfg.VerifyMember, judge: t.judgeDialed, own: cfg.Dial, crew: &t.crew, garbled: t.garbled,
	}
	t.Contacts = NewContacts(&cfg, t)
	t.peers.Store(&map[wire.Route]*peer{})
	t.listener = &listener{Listener: cfg.Listener, transport: t, greeter: cfg.Greeter, logger: cfg.Logger, crew: &t.crew, incoming: map[Source]*incoming{}}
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

// Now implements Network.
func (t *Transport) Now() time.Time { return time.Now() }

// Redial implements Network.
func (t *Transport) Redial(r wire.Route) {
	if p := (*t.peers.Load())[r]; p != nil {
		notify.Send(p.moved)
	}
}

// Verify is called when directory ids were stored: see Contacts.Reconsider.
func (t *Transport) Verify() { t.Reconsider(t.listener.greetings()) }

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

// Retry implements Network.
func (t *Transport) Retry(host uint64) {
	for l := range wire.Lanes {
		if p := (*t.peers.Load())[wire.Route{Host: host, Lane: l}]; p != nil {
			notify.Send(p.heard)
		}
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
