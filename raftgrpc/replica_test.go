package raftgrpc_test

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/raft/raft/raftgrpc"
	"github.com/raft/raft/replica"
)

type counterMember = replica.Member[*Counter, int, int]

func openMember(t *testing.T, server *grpc.Server, cfg replica.Config, options ...grpc.DialOption) *counterMember {
	return openMachine(t, server, cfg, new(Counter), options...)
}

func openMachine[M replica.Machine[int, int]](t *testing.T, server *grpc.Server, cfg replica.Config, machine M, options ...grpc.DialOption) *replica.Member[M, int, int] {
	cfg.Dir = t.TempDir()
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	require.NoError(t, raftgrpc.ForReplica(server, &cfg, options...))
	member, err := replica.Open(t.Context(), cfg, machine)
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = member.Close()
		server.Stop()
	})
	return member
}

func add(t *testing.T, member *counterMember) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := member.Do(ctx, 1)
	require.NoError(t, err)
}

func TestForReplicaChecksTheConfig(t *testing.T) {
	for _, tt := range []struct {
		name    string
		cfg     replica.Config
		problem string
	}{
		{"loopback", replica.Config{Address: "localhost:1", Peers: []string{"[::1]:2"}}, "or Config.Plaintext"},
		{"another server", replica.Config{Members: map[uint64]string{1: "localhost:1", 2: "two.test:1"}}, "or Config.Plaintext"},
		{"untidy Peers", replica.Config{Address: "localhost:1", Peers: []string{" [::1]:2", ""}, Plaintext: true}, ""},
		{"Plaintext", replica.Config{Address: "two.test:1", Plaintext: true}, ""},
		{"no host", replica.Config{Address: "0.0.0.0:1", Plaintext: true}, "0.0.0.0"},
		{"no port", replica.Config{Members: map[uint64]string{1: "two.test"}, Plaintext: true}, "two.test"},
		{"Dial", replica.Config{Dial: dialLoopback}, "or Config.Plaintext"},
		{"Listen", replica.Config{Listen: ":1"}, "Listen"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if err := raftgrpc.ForReplica(grpc.NewServer(), &tt.cfg); tt.problem == "" {
				require.NoError(t, err)
			} else {
				require.ErrorIs(t, err, replica.ErrConfig)
				require.ErrorContains(t, err, tt.problem)
			}
		})
	}
}

func TestGroupsOfAHostShareItsServer(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	listeners := map[uint64]net.Listener{1: listen(t), 2: listen(t)}
	addresses := map[uint64]string{1: listeners[1].Addr().String(), 2: listeners[2].Addr().String()}
	groups := map[uint64][]*counterMember{}
	for id, l := range listeners {
		var stopper raftgrpc.Stopper
		server := grpc.NewServer(stopper.Option())
		cfg := replica.Config{ID: id, Dir: t.TempDir(), Members: addresses, Plaintext: true, Logger: slog.New(slog.DiscardHandler)}
		require.NoError(t, raftgrpc.ForReplica(server, &cfg))
		host, err := replica.NewHost(cfg)
		require.NoError(t, err)
		go server.Serve(l)
		defer func() { require.NoError(t, stopper.Shutdown(ctx, server, host)) }()
		for _, group := range []uint64{1, 2} {
			member, err := replica.Start(ctx, host, replica.Group{ID: group}, new(Counter))
			require.NoError(t, err)
			groups[group] = append(groups[group], member)
		}
	}
	for _, members := range groups {
		for i, member := range members {
			sum, err := member.Do(ctx, 1)
			require.NoError(t, err)
			require.Equal(t, i+1, sum)
		}
	}
}

// padded is a Counter whose snapshots exceed all of gRPC's limits.
type padded struct {
	Counter
	restored atomic.Bool
}

const padding = 12 << 20

func (p *padded) Snapshot() (func(io.Writer) error, error) {
	write, err := p.Counter.Snapshot()
	return func(w io.Writer) error {
		_, err := w.Write(make([]byte, padding))
		return errors.Join(err, write(w))
	}, err
}

func (p *padded) Restore(r io.Reader) error {
	p.restored.Store(true)
	_, err := io.CopyN(io.Discard, r, padding)
	return errors.Join(err, p.Counter.Restore(r))
}

func TestNewMemberFetchesALargeSnapshot(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	secure := newCA(t)("members")
	open := func(id uint64, machine *padded) (*replica.Member[*padded, int, int], string) {
		server, l := newServer(secure), listen(t)
		cfg := replica.Config{ID: id, Members: map[uint64]string{id: l.Addr().String()}, Join: id > 1, TLS: secure, Plaintext: secure == nil}
		member := openMachine(t, server, cfg, machine)
		go server.Serve(l)
		return member, l.Addr().String()
	}
	first, _ := open(1, new(padded))
	for range 2 { // the log reaches back to the previous snapshot
		_, err := first.Do(ctx, 3)
		require.NoError(t, errors.Join(err, first.Snapshot(ctx)))
	}
	state := new(padded)
	second, address := open(2, state)
	require.NoError(t, first.Add(ctx, 2, address))
	sum, err := second.Do(ctx, 1)
	require.NoError(t, err)
	require.Equal(t, 7, sum)
	require.True(t, state.restored.Load())
}

// gate is a service whose call for the name "slow" waits, and then writes.
type gate struct {
	grpc_health_v1.UnimplementedHealthServer
	member         *counterMember
	entered, leave chan struct{}
}

func (g *gate) Check(ctx context.Context, r *grpc_health_v1.HealthCheckRequest) (_ *grpc_health_v1.HealthCheckResponse, err error) {
	if r.Service == "slow" {
		close(g.entered)
		select {
		case <-g.leave:
			_, err = g.member.Do(ctx, 1)
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return &grpc_health_v1.HealthCheckResponse{}, err
}

type closerFunc func() error

func (f closerFunc) Close() error { return f() }

func TestShutdown(t *testing.T) {
	for name, callFinishes := range map[string]bool{"the call finishes": true, "the call hangs": false} {
		t.Run(name, func(t *testing.T) {
			listeners := []net.Listener{listen(t), listen(t), listen(t)}
			addresses := map[uint64]string{}
			for i, l := range listeners {
				addresses[uint64(i+1)] = l.Addr().String()
			}
			var stopper raftgrpc.Stopper
			servers := []*grpc.Server{grpc.NewServer(stopper.Option()), grpc.NewServer(), grpc.NewServer()}
			service := &gate{entered: make(chan struct{}), leave: make(chan struct{})}
			grpc_health_v1.RegisterHealthServer(servers[0], service)
			var members []*counterMember
			for i, server := range servers {
				members = append(members, openMember(t, server, replica.Config{ID: uint64(i + 1), Members: addresses, Plaintext: true}))
				service.member = members[0]
			}
			for i, server := range servers {
				go server.Serve(listeners[i])
			}
			eventually(t, func() bool { return members[0].Lead(t.Context(), 1) == nil })

			conn, err := grpc.NewClient("passthrough:///"+addresses[1], grpc.WithTransportCredentials(insecure.NewCredentials()))
			require.NoError(t, err)
			defer conn.Close()
			call := func(name string) error {
				_, err := grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{Service: name})
				return err
			}
			slow, stopped := make(chan error, 1), make(chan error, 1)
			go func() { slow <- call("slow") }()
			receive(t, service.entered)
			require.NoError(t, call("new"))

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			handsOver := make(chan error, 1)
			member := closerFunc(func() error {
				handsOver <- members[0].Lead(t.Context(), 2) // as Close does, but with a result
				return members[0].Close()
			})
			go func() { stopped <- stopper.Shutdown(ctx, servers[0], member) }()
			eventually(t, func() bool { return status.Code(call("new")) == codes.Unavailable })
			if callFinishes {
				close(service.leave)
				require.NoError(t, receive(t, slow))
				require.NoError(t, receive(t, stopped))
			} else {
				cancel()
				require.ErrorIs(t, receive(t, stopped), context.Canceled)
				require.Error(t, receive(t, slow))
			}
			require.NoError(t, receive(t, handsOver))
			add(t, members[1])
		})
	}
}
