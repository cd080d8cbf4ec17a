package kernel

import (
	"errors"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/wire"
)

// Restoration decides the calls that pass a state through the log. An attempt is a read, and then the pieces. The
// first and the last piece hold no data. After an interruption, a new attempt begins. If the former one has stalled,
// the first piece does hold data: see restore.Yield.
type Restoration struct {
	worker *Worker
	group  *engine.Group
	source StateSource
	piece  wire.Piece // its ID is 0 during the read
	// stalled: the former attempt has ended with engine.ErrStalled.
	stalled bool
}

// StateSource cuts a state into pieces.
type StateSource interface {
	// Rewind returns to the beginning of the state. The result is a new id for the attempt, and not 0.
	Rewind() (id uint64)
	// Next returns the data of the next piece, or none at the end. They are valid until the next call.
	Next() ([]byte, error)
}

// NewRestoration begins a restore for a group of this worker.
func (w *Worker) NewRestoration(g *engine.Group, source StateSource) *Restoration {
	return &Restoration{worker: w, group: g, source: source}
}

// Piece returns the piece that the driver must send next. If there is none, it must make a linearizable read.
func (r *Restoration) Piece() (_ wire.Piece, ok bool) { return r.piece, r.piece.ID != 0 }

// Advance takes the error of that call. If the restore is over, it returns its outcome.
func (r *Restoration) Advance(err error) (over bool, outcome error) {
	switch {
	case r.piece.ID == 0 && err != nil:
		return r.fail(base.NoEffect(err))
	case r.piece.ID == 0:
		return r.begin()
	case r.piece.Last && err == nil:
		return true, nil
	case r.piece.Last:
		return r.cancel(err)
	case err != nil:
		return r.cancel(base.WithoutEffect(err))
	}
	data, err := r.source.Next()
	if err != nil {
		return r.cancel(base.NoEffect(err))
	}
	r.piece = wire.Piece{ID: r.piece.ID, Number: r.piece.Number + 1, Last: len(data) == 0, Data: data}
	return false, nil
}

func (r *Restoration) begin() (over bool, outcome error) {
	r.piece.ID = r.source.Rewind()
	if !r.stalled {
		return false, nil
	}
	data, err := r.source.Next()
	if err != nil {
		return r.cancel(base.NoEffect(err))
	}
	r.piece.Data = data
	return false, nil
}

// cancel ends a failed attempt.
func (r *Restoration) cancel(err error) (over bool, outcome error) {
	id := r.piece.ID
	r.worker.Event(func(e *engine.Engine) { e.CancelRestore(r.group, id) })
	if !errors.Is(err, engine.ErrInterrupted) {
		return r.fail(err)
	}
	if r.piece.Number > 0 { // otherwise it may only wait for another restore
		r.group.Logger().Warn("a restore was interrupted, for example by a leader change; restarting it from the beginning")
	}
	r.piece, r.stalled = wire.Piece{}, errors.Is(err, engine.ErrStalled)
	return false, nil
}

func (r *Restoration) fail(err error) (over bool, outcome error) {
	r.worker.Event(func(*engine.Engine) { r.group.RestoreFailed() })
	return true, err
}
