package durable

import (
	"context"
	"io"
	"log/slog"

	"github.com/raft/raft/replica"
)

type ourMachine = replica.Machine[[]byte, struct{}]

type ourNode struct {
	cfg     replica.Config
	host    *replica.Host // nil for a single group
	members []*replica.Member[ourMachine, []byte, struct{}]
}

// openOurs uses the default settings, and Quiesce if there are several groups.
func openOurs(cfg Config) (node, error) {
	n := &ourNode{members: make([]*replica.Member[ourMachine, []byte, struct{}], cfg.Groups+1), cfg: replica.Config{
		ID: cfg.ID, Dir: cfg.Dir, Members: cfg.Members, Listen: cfg.Listen, Logger: slog.New(slog.DiscardHandler),
		Quiesce: cfg.Groups > 1, SnapshotBytes: int64(cfg.SnapshotAfter) * (valueSize + 16),
	}}
	var err error
	if cfg.Groups > 1 {
		n.host, err = replica.NewHost(n.cfg)
	}
	return n, err
}

func (n *ourNode) start(group int, s *state) (err error) {
	var machine ourMachine = inMemory{s}
	if s.file != nil {
		machine = persistent{inMemory{s}}
	}
	if n.host == nil {
		n.members[group], err = replica.Open(context.Background(), n.cfg, machine)
	} else {
		n.members[group], err = replica.Start(context.Background(), n.host, replica.Group{ID: uint64(group)}, machine)
	}
	return err
}

func (n *ourNode) write(ctx context.Context, group int, command []byte) error {
	_, err := n.members[group].Do(ctx, command)
	return err
}

func (n *ourNode) submit(ctx context.Context, command []byte) func() error {
	future := n.members[1].Submit(ctx, command)
	return func() error {
		_, err := future.Result()
		return err
	}
}

func (n *ourNode) read(ctx context.Context, group int, f func()) error {
	return n.members[group].Read(ctx, func(ourMachine) { f() })
}

func (n *ourNode) leader(group int) uint64 { return n.members[group].Status().Leader }

func (n *ourNode) close() error {
	if n.host != nil {
		return n.host.Close()
	}
	return n.members[1].Close()
}

type inMemory struct{ *state }

func (m inMemory) Apply(command []byte) struct{} {
	m.apply(command)
	return struct{}{}
}
func (m inMemory) Snapshot() (func(io.Writer) error, error) { return m.snapshot(), nil }
func (m inMemory) Restore(r io.Reader) error                { return m.restore(r) }

type persistent struct{ inMemory }

func (m persistent) Applied() (uint64, error)  { return 0, nil }
func (m persistent) Commit(index uint64) error { return m.commit(index) }
func (m persistent) Sync() error               { return nil }
