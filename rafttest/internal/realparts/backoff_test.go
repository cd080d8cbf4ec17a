package realparts

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/raft/raft/rafttest/internal/program"
	"github.com/raft/raft/rafttest/internal/rule"
)

// naiveGRPC sends each packet in a call. It is no sample: module raftgrpc has a real transport.
type naiveGRPC struct {
	options []grpc.DialOption
	server  *grpc.Server
	receive Receiver
	clients sync.Map // from address to *grpc.ClientConn
}

func newNaiveGRPC(pauses backoff.Config) func(Dialer) Transport {
	return func(dial Dialer) Transport {
		t := &naiveGRPC{options: []grpc.DialOption{
			grpc.WithContextDialer(dial),
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: sendTimeout}),
		}}
		t.server = grpc.NewServer(grpc.UnknownServiceHandler(t.handle), grpc.ConnectionTimeout(sendTimeout))
		return t
	}
}

func (t *naiveGRPC) handle(_ any, stream grpc.ServerStream) error {
	var packet wrapperspb.BytesValue
	if err := stream.RecvMsg(&packet); err != nil {
		return err
	}
	if err := t.receive(stream.Context(), packet.Value); err != nil {
		return err
	}
	return stream.SendMsg(new(wrapperspb.BytesValue))
}

func (t *naiveGRPC) Serve(l net.Listener, receive Receiver) error {
	t.receive = receive
	_ = t.server.Serve(l) // only Close ends it
	return nil
}

func (t *naiveGRPC) Send(ctx context.Context, address string, packet []byte) error {
	client, ok := t.clients.Load(address)
	if !ok {
		created, err := grpc.NewClient("passthrough:///"+address, t.options...)
		if err != nil {
			return err
		}
		if client, ok = t.clients.LoadOrStore(address, created); ok {
			_ = created.Close()
		}
	}
	return client.(*grpc.ClientConn).Invoke(ctx, "/realparts.Raft/Send", wrapperspb.Bytes(packet), new(wrapperspb.BytesValue))
}

func (t *naiveGRPC) Close() error {
	for _, client := range t.clients.Range {
		_ = client.(*grpc.ClientConn).Close()
	}
	t.server.Stop()
	return nil
}

func TestRecoveryLimitFindsTheDefaultBackoffOfGRPC(t *testing.T) {
	short := backoff.DefaultConfig
	short.MaxDelay = time.Second
	for _, tt := range []struct {
		name     string
		pauses   backoff.Config
		recovery time.Duration
		seeds    uint64
		found    bool
	}{
		{"default backoff", backoff.DefaultConfig, 10 * time.Second, 20, true},
		{"short backoff", short, 10 * time.Second, 4, false},
		{"no limit", backoff.DefaultConfig, 0, 4, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			// The pauses are random, so the member may return just before an attempt.
			for seed := range tt.seeds {
				cfg := program.Config{Seed: seed, Recovery: tt.recovery, Only: "loseMinority"}
				if failure := (parts{newNaiveGRPC(tt.pauses), boltInDir}).run(t, cfg); failure != nil {
					t.Logf("seed %d: %.600v", seed, failure)
					require.True(t, tt.found)
					require.True(t, names(failure, []rule.Rule{rule.DeliverEventually}))
					return
				}
			}
			require.False(t, tt.found)
		})
	}
}
