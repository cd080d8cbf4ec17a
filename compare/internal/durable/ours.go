package durable

import (
	"context"
	"errors"
	"io"
	"log/slog"

	"github.com/raft/raft/replica"
)

// member is a member of package replica.
type member = replica.Member[*machine, []byte, struct{}]

// ourHost is a host of package replica. Only SnapshotBytes and Quiesce may differ from the default
// settings.
type ourHost struct {
	cfg     replica.Config
	host    *replica.Host // nil if there is only one group: then replica.Open makes its own host
	members []*member     // indexed by the number of the group
}

func openOurHost(cfg hostConfig) (host, error) {
	h := &ourHost{members: make([]*member, cfg.Groups+1), cfg: replica.Config{
		ID: cfg.ID, Dir: cfg.Dir, Members: cfg.Addresses, Logger: slog.New(slog.DiscardHandler),
		SnapshotBytes: cfg.SnapshotBytes, Quiesce: cfg.Groups > 1,
	}}
	if cfg.Groups == 1 {
		return h, nil
	}
	var err error
	h.host, err = replica.NewHost(h.cfg)
	return h, err
}

func (h *ourHost) start(group uint64, c counter) (err error) {
	if h.host == nil {
		h.members[group], err = replica.Open(context.Background(), h.cfg, &machine{c})
	} else {
		h.members[group], err = replica.Start(context.Background(), h.host, replica.Group{ID: group}, &machine{c})
	}
	return err
}

func (h *ourHost) write(ctx context.Context, group uint64, data []byte) error {
	_, err := h.members[group].Do(ctx, data)
	return err
}

func (h *ourHost) read(ctx context.Context, group uint64) error {
	return h.members[group].Read(ctx, func(*machine) {})
}

func (h *ourHost) leader(group uint64) uint64 { return h.members[group].Status().Leader }

func (h *ourHost) stop() error {
	switch {
	case h.host != nil:
		return h.host.Close()
	case h.members[1] != nil:
		return h.members[1].Close()
	}
	return nil
}

// machine counts commands. Its snapshots are empty, because no member needs one.
type machine struct{ counter counter }

func (m *machine) Apply(command []byte) struct{} {
	m.counter.Add(command)
	return struct{}{}
}

func (m *machine) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func (m *machine) Restore(io.Reader) error { return errors.ErrUnsupported }
