package durable

import (
	"cmp"
	"context"
	"io"
	"log/slog"

	"github.com/raft/raft/compare/internal/bookingpb"
	"github.com/raft/raft/replica"
)

type ourMachine[C any] = replica.Machine[C, struct{}]

// The context of a client holds its *replica.Token under tokenKey, if it keeps one.
type tokenKey struct{}

// ourNode has commands of type C.
type ourNode[C any] struct {
	machine func(*state) ourMachine[C]
	command func([]byte) C

	cfg     replica.Config
	host    *replica.Host // nil for a single group
	members []*replica.Member[ourMachine[C], C, struct{}]
}

func openOurs(cfg Config) (node, error) {
	switch cfg.Commands {
	case messages:
		n := &ourNode[*bookingpb.Booking]{machine: forMessages, command: func([]byte) *bookingpb.Booking { return theMessage }}
		return n, n.open(cfg)
	case structs:
		n := &ourNode[booking]{machine: forBookings, command: func([]byte) booking { return theBooking }}
		return n, n.open(cfg)
	}
	n := &ourNode[[]byte]{machine: forBytes, command: func(b []byte) []byte { return b }}
	return n, n.open(cfg)
}

// open uses the default settings, and Quiesce if there are several groups.
func (n *ourNode[C]) open(cfg Config) (err error) {
	n.members = make([]*replica.Member[ourMachine[C], C, struct{}], cfg.Groups+1)
	n.cfg = replica.Config{
		ID: cfg.ID, Dir: cfg.Dir, Members: cfg.Members, Listen: cfg.Listen, Logger: slog.New(slog.DiscardHandler),
		Quiesce: cfg.Groups > 1, SnapshotBytes: int64(cfg.SnapshotAfter) * int64(cmp.Or(cfg.CommandBytes, valueSize)+16),
	}
	if cfg.TLS {
		if n.cfg.TLS, err = tlsFiles.Load(nil); err != nil {
			return err
		}
	}
	if cfg.Groups > 1 {
		n.host, err = replica.NewHost(n.cfg)
	}
	return err
}

func (n *ourNode[C]) start(group int, s *state) (err error) {
	machine := n.machine(s)
	if n.host == nil {
		n.members[group], err = replica.Open(context.Background(), n.cfg, machine)
	} else {
		n.members[group], err = replica.Start(context.Background(), n.host, replica.Group{ID: uint64(group)}, machine)
	}
	return err
}

func (n *ourNode[C]) write(ctx context.Context, group int, command []byte) error {
	_, err := n.members[group].Do(ctx, n.command(command))
	if token, keeps := ctx.Value(tokenKey{}).(*replica.Token); keeps {
		*token = n.members[group].Seen()
	}
	return err
}

func (n *ourNode[C]) submit(ctx context.Context, command []byte) func() error {
	future := n.members[1].Submit(ctx, n.command(command))
	return func() error {
		_, err := future.Result()
		return err
	}
}

func (n *ourNode[C]) read(ctx context.Context, group int) error {
	m := n.members[group]
	if token, keeps := ctx.Value(tokenKey{}).(*replica.Token); keeps {
		return m.ReadAfter(ctx, *token, func(ourMachine[C]) { *token = m.Seen() })
	}
	return m.Read(ctx, func(ourMachine[C]) {})
}

func (n *ourNode[C]) leader(group int) uint64 { return n.members[group].Status().Leader }

func forBytes(s *state) ourMachine[[]byte] {
	if s.file != nil {
		return persistent{inMemory{s}}
	}
	return inMemory{s}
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

type bookings struct{ inMemory }

func forBookings(s *state) ourMachine[booking] { return bookings{inMemory{s}} }

func (m bookings) Apply(b booking) struct{} {
	m.book(b.Wish)
	return struct{}{}
}

type bookingMessages struct{ inMemory }

func forMessages(s *state) ourMachine[*bookingpb.Booking] { return bookingMessages{inMemory{s}} }

func (m bookingMessages) Apply(b *bookingpb.Booking) struct{} {
	m.book(b.GetWish())
	return struct{}{}
}
