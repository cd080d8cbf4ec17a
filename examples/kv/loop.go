package main

import (
	"context"
	"sync"
	"time"

	"github.com/raft/raft"
)

// tick is the time between heartbeats. An election begins after 10 to 20 ticks without one.
const tick = 50 * time.Millisecond

// runLoop drives the core. It hands all slow work to other goroutines:
//
//	         ┌─> transport
//	Ready ───┼─> saver   ──> AckAppend
//	         └─> applier ──> AckApply
//
// So heartbeats go on while the disk is slow, the leader and its followers sync an entry at the same time,
// and a committed entry does not wait for the sync of later ones.
func (n *node) runLoop(ctx context.Context) error {
	ticks := time.Tick(tick)
	for {
		select {
		case <-ticks:
			n.raft.Tick()
		case rd, ok := <-n.raft.Ready():
			if !ok {
				return n.raft.Err()
			}
			n.dispatch(rd)
		case <-ctx.Done():
			return nil
		}
	}
}

// dispatch starts the three parts of a Ready. If a message or a command depends on a write, the core holds it back
// until AckAppend. So the parts need not wait for each other, with one exception: see mustSaveFirst.
func (n *node) dispatch(rd raft.Ready) {
	n.transport.Send(rd.Messages)
	if rd.HardState != nil {
		n.term.Store(rd.HardState.Term)
	}
	if rd.Snapshot != nil || len(rd.Entries) > 0 || rd.HardState != nil {
		n.saver.readys.push(rd)
	}
	if rd.Snapshot != nil || len(rd.CommittedEntries) > 0 {
		n.toApply.push(rd)
	}
}

// queue passes Readys to one goroutine. Unlike a channel, it never blocks the loop.
// It needs no limit of its own, because the core limits the entries that are in flight.
type queue struct {
	mu     sync.Mutex
	readys []raft.Ready
	pushed chan struct{}
}

func newQueue() *queue {
	return &queue{pushed: make(chan struct{}, 1)}
}

func (q *queue) push(rd raft.Ready) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.readys = append(q.readys, rd)
	wake(q.pushed)
}

// pop leaves a signal in pushed if further Readys wait.
func (q *queue) pop() (rd raft.Ready, found bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.readys) == 0 {
		return rd, false
	}
	rd = q.readys[0]
	q.readys[0] = raft.Ready{} // frees its entries
	q.readys = q.readys[1:]
	if len(q.readys) > 0 {
		wake(q.pushed)
	}
	return rd, true
}

func (q *queue) takeAll() []raft.Ready {
	q.mu.Lock()
	defer q.mu.Unlock()
	readys := q.readys
	q.readys = nil
	return readys
}

// wake leaves a signal in a channel of capacity 1, unless there already is one.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
