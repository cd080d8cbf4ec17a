package engine

import (
	"context"

	"github.com/raft/raft/internal/sys/notify"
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
	// expected counts the next transactions that will probably need a round. due asks for one while they wait for the turn.
	expected int
	due      chan struct{}
}

// mostExpected is the number of transactions without a query after which a member no longer expects one.
const mostExpected = 64

// noteCall returns the round that a new transaction needs.
func (r *rounds) noteCall(waitsForOthers bool) uint64 {
	if r.expected > 0 && waitsForOthers {
		notify.Send(r.due)
	}
	r.expected = max(0, r.expected-1)
	return r.begun + 1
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

// prepareRounds spares transactions a round trip under the write lock.
func (e *Engine) prepareRounds(ctx context.Context) {
	for notify.Receive(ctx, e.rounds.due) {
		e.machine.mu.Lock()
		round := e.rounds.begun + 1
		e.machine.mu.Unlock()
		_ = e.awaitRound(ctx, round) // a transaction gets that error from its own round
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
	if r.endWait == nil || round <= r.awaited {
		r.awaited, r.endWait = round, cancel
	}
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
	e := t.engine
	e.machine.mu.Lock()
	e.rounds.expected = mostExpected
	e.machine.mu.Unlock()
	if err = e.awaitRound(ctx, t.round); err == nil {
		view, _, err = e.Local()
	}
	return view, turn.NoEffect(err)
}

// isConfirmed needs the mutex.
func (t *transaction) isConfirmed() bool {
	return t.engine.rounds.passed >= t.round && t.engine.machine.committed.File.Current.ID == t.base.ID
}
