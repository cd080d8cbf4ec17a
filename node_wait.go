package raft

import (
	"fmt"
	"slices"
	"sync/atomic"
)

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
}

// readsWaitFor returns the reason why reads cannot be answered at the moment.
func (n *Node) readsWaitFor() string {
	return n.waitsFor("leader %d is not responding", func(r *raft) string {
		if !r.committedInTerm() {
			return "no entry of this leader's term is committed yet"
		}
		return "this leader is not getting responses from a majority"
	})
}

// transferWaitsFor returns the reason why a transfer of the leadership has not ended.
func (n *Node) transferWaitsFor() string {
	return n.waitsFor("member %d is still the leader", func(*raft) string {
		return "the target has not caught up, or is not responding"
	})
}

// waitsFor says why a call has not ended. On a follower, the parameter other is the format of the
// reason, and gets the leader's id. On the leader, the function own returns the reason.
func (n *Node) waitsFor(other string, own func(*raft) string) string {
	if !n.mu.TryLock() {
		return "this member is busy"
	}
	defer n.mu.Unlock()
	switch r := n.rn.raft; {
	case r.lead == None:
		return "no leader is known"
	case r.state != StateLeader:
		return fmt.Sprintf(other, r.lead)
	default:
		return own(r)
	}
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

// transferWaiter is a call of Node.TransferLeadership.
type transferWaiter struct {
	// abandoned is set when the caller does not wait any more.
	abandoned atomic.Bool
	target    uint64
	// lead is the member that led when the call was made.
	lead   uint64
	result chan error
}

// settleTransfers answers the calls whose transfer has ended. A leader knows the result of its
// transfer. A follower knows only which member leads next.
func (n *Node) settleTransfers(ended []TransferResult) {
	n.transfers = slices.DeleteFunc(n.transfers, func(t *transferWaiter) bool {
		err, over := t.outcome(n.rn.raft.lead, ended)
		if over {
			t.result <- err
		}
		return over
	})
}

func (t *transferWaiter) outcome(lead uint64, ended []TransferResult) (err error, over bool) {
	if lead == t.target {
		return nil, true
	}
	for _, e := range ended {
		if e.Target == t.target {
			return e.Err, true
		}
	}
	if lead != None && lead != t.lead {
		return &TransferError{Target: t.target, Reason: fmt.Sprintf("%d leads instead", lead)}, true
	}
	return nil, false
}
