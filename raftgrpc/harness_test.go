package raftgrpc_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/raft/raft"
	"github.com/raft/raft/raftgrpc"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/replica/certs"
)

// patience allows for the race detector on a busy server.
const patience = 2 * time.Minute

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	require.Eventually(t, condition, patience, 2*time.Millisecond)
}

func receive[T any](t *testing.T, from <-chan T) T {
	t.Helper()
	select {
	case v := <-from:
		return v
	case <-time.After(patience):
		panic("nothing has arrived in " + t.Name())
	}
}

// newAuthority returns a function that issues a certificate for a name, into a new directory.
func newAuthority(t *testing.T) func(name string) (dir string) {
	home := certs.In(t.TempDir())
	ca, err := certs.OpenAuthority(home.Cert, home.Key, "test CA")
	require.NoError(t, err)
	return func(name string) string {
		files := certs.In(t.TempDir())
		require.NoError(t, ca.Issue(files.Cert, files.Key, certs.ForHosts(name, []string{name}), time.Hour))
		require.NoError(t, ca.WriteTrusted(files.CA))
		return filepath.Dir(files.Cert)
	}
}

// newCA is like newAuthority, but loads each certificate as a program would.
func newCA(t *testing.T) func(name string) *tls.Config {
	issue := newAuthority(t)
	return func(name string) *tls.Config {
		config, err := certs.Load(issue(name))
		require.NoError(t, err)
		return config
	}
}

// newServer returns a server with gRPC's default limits. secure may be nil.
func newServer(secure *tls.Config) *grpc.Server {
	if secure == nil {
		return grpc.NewServer()
	}
	return grpc.NewServer(grpc.Creds(credentials.NewTLS(secure)))
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// distant is a listener on loopback whose callers seem to be on another server.
type distant struct{ net.Listener }

func (l distant) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return distantConn{c}, err
}

type distantConn struct{ net.Conn }

func (distantConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }

// dialLoopback gives every host name the address of this server.
func dialLoopback(ctx context.Context, address string) (net.Conn, error) {
	_, port, _ := net.SplitHostPort(address)
	return new(net.Dialer).DialContext(ctx, "tcp", "127.0.0.1:"+port)
}

func addressOf(host string, l net.Listener) string {
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return net.JoinHostPort(host, port)
}

// endpoint is a Transport on a server of its own. It records what the Transport tells Raft.
type endpoint struct {
	*raftgrpc.Transport
	server    *grpc.Server
	messages  chan *raftpb.Message
	lost      chan uint64
	snapshots chan raft.SnapshotStatus
}

func newEndpoint(t *testing.T, cfg raftgrpc.Config, server *grpc.Server, options ...grpc.DialOption) *endpoint {
	e := &endpoint{
		server:    server,
		messages:  make(chan *raftpb.Message, 100),
		lost:      make(chan uint64, 1),
		snapshots: make(chan raft.SnapshotStatus, 100),
	}
	cfg.Raft = e
	var err error
	e.Transport, err = raftgrpc.New(server, cfg, options...)
	require.NoError(t, err)
	t.Cleanup(e.close)
	return e
}

func (e *endpoint) close() {
	e.Stop()
	e.server.Stop()
}

func (e *endpoint) Process(_ context.Context, m *raftpb.Message) error {
	e.messages <- m
	return nil
}

func (e *endpoint) ReportUnreachable(id uint64) {
	select {
	case e.lost <- id:
	default:
	}
}

func (e *endpoint) ReportSnapshot(_ uint64, status raft.SnapshotStatus) { e.snapshots <- status }
func (e *endpoint) IsIDRemoved(uint64) bool                             { return false }

// control describes the stream for heartbeats to the only peer.
func (e *endpoint) control() (active bool, lastError error) {
	s := e.Stats().Peers[0].Control
	return s.Active, s.LastError
}

func (e *endpoint) awaitConnection(t *testing.T) {
	t.Helper()
	eventually(t, func() bool {
		peer := e.Stats().Peers[0]
		return peer.Control.Active && peer.Bulk.Active && e.Connected(peer.ID)
	})
}

func heartbeat() []*raftpb.Message {
	return []*raftpb.Message{{Type: raftpb.MsgHeartbeat, From: 1, To: 2, Term: 1}}
}

func snapshotMessage() *raftpb.Message {
	snapshot := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: 9, Term: 1}}
	return &raftpb.Message{Type: raftpb.MsgSnap, From: 1, To: 2, Term: 1, Snapshot: snapshot}
}

type sinkFunc func(ctx context.Context, body io.Reader) error

func (f sinkFunc) ReceiveSnapshot(ctx context.Context, _ *raftpb.Message, body io.Reader) error {
	return f(ctx, body)
}
