// Package tunnel carries connections in gRPC streams. It does not know who is a member: the protocol inside each
// connection checks that, with TLS of its own, whatever the settings of the gRPC server are.
package tunnel

//go:generate env GOWORK=off go -C ../../../tools run ./genproto raftgrpc/internal/tunnel/tunnel.proto

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// The names in tunnel.proto.
const (
	service = "raft.raft.v1.Members"
	connect = "Connect"
	Method  = "/" + service + "/" + connect
)

// writeBuffer lets a batch of the members' messages share a system call.
const writeBuffer = 128 << 10

// Config configures a Tunnel.
type Config struct {
	// TLS secures the gRPC connections that the Tunnel dials. It may be nil.
	TLS *tls.Config
	// Dial opens the connections below gRPC. Default: TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Options may replace the credentials that follow from TLS.
	Options []grpc.DialOption
}

// Tunnel dials streams, and is a net.Listener for those that arrive.
type Tunnel struct {
	cfg      Config
	arriving chan net.Conn
	closed   <-chan struct{}
	close    context.CancelFunc

	mu     sync.Mutex
	dialed map[*conn]<-chan struct{} // the channel is closed when gRPC has released the connection
}

// New returns a Tunnel, to which no stream arrives before Register.
func New(cfg Config) *Tunnel {
	if cfg.Dial == nil {
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &Tunnel{cfg: cfg, arriving: make(chan net.Conn), closed: ctx.Done(), close: cancel, dialed: map[*conn]<-chan struct{}{}}
}

// Register adds the service to a server, unless that has it already. gRPC would end the process then.
func (t *Tunnel) Register(server grpc.ServiceRegistrar) error {
	if s, ok := server.(interface {
		GetServiceInfo() map[string]grpc.ServiceInfo
	}); ok {
		if _, taken := s.GetServiceInfo()[service]; taken {
			return fmt.Errorf("the gRPC server already has the service %s: each member needs a new server", service)
		}
	}
	server.RegisterService(&grpc.ServiceDesc{
		ServiceName: service,
		HandlerType: (*any)(nil),
		Streams:     []grpc.StreamDesc{{StreamName: connect, Handler: t.serve, ServerStreams: true, ClientStreams: true}},
		Metadata:    File_raft_raft_raftgrpc_internal_tunnel_tunnel_proto.Path(),
	}, t)
	return nil
}

// serve returns when the connection has ended.
func (t *Tunnel) serve(_ any, s grpc.ServerStream) error {
	caller, ok := peer.FromContext(s.Context())
	if !ok {
		return status.Error(codes.Internal, "raftgrpc: an interceptor has removed the caller's address from the context")
	}
	ctx, abort := context.WithCancel(s.Context())
	defer abort()
	c := newConn(caller.LocalAddr, asTCP(caller.Addr), abort)
	go c.run(s)
	select {
	case t.arriving <- c:
		<-ctx.Done()
	case <-ctx.Done():
	case <-t.closed:
	}
	return nil
}

// asTCP restores the type of a TCP address, of which grpc.Server.ServeHTTP keeps only the text. Package replica
// recognizes other servers by that type.
func asTCP(address net.Addr) net.Addr {
	if parsed, err := netip.ParseAddrPort(fmt.Sprint(address)); err == nil {
		return net.TCPAddrFromAddrPort(parsed)
	}
	return address
}

// Dial opens a connection. It returns the errors of the network unchanged, and does not wait for gRPC's handshakes:
// if they fail, the first Read or Write does.
//
// Each stream has its own gRPC client, which connects only once. So gRPC's backoff never applies, closing a silent
// stream closes its socket without any keepalive, and no heartbeat waits in a socket behind a snapshot.
func (t *Tunnel) Dial(ctx context.Context, address string) (net.Conn, error) {
	socket, err := t.cfg.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	client, err := t.newClient(socket, address)
	if err != nil {
		_ = socket.Close()
		return nil, err
	}
	streamCtx, abort := context.WithCancel(context.Background())
	c, released := newConn(socket.LocalAddr(), socket.RemoteAddr(), abort), make(chan struct{})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dialed[c] = released
	go func() {
		defer close(released)
		if s, err := client.NewStream(streamCtx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, Method); err != nil {
			c.end(err)
		} else {
			c.run(s)
		}
		_ = socket.Close() // first, or gRPC would wait for a silent peer
		_ = client.Close()
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.dialed, c)
	}()
	return c, nil
}

// newClient returns a client that uses only this socket.
func (t *Tunnel) newClient(socket net.Conn, address string) (*grpc.ClientConn, error) {
	security := insecure.NewCredentials()
	if t.cfg.TLS != nil {
		config := t.cfg.TLS.Clone()
		config.NextProtos = nil // gRPC adds h2, and the server must choose that
		security = credentials.NewTLS(config)
	}
	var used atomic.Bool
	dial := func(context.Context, string) (net.Conn, error) {
		if used.Swap(true) {
			return nil, net.ErrClosed
		}
		return socket, nil
	}
	target := url.URL{Scheme: "passthrough", Path: "/" + address}
	return grpc.NewClient(target.String(), slices.Concat(
		[]grpc.DialOption{
			grpc.WithTransportCredentials(security),
			grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window), // else each message causes a ping
			grpc.WithWriteBufferSize(writeBuffer),
		},
		t.cfg.Options,
		[]grpc.DialOption{grpc.WithContextDialer(dial), grpc.WithDisableRetry()}, // a retry would repeat bytes
	)...)
}

// Accept returns the next stream that has arrived.
func (t *Tunnel) Accept() (net.Conn, error) {
	select {
	case c := <-t.arriving:
		return c, nil
	case <-t.closed:
		return nil, net.ErrClosed
	}
}

// Close refuses further streams. It closes the dialled connections, and waits for their goroutines, which takes up
// to a second. Dial still works afterwards. Whoever has accepted a connection must close it.
func (t *Tunnel) Close() error {
	t.close()
	t.mu.Lock()
	dialed := maps.Clone(t.dialed)
	t.mu.Unlock()
	for c := range dialed {
		_ = c.Close() // it may be closed already
	}
	for _, released := range dialed {
		<-released
	}
	return nil
}

// Addr returns a placeholder, because only the gRPC server knows where it listens.
func (t *Tunnel) Addr() net.Addr { return placeholder{} }

type placeholder struct{}

func (placeholder) Network() string { return "grpc" }
func (placeholder) String() string  { return Method }
