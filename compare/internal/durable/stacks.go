package durable

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raft/raft/compare/internal/measure"
	"github.com/raft/raft/compare/internal/stack"
)

// The names of the sides that compare the cores.
const (
	ourCore          = "this core"
	coreOnGRPC       = "raftgrpc"
	coreOnHTTP       = "rafthttp"
	ourReplica       = "package replica"
	etcdPlain        = "etcd raft"
	etcdAsync        = "etcd raft, async"
	etcdBatched      = "etcd raft, batched by its caller"
	etcdAsyncBatched = "etcd raft, async, batched by its caller"
)

// StackSettings describes the settings of the cores.
func StackSettings() string {
	return fmt.Sprintf("Stacks: examples/tutorial with its defaults, without its HTTP API and its map; "+
		"etcd's Node, wal and rafthttp with the same limits, and a snapshot in memory after each %d MiB; "+
		"async means AsyncStorageWrites; all leaders send while they write", stack.SnapshotBytes>>20)
}

// Stacks returns the cases of the cores with their logs and transports. The members keep their files below dir.
func Stacks(dir string) func(measure.Scale) []measure.Case {
	return func(scale measure.Scale) []measure.Case {
		return cases(dir, scale, "Stacks: the core on disks and sockets, 3 members with a process each, synced",
			stackWrites(1).rounds(6),
			stackWrites(64).rounds(6),
			stackWrites(512).rounds(6),
			grpcWrites("grpc", "the core on `raftgrpc`", Config{}, 64),
			grpcWrites("grpc", "the core on `raftgrpc`", Config{}, 512),
			grpcWrites("grpctls", "the core on `raftgrpc` with TLS", Config{TLS: true}, 64),
			grpcWrites("grpctls", "the core on `raftgrpc` with TLS", Config{TLS: true}, 512),
		)
	}
}

func warmWrites(name, about string, cfg Config, clients int) scenario {
	s := writes(name, about, cfg, clients)
	s.run = func(c *cluster) {
		c.start(setup{Config: cfg})
		// A new log behaves differently until it has been compacted a few times.
		const size = 16 << 10
		c.load(c.leader, Load{Clients: 64, Size: size, Count: c.scale.Of(8 * stack.SnapshotBytes / size)})
		c.writeApart(clients)
	}
	return s
}

func grpcWrites(name, about string, cfg Config, clients int) scenario {
	s := warmWrites(name, about, cfg, clients)
	s.libraries = []string{coreOnGRPC, coreOnHTTP}
	return s
}

func stackWrites(clients int) scenario {
	unbatched := []string{etcdPlain, etcdAsync}
	s := warmWrites("stack", "the core on disks and sockets", Config{}, clients)
	s.libraries = slices.Concat([]string{ourCore, ourReplica}, unbatched)
	if clients > 1 {
		s.libraries = append(s.libraries, etcdBatched, etcdAsyncBatched)
		s = s.against(measure.Throughput, "if etcd's caller does not batch proposals", unbatched...)
	}
	return s.against(measure.Throughput, "beside package `replica`", ourReplica)
}

// stackNode adapts a member of package stack.
type stackNode struct {
	writesOnly
	cfg         Config
	startMember func(stack.Config) (stack.Member, error)
	member      stack.Member
}

func openStack(start func(stack.Config) (stack.Member, error)) func(Config) (node, error) {
	return func(cfg Config) (node, error) { return &stackNode{cfg: cfg, startMember: start}, nil }
}

func (n *stackNode) start(_ int, s *state) (err error) {
	cfg := stack.Config{ID: n.cfg.ID, Dir: n.cfg.Dir, Listen: n.cfg.Listen, Members: n.cfg.Members, State: stackMachine{s}}
	if n.cfg.TLS {
		if cfg.TLS, err = tlsFiles.Load(nil); err != nil {
			return err
		}
	}
	n.member, err = n.startMember(cfg)
	return err
}

func (n *stackNode) write(ctx context.Context, _ int, command []byte) error {
	err := n.member.Write(ctx, command)
	if errors.Is(err, stack.ErrRepeat) {
		return errNotTaken
	}
	return err
}

func (n *stackNode) leader(int) uint64 { return n.member.Leader() }

type stackMachine struct{ *state }

func (m stackMachine) Apply(command []byte)      { m.apply(command) }
func (m stackMachine) Restore(data []byte) error { return m.restore(bytes.NewReader(data)) }

func (m stackMachine) Snapshot() ([]byte, error) {
	var b bytes.Buffer
	err := m.snapshot()(&b)
	return b.Bytes(), err
}
