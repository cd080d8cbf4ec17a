package host

import (
	"errors"
	"sync"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/raftlog"
)

// The pace of checks for free space.
const (
	// While the log is full, the host checks for free space every roomPause. At every RoomTries-th
	// check, it also calls MakeRoom on the log.
	roomPause = 100 * time.Millisecond
	RoomTries = 10
)

// watchRoom tells the engines when the log cannot grow, and when it can grow again.
func (h *Host) watchRoom() {
	for {
		select {
		case <-h.ctx.Done():
			return
		case <-h.maybeFull:
		}
		why := h.log.Full()
		if why == nil {
			h.writeAgain()
			continue
		}
		h.logger.Error("commands are refused", "err", why)
		h.event(func(e *engine.Engine) { e.SetFull(why) })
		h.dropParts()
		for n := 1; h.log.Full() != nil; n++ {
			select {
			case <-h.ctx.Done():
				return
			case <-time.After(roomPause):
			}
			if n%RoomTries == 0 {
				_ = h.log.MakeRoom() // no need to check the error: Full returns it, too
			}
		}
		h.logger.Info("the log has room again")
		h.event(func(e *engine.Engine) { e.SetFull(nil) })
		h.writeAgain()
	}
}

// RefusedBatches stores the batches for which the log had no room. Later batches of the same groups
// wait here too: writing them first would leave a gap in the log.
type RefusedBatches struct {
	mu      sync.Mutex
	batches []*engine.Batch
	// unwritten counts the refused batches that are not durable yet, including resubmitted ones.
	unwritten int
}

// If err says that a batch must wait for room on the disk, take keeps the batch and returns true.
func (r *RefusedBatches) Take(b *engine.Batch, err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !errors.Is(err, raftlog.ErrFull) && (r.unwritten == 0 || !errors.Is(err, raftlog.ErrOrder)) {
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

// writeAgain submits the refused batches again.
func (h *Host) writeAgain() {
	for _, w := range h.workers {
		for _, b := range w.refused.Again() {
			h.writer.Submit(&b.Batch, b.Done)
		}
	}
}
