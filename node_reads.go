package raft

import (
	"container/heap"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
)

// ReadIndex returns an index for a linearizable read (thesis §6.4): pass it to WaitApplied, and
// then read the state machine. ReadIndex waits, and tries again after elections. If ctx is done
// first, the error matches ctx.Err(), and says what the read was waiting for. The error matches
// ErrReadDropped only if Config.MaxPendingReads calls are already waiting.
func (n *Node) ReadIndex(ctx context.Context) (uint64, error) {
	w := &readWaiter{done: make(chan struct{})}
	if err := n.post(ctx, task{kind: taskRead, read: w}); err != nil {
		return 0, err
	}
	select {
	case <-w.done:
		return w.index, w.err
	case <-ctx.Done():
		w.abandoned.Store(true)
		return 0, fmt.Errorf("raft: ReadIndex did not complete: %s: %w", n.readsWaitFor(), ctx.Err())
	case <-n.exiting:
		return 0, n.stopped()
	}
}

// nodeReads holds the waiting calls of Node.ReadIndex. Calls that arrive together share one read.
type nodeReads struct {
	limit int
	// waiting holds calls for which no read has begun: they have just arrived, or there is no
	// leader.
	waiting []*readWaiter
	// asked holds calls whose read has begun. The key is the id of the read.
	asked map[uint64][]*readWaiter
	count int
}

type readWaiter struct {
	// abandoned is set when the caller does not wait any more.
	abandoned atomic.Bool
	// index and err are written before done is closed.
	index uint64
	err   error
	done  chan struct{}
}

func (w *readWaiter) finish(index uint64, err error) {
	w.index, w.err = index, err
	close(w.done)
}

func (nr *nodeReads) add(w *readWaiter) {
	if nr.count >= nr.limit {
		nr.dropAbandoned()
	}
	if nr.count >= nr.limit {
		w.finish(0, &ReadDroppedError{Reason: "too many reads are pending"})
		return
	}
	nr.count++
	nr.waiting = append(nr.waiting, w)
}

// dropAbandoned removes the calls whose callers do not wait any more.
func (nr *nodeReads) dropAbandoned() {
	nr.waiting = nr.alive(nr.waiting)
	for id, ws := range nr.asked {
		nr.asked[id] = nr.alive(ws)
	}
}

func (nr *nodeReads) alive(ws []*readWaiter) []*readWaiter {
	alive := slices.DeleteFunc(ws, func(w *readWaiter) bool { return w.abandoned.Load() })
	nr.count -= len(ws) - len(alive)
	return alive
}

// submit begins one read for all waiting calls. If there is no leader, they continue to wait.
func (nr *nodeReads) submit(rn *RawNode) {
	if len(nr.waiting) == 0 {
		return
	}
	id, err := rn.ReadIndex()
	if err != nil {
		return // the next tick tries again
	}
	if nr.asked == nil {
		nr.asked = make(map[uint64][]*readWaiter)
	}
	nr.asked[id], nr.waiting = nr.waiting, nil
}

// retry begins a read for the calls that still wait. It is called at every tick.
func (nr *nodeReads) retry(rn *RawNode) {
	nr.waiting = nr.alive(nr.waiting)
	nr.submit(rn)
	if nr.count == 0 {
		nr.waiting, nr.asked = nil, nil // a map never shrinks
	}
}

// readsWaitFor returns the reason why reads cannot be answered at the moment.
func (n *Node) readsWaitFor() string {
	return n.waitsFor("leader %d is not responding", func() string {
		if !n.rn.committedInTerm() {
			return "no entry of this leader's term is committed yet"
		}
		return "this leader is not getting responses from a majority"
	})
}

// settle answers the calls whose reads have a result. The calls of a dropped read wait for the next
// read.
func (nr *nodeReads) settle(states []ReadState) {
	for _, s := range states {
		ws := nr.asked[s.ID]
		delete(nr.asked, s.ID)
		if s.Err != nil {
			nr.waiting = append(nr.waiting, ws...)
			continue
		}
		nr.count -= len(ws)
		for _, w := range ws {
			w.finish(s.Index, nil)
		}
	}
}

// WaitApplied waits until the state machine has applied an index, and Advance or AckApply has
// acknowledged that. A linearizable read is ReadIndex, then WaitApplied with its result, then the
// read of the state machine.
//
// Do not call it from the goroutine that calls Advance or AckApply. The error matches ctx.Err() or
// ErrStopped.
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
	case <-n.exiting:
		return n.stopped()
	}
}

// hasApplied is a shortcut that does not wait for the node's goroutine. It returns false if that is
// busy.
func (n *Node) hasApplied(index uint64) bool {
	if !n.mu.TryLock() {
		return false
	}
	defer n.mu.Unlock()
	return !n.exited && n.rn.applied() >= index
}

// appliedWaiter is a call of Node.WaitApplied.
type appliedWaiter struct {
	// abandoned is set when the caller does not wait any more.
	abandoned atomic.Bool
	index     uint64
	done      chan struct{}
}

// appliedWaiters is a heap, with the lowest index first.
type appliedWaiters []*appliedWaiter

func (ws appliedWaiters) Len() int           { return len(ws) }
func (ws appliedWaiters) Less(i, j int) bool { return ws[i].index < ws[j].index }
func (ws appliedWaiters) Swap(i, j int)      { ws[i], ws[j] = ws[j], ws[i] }
func (ws *appliedWaiters) Push(w any)        { *ws = append(*ws, w.(*appliedWaiter)) }

func (ws *appliedWaiters) Pop() any {
	last := len(*ws) - 1
	w := (*ws)[last]
	*ws = slices.Delete(*ws, last, last+1)
	return w
}

func (ws *appliedWaiters) add(w *appliedWaiter) {
	if len(*ws) == cap(*ws) { // so the heap grows only for callers that still wait
		*ws = slices.DeleteFunc(*ws, func(w *appliedWaiter) bool { return w.abandoned.Load() })
		*ws = slices.Grow(*ws, len(*ws))
		heap.Init(ws)
	}
	heap.Push(ws, w)
}

// settle wakes the waiters whose index is applied.
func (ws *appliedWaiters) settle(applied uint64) {
	for len(*ws) > 0 && (*ws)[0].index <= applied {
		close(heap.Pop(ws).(*appliedWaiter).done)
	}
}
