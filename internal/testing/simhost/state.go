package simhost

import (
	"errors"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/wire"
)

// This file has the calls about a whole state. Each of them makes several calls of the engine.

// afterRead does the same as host.Member.afterRead.
func (m *Member) afterRead(kind engine.CallKind) *Call {
	c := m.begin(newCall(engine.CallRead))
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

// restore does the same as host.Member.Restore, after the state was checked.
type restore struct {
	member *Member
	state  []byte
	size   int        // of a piece
	piece  wire.Piece // the latest one
	left   []byte     // the state after that piece
}

// Restore begins a call like replica.Member.Restore, with pieces of the given size. Its attempts have the
// ids from id+1 on.
func (m *Member) Restore(state []byte, size int, id uint64) *Call {
	r := &restore{member: m, state: state, size: size, piece: wire.Piece{ID: id}}
	c := m.begin(newCall(engine.CallRead))
	c.then, c.gaveUp = r.next, r.failed
	return c
}

func (r *restore) next(ended *engine.Call) (*engine.Call, error) {
	switch {
	case ended.Err == nil && ended.Kind == engine.CallRead:
		r.piece, r.left = wire.Piece{ID: r.piece.ID + 1}, r.state
	case ended.Err == nil && r.piece.Last:
		return nil, nil
	case ended.Err == nil:
		n := min(r.size, len(r.left))
		r.piece, r.left = wire.Piece{ID: r.piece.ID, Number: r.piece.Number + 1, Last: n == 0, Data: r.left[:n]}, r.left[n:]
	default:
		if err := r.failed(ended, ended.Err); !errors.Is(err, engine.ErrInterrupted) {
			return nil, err
		}
		return r.unlessEnded(newCall(engine.CallRead))
	}
	return r.unlessEnded(engine.NewPiece(r.piece))
}

func (r *restore) unlessEnded(c *engine.Call) (*engine.Call, error) {
	if r.member.err != nil {
		return nil, engine.NoEffect(r.member.err)
	}
	return c, nil
}

// failed ends an attempt, and returns its error.
func (r *restore) failed(c *engine.Call, err error) error {
	if c.Kind == engine.CallRead {
		return engine.NoEffect(err)
	}
	m, id := r.member, r.piece.ID
	m.worker.Event(func(e *engine.Engine) { e.CancelRestore(m.group, id) })
	if !r.piece.Last {
		return engine.WithoutEffect(err)
	}
	return err
}
