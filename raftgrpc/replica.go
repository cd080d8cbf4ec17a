package raftgrpc

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/raftgrpc/internal/tunnel"
	"github.com/raft/raft/replica"
)

// ForReplica makes a member, a replica.Host or a database of raftsql connect through gRPC. It registers on server, and
// sets cfg.Listener and cfg.Dial. Call it when cfg is otherwise complete, before the server's Serve. Then pass cfg
// to replica.Open, once.
//
// The addresses in cfg are those of the members' gRPC servers. cfg needs TLS or Plaintext, also on loopback. As with any
// Dial, the member does not check the form of an address that you later pass to Add or Move.
//
// If cfg has a Dial, that opens the connections below gRPC. The options apply to them too, except for
// grpc.WithContextDialer. An error matches [replica.ErrConfig].
func ForReplica(server grpc.ServiceRegistrar, cfg *replica.Config, options ...grpc.DialOption) error {
	if cfg.Listener != nil || cfg.Listen != "" {
		return fmt.Errorf("%w: Listener and Listen must not be set with raftgrpc, because the gRPC server listens", replica.ErrConfig)
	}
	if cfg.TLS == nil && !cfg.Plaintext {
		return fmt.Errorf("%w: %s", replica.ErrConfig, needsTLS)
	}
	if cfg.Dial == nil {
		if err := checkAddresses(cfg); err != nil {
			return err
		}
	}
	t := tunnel.New(tunnel.Config{TLS: cfg.TLS, Dial: cfg.Dial, Options: options})
	if err := t.Register(server); err != nil {
		return fmt.Errorf("%w: %w", replica.ErrConfig, err)
	}
	cfg.Listener = t
	cfg.Dial = t.Dial
	return nil
}

// checkAddresses applies the rules for TCP addresses. Package replica skips them for a Config with a Dial.
func checkAddresses(cfg *replica.Config) error {
	addresses := slices.Sorted(maps.Values(cfg.Members))
	for _, address := range append([]string{cfg.Address}, cfg.Peers...) {
		if address = strings.TrimSpace(address); address != "" {
			addresses = append(addresses, address)
		}
	}
	rules := kernel.Config{TLS: cfg.TLS, Plaintext: cfg.Plaintext}
	for _, address := range addresses {
		if problem := rules.CheckAddress(address); problem != "" {
			return fmt.Errorf("%w: %s", replica.ErrConfig, problem)
		}
		if !rules.IsDialable(address) || rules.Trimmed(address) != address {
			return fmt.Errorf("%w: %q must be the host:port at which other members reach the gRPC server", replica.ErrConfig, address)
		}
	}
	return nil
}
