package raftgrpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Stopper stops a gRPC server and its member in the right order. The zero value is ready to use, for one server.
// It must not be copied.
type Stopper struct {
	mu       sync.RWMutex
	stopping bool
	calls    sync.WaitGroup
}

// Option returns an option for grpc.NewServer, with which the Stopper tracks the unary calls of clients. Without it,
// [Stopper.Shutdown] cannot let them finish before it closes the member. It adds to your own interceptors.
func (s *Stopper) Option() grpc.ServerOption {
	return grpc.ChainUnaryInterceptor(func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		if entered := s.enter(); !entered {
			return nil, status.Error(codes.Unavailable, "this server is stopping, and has not handled the call: try another one")
		}
		defer s.calls.Done()
		return handle(ctx, request)
	})
}

func (s *Stopper) enter() (entered bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.stopping {
		s.calls.Add(1)
	}
	return !s.stopping
}

// Shutdown takes the place of the server's GracefulStop:
//
//  1. It refuses new unary calls with codes.Unavailable, and waits for the open ones, which need the other members.
//  2. It closes member. A leader hands over its leadership, and then the members' streams end.
//  3. It calls GracefulStop, which delivers the last responses, and waits for your streaming calls.
//
// member is a replica.Member, a replica.Host or a database of raftsql. With the core, pass your own type: its Close
// should call Node.TransferLeadership if it leads, end its loop, and call [Transport.Stop].
//
// ctx limits steps 1 and 3. If it ends first, Shutdown still closes member, begins the server's Stop, and returns an
// error that matches the context's. Otherwise it returns the error of Close.
//
// The server must run through its Serve method. With ServeHTTP, GracefulStop panics: close the member, and then shut
// down the http.Server.
func (s *Stopper) Shutdown(ctx context.Context, server *grpc.Server, member io.Closer) error {
	s.mu.Lock()
	s.stopping = true
	s.mu.Unlock()
	drained := finishes(ctx, s.calls.Wait)
	err := member.Close()
	if drained && finishes(ctx, server.GracefulStop) {
		return err
	}
	go server.Stop() // it may wait for handlers, and for the handshakes of silent clients
	return errors.Join(err, fmt.Errorf("raftgrpc: shutdown did not wait for all calls of clients: %w", ctx.Err()))
}

// finishes calls f, and reports whether it returns before ctx ends.
func finishes(ctx context.Context, f func()) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}
