package main

// This file joins those of examples/tutorial: see ../tutorial.go. It replaces the map, and the clients of the HTTP API.

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/durable"
	"github.com/raft/raft/compare/internal/stack"
)

func init() { child.Serve(&durable.Member{Tutorial: startMeasured}) } // it never returns, so main does not run

// startMeasured does what -init bootstrap and a start do, with the defaults of all flags.
func startMeasured(c stack.Config) (stack.Member, error) {
	*dirFlag = c.Dir
	cfg, err := configFromFlags(c.ID, c.Members[c.ID])
	if err != nil {
		return nil, err
	}
	cfg.state, cfg.tls = &measuredState{state: c.State}, c.TLS
	if err := cfg.dir.initialize(identity{Cluster: cfg.cluster, ID: c.ID, Peers: c.Members}); err != nil {
		return nil, err
	}
	if cfg.listener, err = cfg.listen(c.Listen); err != nil {
		return nil, err
	}
	cfg.logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})) // peers come and go
	m, err := startServing(cfg)
	return measuredMember{m}, err
}

type measuredMember struct{ *member }

func (m measuredMember) Leader() uint64 { return m.node.Status().Lead }

func (m measuredMember) Write(ctx context.Context, command []byte) error {
	_, err := m.write(ctx, command)
	return err
}

type measuredState struct {
	state  stack.StateMachine
	frozen []byte
}

func (s *measuredState) Apply(command []byte) ([]byte, error) {
	s.state.Apply(command)
	return nil, nil
}

func (s *measuredState) Freeze() (err error) {
	s.frozen, err = s.state.Snapshot()
	return err
}

func (s *measuredState) Snapshot(w io.Writer) error {
	_, err := w.Write(s.frozen)
	return err
}

func (s *measuredState) Restore(r io.Reader) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return s.state.Restore(data)
}

func (*measuredState) Query([]byte) ([]byte, error) { return nil, errors.ErrUnsupported }
func (*measuredState) HasID([]byte) bool            { return false }
func (*measuredState) Commit(position) error        { return nil }
func (*measuredState) Load() (position, error)      { return position{}, nil }
