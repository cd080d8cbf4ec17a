package main

import (
	"context"
	"flag"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/reflection"

	"github.com/raft/raft/examples/ledger/ledgerpb"
	"github.com/raft/raft/raftgrpc"
	"github.com/raft/raft/raftprom"
)

var httpFlag = flag.String("http", "", "the `host:port` at which member -id serves metrics and operators (default: none)")

// api has the fields that a member needs for the ledger.
type api struct {
	stopper raftgrpc.Stopper
	syncs   raftprom.SyncTimes
}

// newServer returns the server for clients and members. Without TLS, checkReach has confined it.
func (m *member) newServer(options ...grpc.ServerOption) *grpc.Server {
	if m.tls != nil {
		options = append(options, secured(m.tls)...)
	}
	server := grpc.NewServer(append(options, m.stopper.Option())...)
	ledgerpb.RegisterLedgerServer(server, &service{write: m.transfer, read: m.balance, unknownOutcome: errUnknownOutcome})
	reflection.Register(server)
	return server
}

// serveLedger serves both ports until the member's listener is closed. That leaves its connections open.
func (m *member) serveLedger() error {
	if *httpFlag != "" {
		if err := checkReach(*httpFlag); err != nil {
			return err
		}
		listener, err := m.listen(*httpFlag)
		if err != nil {
			return err
		}
		routes := http.NewServeMux() // without /write, which would bypass checkTransfer
		routes.Handle("/members", m.handler())
		routes.Handle("/status", m.handler())
		metrics := raftprom.Node("ledger", m.node, raftprom.Parts{Log: m.log, SyncTimes: &m.syncs, Transport: m.transport})
		web := operatorServer(metrics, routes)
		defer web.Close()
		m.tasks.Go(func() { m.stop(web.Serve(listener)) })
	}
	return m.transport.grpc.Serve(m.listener)
}

// shutdown finishes the open calls, closes the member, and delivers the last responses.
func (m *member) shutdown() error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*callTimeout)
	defer cancel()
	return m.stopper.Shutdown(ctx, m.transport.grpc, m)
}
