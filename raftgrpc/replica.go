package raftgrpc

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/raft/raft/internal/sys/origin"
	"github.com/raft/raft/raftgrpc/internal/tunnel"
	"github.com/raft/raft/replica"
)

// ForReplica makes a member, a replica.Host or a database of raftsql connect through gRPC. It registers on server, and
// sets cfg.Listener and cfg.Dial. Call it when cfg is otherwise complete, before the server's Serve. Then pass cfg
// to replica.Open, once.
//
// The addresses in cfg are those of the members' gRPC servers. Beyond loopback, cfg needs TLS or Plaintext. Without
// either, ForReplica sets cfg.Plaintext, and itself refuses all other servers.
//
// If cfg has a Dial, that opens the connections below gRPC. The options apply to them too, except for
// grpc.WithContextDialer. An error matches [replica.ErrConfig].
func ForReplica(server grpc.ServiceRegistrar, cfg *replica.Config, options ...grpc.DialOption) error {
	if cfg.Listener != nil || cfg.Listen != "" {
		return fmt.Errorf("%w: Listener and Listen must not be set with raftgrpc, because the gRPC server listens", replica.ErrConfig)
	}
	confined := cfg.TLS == nil && !cfg.Plaintext
	if confined {
		if err := checkLoopback(cfg); err != nil {
			return err
		}
	}
	t := tunnel.New(tunnel.Config{TLS: cfg.TLS, Confined: confined, Dial: cfg.Dial, Options: options})
	if err := t.Register(server); err != nil {
		return fmt.Errorf("%w: %w", replica.ErrConfig, err)
	}
	cfg.Listener = t
	cfg.Dial = t.Dial
	cfg.Plaintext = cfg.Plaintext || confined
	return nil
}

// checkLoopback returns an error unless all members are known to be on this server.
func checkLoopback(cfg *replica.Config) error {
	if cfg.Dial != nil {
		return fmt.Errorf("%w: Dial may lead to other servers: %s", replica.ErrConfig, tunnel.Advice)
	}
	for _, address := range slices.Concat([]string{cfg.Address}, cfg.Peers, slices.Sorted(maps.Values(cfg.Members))) {
		address = strings.TrimSpace(address)
		if host, _, _ := net.SplitHostPort(address); address != "" && !origin.IsLoopback(host) {
			return fmt.Errorf("%w: %q is not a loopback address with a port: %s", replica.ErrConfig, address, tunnel.Advice)
		}
	}
	return nil
}
