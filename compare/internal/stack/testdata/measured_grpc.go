package main

import "net"

// startServing lets the gRPC server accept the connections, as in a service whose API is gRPC. The HTTP API gets a
// port of its own.
func startServing(cfg config) (m *member, err error) {
	peers := cfg.listener
	if cfg.listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		return nil, err
	}
	if m, err = start(cfg); err == nil {
		go func() { m.stop(m.transport.grpc.Serve(peers)) }()
	}
	return m, err
}
