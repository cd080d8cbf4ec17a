package raft

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"sync/atomic"
)

// WaitApplied waits until the state machine has applied an index, and Advance or AckApply has acknowledged that.
// A linearizable read is ReadIndex, then WaitApplied with its result, then the read of the state machine.
//
// Do not call it from the goroutine that calls Advance or AckApply. The error matches ctx.Err() or ErrStopped.
func (n *Node) WaitApplied(ctx context.Context, index uint64) error {
	if n.hasApplied(index) {
		return nil
	}
	w := &appliedWaiter{index: index, done: make(chan struct{})}
	err := n.post(ctx, task{kind: taskCall, call: func(*RawNode) error {
		n.applied.add(w)
		return nil
	}})
	if err != nil {
		return err
	}
	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
		w.abandoned.Store(true)
		return fmt.Errorf("raft: waiting until entry %d is applied: %w", index, ctx.Err())
	case <-n.done:
		return n.stopped()
	}
}

// hasApplied is a shortcut that does not wait for the node's goroutine. It returns false if that is busy.
func (n *Node) hasApplied(index uint64) bool {
	if !n.mu.TryLock() {
		return false
	}
	defer n.mu.Unlock()
	return !n.exited && n.rn.raft.log.applied >= index
}

// appliedWaiter is a call of Node.WaitApplied.
type appliedWaiter struct {
	// abandoned is set when the caller does not wait any more.
	abandoned atomic.Bool
	index     uint64
	done      chan struct{}
}

// appliedWaiters are sorted by index.
type appliedWaiters []*appliedWaiter

// upTo returns the number of waiters for an index or a lower one.
func (ws appliedWaiters) upTo(index uint64) int {
	return sort.Search(len(ws), func(i int) bool { return ws[i].index > index })
}

func (ws *appliedWaiters) add(w *appliedWaiter) {
	if len(*ws) == cap(*ws) { // so the list grows only for callers that still wait
		*ws = slices.DeleteFunc(*ws, func(w *appliedWaiter) bool { return w.abandoned.Load() })
		*ws = slices.Grow(*ws, len(*ws))
	}
	*ws = slices.Insert(*ws, ws.upTo(w.index), w)
}

// settle wakes the waiters whose index is applied.
func (ws *appliedWaiters) settle(applied uint64) {
	if len(*ws) == 0 {
		return
	}
	n := ws.upTo(applied)
	for _, w := range (*ws)[:n] {
		close(w.done)
	}
	*ws = slices.Delete(*ws, 0, n)
}
