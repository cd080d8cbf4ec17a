package host

import (
	"errors"
	"sync"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/raftlog"
)

// While the log is full, every roomTries-th check calls MakeRoom on it.
const roomTries = 10

// CheckRoom tells the engines when the log cannot grow, and when it can grow again. While the log is full, the
// driver must repeat the call after a pause, and count the `pauses`.
func (k *Kernel) CheckRoom(pauses int) (full bool) {
	if pauses > 0 && pauses%roomTries == 0 && k.log.Full() != nil {
		_ = k.log.MakeRoom() // no need to check the error: Full returns it, too
	}
	why := k.whyFull()
	obstructed, missing := engine.IsObstruction(why), engine.IsMissing(why)
	switch {
	case missing && !k.missing:
		k.logger.Error("commands are refused, because files of this member are missing", "err", why)
		k.event(func(e *engine.Engine) { e.SetFull(why) })
	case why != nil && (!k.full || obstructed != k.obstructed || missing != k.missing):
		text := "commands are refused until disk space is available for the Raft log"
		if obstructed {
			text = "commands are refused until the Raft log can grow again"
		}
		k.logger.Error(text, "err", why)
		k.event(func(e *engine.Engine) { e.SetFull(why) })
		k.dropParts()
	case why == nil && k.full:
		text := "disk space is available for the Raft log again"
		if k.obstructed {
			text = "the Raft log can grow again"
		}
		k.logger.Info(text)
		k.event(func(e *engine.Engine) { e.SetFull(nil) })
	}
	k.full = why != nil
	k.obstructed, k.missing = obstructed, missing
	if !k.full || missing {
		k.writeAgain()
	}
	return k.full
}

// dropParts is called when the log has no room. It stops all transfers, and deletes the parts that have
// arrived, also for groups that do not run. They can be fetched again, but the log must go on.
func (k *Kernel) dropParts() {
	k.driver.StopFetches()
	groups, err := k.placement.withSnapshots()
	for _, id := range groups {
		err = errors.Join(err, snapshot.DirAt(k.identity.FS(), snapshot.Path(k.cfg.Dir, id), id).RemoveParts())
	}
	if err != nil {
		k.logger.Debug("failed to delete partially received snapshots", "err", err) // a transfer that has one open deletes it when it stops
	}
}

// writeAgain submits the refused batches again.
func (k *Kernel) writeAgain() {
	for _, w := range k.workers {
		for _, b := range w.refused.Again() {
			k.batches.Submit(&b.Batch, b.Done)
		}
	}
}

// refusedBatches stores the batches for which the log had no room. Later batches of the same groups
// wait here too: writing them first would leave a gap in the log.
type refusedBatches struct {
	mu      sync.Mutex
	batches []*engine.Batch
	// unwritten counts the refused batches that are not durable yet, including resubmitted ones.
	unwritten int
}

// Take keeps a batch and returns true if err says that it must wait for room on the disk.
func (r *refusedBatches) Take(b *engine.Batch, err error) bool {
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
func (r *refusedBatches) none() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unwritten == 0
}

// Written is called when a batch is durable. A batch that the log had refused before is subtracted
// from r.unwritten.
func (r *refusedBatches) Written(b *engine.Batch) {
	if b.Refused {
		r.mu.Lock()
		defer r.mu.Unlock()
		b.Refused = false
		r.unwritten--
	}
}

// drop removes the writes of an ended group from the refused batches, so that the group can be
// removed. It returns false if a refused batch is being written again at the moment.
func (r *refusedBatches) drop(log *raftlog.Log, group *raftlog.Group) bool {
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
func (r *refusedBatches) Again() []*engine.Batch {
	r.mu.Lock()
	defer r.mu.Unlock()
	batches := r.batches
	r.batches = nil
	return batches
}
