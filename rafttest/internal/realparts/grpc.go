package realparts

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// pingAfter is the shortest keepalive time that gRPC allows.
const pingAfter = 10 * time.Second

type grpcTransport struct {
	dial   Dialer
	server *grpc.Server

	mu      sync.Mutex
	clients map[string]*grpc.ClientConn
}

// NewGRPC returns a Transport that sends each packet in a unary call.
func NewGRPC(dial Dialer, options ...grpc.ServerOption) Transport {
	defaults := []grpc.ServerOption{
		grpc.MaxRecvMsgSize(maxPacket), // gRPC's own limit of 4 MiB would refuse a larger snapshot forever
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingAfter / 2}),
		grpc.ConnectionTimeout(sendTimeout), // Stop waits for handshakes
	}
	server := grpc.NewServer(append(defaults, options...)...)
	return &grpcTransport{dial: dial, server: server, clients: map[string]*grpc.ClientConn{}}
}

// Serve describes the service by hand, so that it needs no generated code. It runs no interceptors.
func (t *grpcTransport) Serve(l net.Listener, receive Receiver) error {
	handler := func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		var packet wrapperspb.BytesValue
		if err := decode(&packet); err != nil {
			return nil, err
		}
		return &emptypb.Empty{}, receive(ctx, packet.Value)
	}
	methods := []grpc.MethodDesc{{MethodName: "Send", Handler: handler}}
	t.server.RegisterService(&grpc.ServiceDesc{ServiceName: "realparts.Raft", Methods: methods}, nil)
	if err := t.server.Serve(l); !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

// Send has no retry policy. Without one, gRPC repeats only calls that the server has not handled.
func (t *grpcTransport) Send(ctx context.Context, address string, packet []byte) error {
	client, err := t.client(address)
	if err != nil {
		return err
	}
	return client.Invoke(ctx, "/realparts.Raft/Send", wrapperspb.Bytes(packet), &emptypb.Empty{})
}

func (t *grpcTransport) client(address string) (*grpc.ClientConn, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if client, ok := t.clients[address]; ok {
		return client, nil
	}
	// By default, gRPC waits up to two minutes before it reconnects.
	reconnect := backoff.Config{BaseDelay: tickInterval, Multiplier: 2, MaxDelay: 5 * tickInterval}
	// With "passthrough", the dialer gets the address as it is. Otherwise gRPC would ask the real DNS.
	client, err := grpc.NewClient("passthrough:///"+address,
		grpc.WithContextDialer(t.dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: sendTimeout}),
		// A call that times out does not close a dead connection. An unanswered ping does.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingAfter, Timeout: sendTimeout}),
	)
	if err != nil {
		return nil, err
	}
	t.clients[address] = client
	return client, nil
}

// Close must be called after the last Send has returned.
func (t *grpcTransport) Close() (err error) {
	for _, client := range t.clients {
		err = errors.Join(err, client.Close())
	}
	t.server.Stop()
	return err
}
