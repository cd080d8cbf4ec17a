// Ledger is a gRPC service on package replica. The files in testdata/core put the same service on the core.
// Its page is https://github.com/raft/raft/blob/main/docs/grpc.md.
package main

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/otel/exporters/stdout/stdouttrace"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/reflection"

	"github.com/raft/raft/examples/ledger/ledgerpb"
	"github.com/raft/raft/examples/ledger/spans"
	"github.com/raft/raft/raftgrpc"
	"github.com/raft/raft/raftprom"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
	"github.com/raft/raft/replica/certs"
)

func main() {
	dir := flag.String("dir", "ledger-data", "the data `directory`")
	address := flag.String("address", "", "the `host:port` for clients and members")
	peers := flag.String("peers", "", "the `addresses` of all members, with commas")
	operators := flag.String("http", "127.0.0.1:8301", "the `host:port` for metrics and raftctl")
	certificates := flag.String("tls", "certs/members", "the `directory` with the members' certificate")
	flag.Parse()
	signal.Ignore(syscall.SIGPIPE) // a log without a reader must not end a member
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process

	// Records a call only if its client has sampled it. Put your own exporter here.
	traces := trace.NewTracerProvider(trace.WithBatcher(must(stdouttrace.New())), trace.WithSampler(trace.ParentBased(trace.NeverSample())))
	tracer := traces.Tracer("ledger")
	traced := otelgrpc.NewServerHandler(otelgrpc.WithTracerProvider(traces), otelgrpc.WithPropagators(propagation.TraceContext{}))

	mutualTLS := must(certs.Load(*certificates))
	var stopper raftgrpc.Stopper
	server := grpc.NewServer(append(secured(mutualTLS), stopper.Option(), grpc.StatsHandler(traced))...)
	cfg := replica.Config{Dir: *dir, Address: *address, Peers: strings.Split(*peers, ","), TLS: mutualTLS}
	check(raftgrpc.ForReplica(server, &cfg))
	member := must(replica.Open(ctx, cfg, new(ledger)))
	ledgerpb.RegisterLedgerServer(server, &service{
		write: func(ctx context.Context, t *ledgerpb.TransferRequest) (*ledgerpb.Receipt, error) {
			return member.Do(spans.With(ctx, tracer), t)
		},
		read: func(ctx context.Context, account string) (balance int64, err error) {
			err = member.Read(spans.With(ctx, tracer), func(l *ledger) { balance = l.balances[account] })
			return balance, err
		},
		unknownOutcome: replica.ErrUnknownOutcome,
	})
	reflection.Register(server)
	web := operatorServer(raftprom.Member("ledger", member), admin.Handler(member, admin.Options{Authorize: checkOperator}))

	failed := make(chan error, 2)
	go func() { failed <- server.Serve(must(net.Listen("tcp", *address))) }()
	go func() { failed <- web.Serve(must(tls.Listen("tcp", *operators, mutualTLS))) }()
	var err error
	select {
	case <-ctx.Done():
	case err = <-failed:
	case <-member.Done():
		err = member.Err()
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*callTimeout)
	defer cancel()
	check(errors.Join(err, stopper.Shutdown(ctx, server, member), traces.Shutdown(ctx)))
}

func checkOperator(r *http.Request) error {
	if r.TLS.PeerCertificates[0].Subject.CommonName != operatorName {
		return errors.New("an operator needs a certificate with the common name " + operatorName)
	}
	return nil
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
