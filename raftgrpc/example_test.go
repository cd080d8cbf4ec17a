package raftgrpc_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"os"
	"time"

	"google.golang.org/grpc"

	"github.com/raft/raft/raftgrpc"
	"github.com/raft/raft/replica"
)

// Counter is a state machine that adds numbers.
type Counter struct{ sum int }

func (c *Counter) Apply(n int) int {
	c.sum += n
	return c.sum
}

func (c *Counter) Snapshot() (func(io.Writer) error, error) {
	sum := c.sum
	return func(w io.Writer) error {
		_, err := fmt.Fprintln(w, sum)
		return err
	}, nil
}

func (c *Counter) Restore(r io.Reader) error {
	_, err := fmt.Fscanln(r, &c.sum)
	return err
}

// Three members run on loopback, each on a gRPC server of its own. In production, set Config.TLS instead of Plaintext,
// and give the gRPC server the same configuration with grpc.Creds.
func ExampleForReplica() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	listeners, addresses := listenOnLoopback(3)

	var member *replica.Member[*Counter, int, int]
	for id, listener := range listeners {
		dir, err := os.MkdirTemp("", "counter")
		check(err)
		defer os.RemoveAll(dir)

		var stopper raftgrpc.Stopper
		server := grpc.NewServer(stopper.Option())
		cfg := replica.Config{ID: id, Dir: dir, Members: addresses, Plaintext: true, Logger: slog.New(slog.DiscardHandler)}
		check(raftgrpc.ForReplica(server, &cfg))
		member, err = replica.Open(ctx, cfg, new(Counter))
		check(err)
		// Register your own services here.
		go server.Serve(listener)
		defer stopper.Shutdown(ctx, server, member)
	}

	sum, err := member.Do(ctx, 5)
	fmt.Println(sum, err)
	// Output: 5 <nil>
}

func listenOnLoopback(members uint64) (map[uint64]net.Listener, map[uint64]string) {
	listeners, addresses := map[uint64]net.Listener{}, map[uint64]string{}
	for id := uint64(1); id <= members; id++ {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		check(err)
		listeners[id], addresses[id] = listener, listener.Addr().String()
	}
	return listeners, addresses
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
