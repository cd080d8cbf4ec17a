package raftnode

import (
	"errors"
	"fmt"
	"sync"

	"github.com/raft/raft/raftexample/kvstore"
)

var (
	// errLost: the proposal was lost when the leader changed, and will never take effect.
	errLost = fmt.Errorf("%w: the proposal was lost in a leader change", ErrNotServed)
	// errLeft: this member was removed, and the proposal will never take effect.
	errLeft = fmt.Errorf("%w: %w", ErrNotServed, ErrRemoved)
	// errMaybeInSnapshot: an installed snapshot may contain the proposal.
	errMaybeInSnapshot = fmt.Errorf("%w: this member installed a snapshot, which may or may not include the request", ErrUnknownOutcome)
	// errOverdue: the proposal was not applied for a long time.
	errOverdue = errors.New("timed out waiting for the proposal to be applied")
	// errEnded: this member has stopped.
	errEnded = errors.New("stopped")
)

// waiters are requests that wait for the outcome of a proposal: see raft.RawNode.ProposeIn.
type waiters struct {
	mu   sync.Mutex
	byID map[kvstore.RequestID]*waiter
	// term is the term of the last applied entry.
	term uint64
	// removedInTerm is the term in which this member was removed from the cluster, or 0.
	removedInTerm uint64
}

type waiter struct {
	outcome chan outcome
	// term is the term in which the proposal was made. Only the leader of that term can add it to
	// the log. 0 means that any leader can.
	term uint64
	// snapshotTerm is the term of the last snapshot that was installed since the proposal, or 0.
	snapshotTerm uint64
	// When ticksLeft has counted down to 0, the request fails with errOverdue. An initial value of
	// 0 means no limit.
	ticksLeft int
}

// outcome is the outcome of a proposal. err is nil if this member has applied the proposal.
type outcome struct {
	result kvstore.Result
	err    error
}

func newWaiters() *waiters { return &waiters{byID: map[kvstore.RequestID]*waiter{}} }

// add registers a request. Call it before each attempt to propose the command, with the term of
// that attempt. The returned channel gets one outcome: errOverdue, if there is no other within
// timeoutTicks. A timeoutTicks of 0 means no limit. If you stop waiting before the outcome arrives,
// call remove.
func (w *waiters) add(id kvstore.RequestID, term uint64, timeoutTicks int) <-chan outcome {
	one := &waiter{outcome: make(chan outcome, 1), term: term, ticksLeft: timeoutTicks}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.byID[id] = one
	w.settle(id, one) // if the proposal's term is already over, this ends the request now
	return one.outcome
}

// remove removes a request. It returns false if the request has an outcome already. This outcome is
// then in the request's channel, or is about to be sent.
func (w *waiters) remove(id kvstore.RequestID) (waited bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, waited = w.byID[id]
	delete(w.byID, id)
	return waited
}

// resolve wakes the requests whose entries were applied, and those whose proposals are certainly
// lost. term is the term of the last applied entry. Results for which no request waits are ignored.
func (w *waiters) resolve(results []kvstore.Result, term uint64) {
	woken := make([]*waiter, len(results))
	w.mu.Lock()
	for i, res := range results {
		woken[i] = w.byID[res.ID]
		delete(w.byID, res.ID)
	}
	w.advanceTerm(term)
	w.mu.Unlock()
	// Wake the requests after mu is unlocked: a woken request may call add at once, which needs mu.
	for i, one := range woken {
		if one != nil {
			one.outcome <- outcome{result: results[i]}
		}
	}
}

// snapshotInstalled records the term of an installed snapshot. The snapshot may contain proposals
// of this and earlier terms.
func (w *waiters) snapshotInstalled(term uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, one := range w.byID {
		one.snapshotTerm = term
	}
	w.advanceTerm(term)
}

// advanceTerm records the term of the last applied entry, and wakes the requests that were proposed
// in earlier terms. Terms never decrease along the log, so no later entry can be theirs.
func (w *waiters) advanceTerm(term uint64) {
	if term <= w.term {
		return
	}
	w.term = term
	for id, one := range w.byID {
		w.settle(id, one)
	}
}

// leave records the term in which this member was removed. Pending proposals of that term or an
// earlier one are lost, unless a snapshot may contain them.
func (w *waiters) leave(term uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.removedInTerm = term
	for id, one := range w.byID {
		w.settle(id, one)
	}
}

// tick advances the time, and wakes requests that have waited long enough.
func (w *waiters) tick(ticks int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, one := range w.byID {
		if one.ticksLeft == 0 {
			continue
		}
		if one.ticksLeft -= ticks; one.ticksLeft <= 0 {
			w.end(id, one, outcome{err: errOverdue})
		}
	}
}

// stop wakes all requests with errEnded. It is called when this member stops.
func (w *waiters) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, one := range w.byID {
		w.end(id, one, outcome{err: errEnded})
	}
}

// settle wakes a request if this member will not apply its proposal any more: the term of the
// proposal is over, or this member was removed.
func (w *waiters) settle(id kvstore.RequestID, one *waiter) {
	switch {
	case one.term == 0:
	case one.term >= w.term && one.term <= w.removedInTerm && one.snapshotTerm < one.term:
		w.end(id, one, outcome{err: errLeft})
	case one.term >= w.term:
	case one.snapshotTerm >= one.term:
		w.end(id, one, outcome{err: errMaybeInSnapshot})
	default:
		w.end(id, one, outcome{err: errLost})
	}
}

func (w *waiters) end(id kvstore.RequestID, one *waiter, o outcome) {
	delete(w.byID, id)
	one.outcome <- o
}

func (w *waiters) len() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.byID)
}
