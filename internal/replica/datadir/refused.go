package datadir

import (
	"errors"
	"sync"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/raftlog"
)

// RefusedBatches stores the batches for which the log had no room. Later batches of the same groups
// wait here too: writing them first would leave a gap in the log.
type RefusedBatches struct {
	mu      sync.Mutex
	batches []*engine.Batch
	// unwritten counts the refused batches that are not durable yet, including resubmitted ones.
	unwritten int
}

// Take keeps a batch and returns true if err says that it must wait for room on the disk.
func (r *RefusedBatches) Take(b *engine.Batch, err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	mustWait := errors.Is(err, raftlog.ErrFull) || r.unwritten != 0 && errors.Is(err, raftlog.ErrOrder)
	if !mustWait {
		return false
	}
	r.batches = append(r.batches, b)
	if !b.Refused {
		b.Refused = true
		r.unwritten++
	}
	return true
}

// none reports whether every refused batch has been written by now.
func (r *RefusedBatches) none() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unwritten == 0
}

// Written is called when a batch is durable. A batch that the log had refused before is subtracted
// from r.unwritten.
func (r *RefusedBatches) Written(b *engine.Batch) {
	if b.Refused {
		r.mu.Lock()
		defer r.mu.Unlock()
		b.Refused = false
		r.unwritten--
	}
}

// drop removes the writes of an ended group from the refused batches, so that the group can be
// removed. It returns false if a refused batch is being written again at the moment.
func (r *RefusedBatches) drop(log *raftlog.Log, group *raftlog.Group) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unwritten > len(r.batches) {
		return false
	}
	batches := make([]*raftlog.Batch, len(r.batches))
	for i, b := range r.batches {
		batches[i] = &b.Batch
	}
	return log.Withdraw(group, batches...)
}

// Again returns the batches that wait. The caller must submit them again.
func (r *RefusedBatches) Again() []*engine.Batch {
	r.mu.Lock()
	defer r.mu.Unlock()
	batches := r.batches
	r.batches = nil
	return batches
}
