package raft

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
)

// TransferLeadership hands leadership to target, and waits until target leads. If another member
// leads instead, the error matches ErrTransferFailed. A follower does not learn when the leader
// gives up the transfer. So on a follower, the call waits until another member leads or ctx is
// done. After ErrStopped, target may still become the leader.
//
// A voter that was just added or promoted refuses until it has applied that change. Then try again.
//
// Do not call it from the loop that ticks or handles Readys: it waits for messages that this loop
// must send.
func (n *Node) TransferLeadership(ctx context.Context, target uint64) error {
	w := &transferWaiter{target: target, result: make(chan error, 1)}
	err := n.call(ctx, func(rn *RawNode) error {
		n.settle() // deliver earlier transfers' results now, or this call could get one of them
		if err := rn.TransferLeader(target); err != nil {
			return err
		}
		w.lead = rn.lead()
		n.transfers = append(n.transfers, w)
		return nil
	})
	if err != nil {
		w.abandoned.Store(true) // the node's goroutine may still run the function above
		return err
	}
	select {
	case err := <-w.result:
		return err
	case <-ctx.Done():
		w.abandoned.Store(true)
		return fmt.Errorf("raft: leadership transfer to member %d has not completed: %s: %w", target, n.transferWaitsFor(), ctx.Err())
	case <-n.exiting:
		return n.stopped()
	}
}

// transferWaitsFor returns the reason why a transfer of the leadership has not ended.
func (n *Node) transferWaitsFor() string {
	return n.waitsFor("member %d is still the leader", func() string {
		return "the target has not caught up, or is not responding"
	})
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
		err, over := t.outcome(n.rn.lead(), ended)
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
