package raftgrpc

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/raft/raft"
	"github.com/raft/raft/raftgrpc/internal/tunnel"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftpb"
)

// Method is the full name of the one gRPC method that members call, as in [grpc.StreamServerInfo].FullMethod.
const Method = tunnel.Method

// DefaultBackoffMax is the default of Config.BackoffMax: the longest pause between two attempts to connect.
const DefaultBackoffMax = 500 * time.Millisecond

// needsTLS also holds on loopback: a proxy in front of the user's API makes its callers look local.
const needsTLS = "raftgrpc needs Config.TLS with a client certificate, or Config.Plaintext if every caller of the " +
	"gRPC server may act as a member"

// Config configures a [Transport]. [rafthttp.Config] describes all fields. These matter most:
//
//	ID, ClusterID  required, and never 0
//	Raft           required: the result of ForNode
//	TLS            required unless Plaintext is set: the CA, and this member's certificate for both directions
//	Snapshots      stores the snapshots that peers send with SendSnapshot
//	AdvertiseURL   this member's host:port; set it and AdmitPeer if members can be added
//	OnRemoved      called when a peer says that this member was removed
//	Logger         default: no logging
//
// DialContext opens the connections below gRPC. BackoffMax defaults to [DefaultBackoffMax]. A Transport demands a
// certificate from its peers even if TLS.ClientAuth does not. AdmitPeer, [Stats] and errors show an address as a URL,
// such as https://host:port.
type Config = rafthttp.Config

// Stats holds the counters of a [Transport], and the state of its peers.
type Stats = rafthttp.Stats

// NodeAdapter connects a [Transport] with a raft.Node. If members can be removed, call its methods
// [rafthttp.NodeAdapter.SetMembers] and [rafthttp.NodeAdapter.MarkRemoved].
type NodeAdapter = rafthttp.NodeAdapter

// ForNode returns the value for Config.Raft.
func ForNode(node *raft.Node) *NodeAdapter { return rafthttp.ForNode(node) }

// Transport carries the messages of a raft.Node between this member and its peers. All methods can run concurrently.
// Their errors are those of package rafthttp.
//
// It batches messages, bounds its queues, and reports lost messages and the outcome of snapshots to Raft. It refuses
// other clusters, removed members, and senders whose certificate does not fit their id.
type Transport struct {
	inner  *rafthttp.Transport
	tunnel *tunnel.Tunnel
	// server accepts the handshakes of inner, in the streams that arrive.
	server  *http.Server
	serving sync.WaitGroup

	scheme string
}

// New returns a Transport without peers, and registers it on server. Call it before the server's Serve, and call
// [Transport.Stop] at the end. The options apply to the connections that the Transport dials, except for
// grpc.WithContextDialer: use Config.DialContext. An error matches [rafthttp.ErrConfig].
func New(server grpc.ServiceRegistrar, cfg Config, options ...grpc.DialOption) (*Transport, error) {
	mutual := cfg.TLS != nil && (len(cfg.TLS.Certificates) > 0 || cfg.TLS.GetClientCertificate != nil)
	if !mutual && !cfg.Plaintext {
		return nil, fmt.Errorf("%w: %s", rafthttp.ErrConfig, needsTLS)
	}
	below := tunnel.Config{TLS: cfg.TLS.Clone(), Options: options}
	if dial := cfg.DialContext; dial != nil {
		below.Dial = func(ctx context.Context, address string) (net.Conn, error) { return dial(ctx, "tcp", address) }
	}
	t := &Transport{tunnel: tunnel.New(below), scheme: "http://"}
	listener := net.Listener(t.tunnel)
	if cfg.TLS != nil {
		t.scheme = "https://"
		listener = tls.NewListener(listener, serverTLS(cfg.TLS, mutual))
	}
	var err error
	if cfg.AdvertiseURL != "" {
		if cfg.AdvertiseURL, err = t.urlOf(cfg.AdvertiseURL); err != nil {
			return nil, fmt.Errorf("%w: AdvertiseURL: %w", rafthttp.ErrConfig, err)
		}
	}
	cfg.BackoffMax = cmp.Or(cfg.BackoffMax, max(DefaultBackoffMax, cfg.BackoffMin))
	cfg.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return t.tunnel.Dial(ctx, address) }
	if t.inner, err = rafthttp.New(cfg); err != nil {
		return nil, err
	}
	if err := t.tunnel.Register(server); err != nil {
		t.inner.Stop()
		return nil, fmt.Errorf("%w: %w", rafthttp.ErrConfig, err)
	}
	t.server = &http.Server{
		Handler:     t.inner.Handler(),
		ReadTimeout: cmp.Or(cfg.DialTimeout, rafthttp.DefaultDialTimeout), // only for the handshake
		// The dialling member logs why a handshake has failed. Here, any caller could fill the log.
		ErrorLog: slog.NewLogLogger(cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)).Handler(), slog.LevelDebug),
	}
	t.server.SetKeepAlivesEnabled(false)
	t.serving.Go(func() { _ = t.server.Serve(listener) }) // only Stop ends it
	return t, nil
}

// serverTLS returns the configuration for the TLS inside arriving streams. The program may share cfg with a server
// that admits clients without certificates.
func serverTLS(cfg *tls.Config, mutual bool) *tls.Config {
	cfg = cfg.Clone()
	cfg.NextProtos = nil
	if mutual && cfg.ClientAuth != tls.RequireAnyClientCert { // with that value, callbacks verify the certificate
		cfg.ClientAuth = tls.RequireAndVerifyClientCert
		cfg.ClientCAs = cmp.Or(cfg.ClientCAs, cfg.RootCAs)
	}
	return cfg
}

// urlOf returns the URL for an address, which may be a URL already.
func (t *Transport) urlOf(address string) (string, error) {
	address = strings.TrimPrefix(address, t.scheme)
	host, port, err := net.SplitHostPort(address)
	if err != nil || port == "" || strings.Contains(address, "/") {
		return "", fmt.Errorf("%w: %q is not host:port", rafthttp.ErrURL, address)
	}
	if !strings.Contains(host, "%25") { // a URL escapes the zone of an IPv6 address
		address = strings.Replace(address, "%", "%25", 1)
	}
	return t.scheme + address, nil
}

// AddPeer adds a peer: this member connects to it, and accepts its connections. address is the host:port of the
// peer's gRPC server. If the peer was added before, AddPeer only changes the address. An error matches
// [rafthttp.ErrPeerID], [rafthttp.ErrURL] or [rafthttp.ErrStopped].
func (t *Transport) AddPeer(id uint64, address string) error {
	u, err := t.urlOf(address)
	if err != nil {
		return err
	}
	return t.inner.AddPeer(id, u)
}

// UpdatePeer is like [Transport.AddPeer], but fails with [rafthttp.ErrUnknownPeer] if the peer was not added before.
func (t *Transport) UpdatePeer(id uint64, address string) error {
	u, err := t.urlOf(address)
	if err != nil {
		return err
	}
	return t.inner.UpdatePeer(id, u)
}

// RemovePeer removes a peer, or does nothing if the peer is unknown. Queued messages are still written, if the peer
// reads them without delay.
func (t *Transport) RemovePeer(id uint64) { t.inner.RemovePeer(id) }

// Send queues messages for the members named in To, in order, and returns at once. Do not change them afterwards.
// If a message is dropped, Raft.ReportUnreachable reports the loss.
//
// Pass a MsgSnap only if Snapshot.Data holds the whole state. Otherwise use [Transport.SendSnapshot].
func (t *Transport) Send(msgs []*raftpb.Message) { t.inner.Send(msgs) }

// SendSnapshot streams m, of type MsgSnap, and then body, in constant memory and over a connection of its own. It
// returns at once, and always closes body. size is the number of bytes in body, or -1 if unknown. The receiver
// passes body to its Config.Snapshots, and then m to Raft. Raft.ReportSnapshot reports the outcome.
// [rafthttp.Transport.SendSnapshot] has the details.
func (t *Transport) SendSnapshot(m *raftpb.Message, body io.ReadCloser, size int64) {
	t.inner.SendSnapshot(m, body, size)
}

// Connected reports whether Send queues messages for the peer instead of dropping them.
func (t *Transport) Connected(id uint64) bool { return t.inner.Connected(id) }

// Stats returns a copy of all counters.
func (t *Transport) Stats() Stats { return t.inner.Stats() }

// Stop ends all streams, and drops unwritten messages. It leaves the gRPC server running, and waits up to a second
// for a silent peer. Afterwards, no method of Config.Raft or Config.Snapshots runs, and Send does nothing. Stop may
// be called several times, but never from such a method.
func (t *Transport) Stop() {
	t.inner.Stop()
	_ = t.tunnel.Close() // first, because it may wait, and the server would hold its mutex meanwhile
	_ = t.server.Close()
	t.serving.Wait()
}
