package stack

import (
	"crypto/tls"
	"net"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/raft/raft"
	"github.com/raft/raft/raftgrpc"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftpb"
)

// transport is either of ours.
type transport interface {
	AddPeer(id uint64, url string) error
	Send([]*raftpb.Message)
}

// carrier makes a transport, and serves it on a listener.
type carrier func(rafthttp.Config, net.Listener) (transport, error)

func overHTTP(cfg rafthttp.Config, l net.Listener) (transport, error) {
	t, err := rafthttp.New(cfg)
	if err != nil {
		return nil, err
	}
	if cfg.TLS != nil {
		l = tls.NewListener(l, cfg.TLS)
	}
	spawn(func() error { return http.Serve(l, t.Handler()) })
	return t, nil
}

func overGRPC(cfg raftgrpc.Config, l net.Listener) (transport, error) {
	options := []grpc.ServerOption{grpc.StaticStreamWindowSize(4 << 20), grpc.StaticConnWindowSize(4 << 20)} // as raftgrpc advises
	if cfg.TLS != nil {
		options = append(options, grpc.Creds(credentials.NewTLS(cfg.TLS)))
	}
	server := grpc.NewServer(options...)
	t, err := raftgrpc.New(server, cfg)
	if err != nil {
		return nil, err
	}
	spawn(func() error { return server.Serve(l) })
	return t, nil
}

func (over carrier) connect(cfg Config, node *raft.Node) (transport, error) {
	l, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		return nil, err
	}
	t, err := over(rafthttp.Config{ID: cfg.ID, ClusterID: 1, Raft: rafthttp.ForNode(node), TLS: cfg.TLS, Plaintext: true}, l)
	if err != nil {
		return nil, err
	}
	scheme := "http://"
	if cfg.TLS != nil {
		scheme = "https://"
	}
	for id, address := range cfg.Members {
		if id == cfg.ID {
			continue
		}
		if err := t.AddPeer(id, scheme+address); err != nil {
			return nil, err
		}
	}
	return t, nil
}
