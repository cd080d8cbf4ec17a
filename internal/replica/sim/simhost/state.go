package simhost

import (
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
)

// This file has the calls about a whole state. Each of them makes several calls of the engine.

// afterRead makes a call when the machine has got all commands that were answered.
func (m *Member) afterRead(kind engine.CallKind) *Call {
	c := m.begin(engine.NewCatchUp())
	c.then = func(ended *engine.Call) (*engine.Call, error) {
		if ended.Kind == kind || ended.Err != nil {
			return nil, ended.Err
		}
		return newCall(kind), m.err
	}
	return c
}

func newCall(kind engine.CallKind) *engine.Call {
	return &engine.Call{Kind: kind, Done: make(chan struct{}, 1)}
}

// TakeSnapshot begins a call like replica.Member.Snapshot.
func (m *Member) TakeSnapshot() *Call { return m.afterRead(engine.CallSnapshot) }

// Verify begins a call like replica.Member.Verify.
func (m *Member) Verify() *Call { return m.afterRead(engine.CallVerify) }

// NewestSnapshot returns the index of the newest snapshot, or 0.
func (m *Member) NewestSnapshot() uint64 { return m.worker.Engine().Status(m.group).Snapshot }

// Restore begins a call like replica.Member.Restore, with pieces of the given size. Its attempts have the
// ids from id+1 on.
func (m *Member) Restore(state []byte, size int, id uint64) *Call {
	steps := m.worker.NewRestoration(m.group, &stateSource{state: state, size: size, id: id})
	c := m.begin(engine.NewCatchUp())
	c.then = func(ended *engine.Call) (*engine.Call, error) {
		if over, outcome := steps.Advance(ended.Err); over {
			return nil, outcome
		}
		if m.err != nil {
			return nil, base.NoEffect(m.err)
		}
		if p, ok := steps.Piece(); ok {
			return engine.NewPiece(p), nil
		}
		return engine.NewCatchUp(), nil
	}
	c.gaveUp = func(err error) error {
		_, outcome := steps.Advance(err)
		return outcome
	}
	return c
}

// stateSource is a kernel.StateSource with pieces of one size.
type stateSource struct {
	state, rest []byte
	size        int
	id          uint64
}

func (s *stateSource) Rewind() uint64 {
	s.rest, s.id = s.state, s.id+1
	return s.id
}

func (s *stateSource) Next() ([]byte, error) {
	data := s.rest[:min(s.size, len(s.rest))]
	s.rest = s.rest[len(data):]
	return data, nil
}
