package engine

import (
	"context"

	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/raftsql/internal/turn"
)

// rounds numbers the round trips to the majority: entries of this member, and linearizable reads. When one has passed, this
// member has applied all that was committed before it began. So it serves all transactions that were called earlier.
//
// The mutex of the machine guards it.
type rounds struct {
	begun, passed uint64
	// endWait is called once round awaited has passed.
	awaited uint64
	endWait func()
}

func (r *rounds) begin() uint64 {
	r.begun++
	return r.begun
}

func (r *rounds) pass(round uint64) {
	r.passed = max(r.passed, round)
	if r.endWait != nil && r.passed >= r.awaited {
		r.endWait()
		r.endWait = nil
	}
}

// awaitRound begins a round of its own, but an earlier one may be enough.
func (e *Engine) awaitRound(ctx context.Context, round uint64) error {
	e.machine.mu.Lock()
	defer e.machine.mu.Unlock()
	r := &e.rounds
	if r.passed >= round {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r.awaited, r.endWait = round, cancel
	own := r.begin()
	e.machine.mu.Unlock()
	err := e.Barrier(ctx)
	e.machine.mu.Lock()
	if err == nil {
		r.pass(own)
	} else if r.passed < round {
		return err
	}
	return nil
}

func (t *transaction) Committed(ctx context.Context) (view *pages.View, err error) {
	if err = t.engine.awaitRound(ctx, t.round); err == nil {
		view, _, err = t.engine.Local()
	}
	return view, turn.NoEffect(err)
}

// isConfirmed needs the mutex.
func (t *transaction) isConfirmed() bool {
	return t.engine.rounds.passed >= t.round && t.engine.machine.committed.File.Current.ID == t.base.ID
}
