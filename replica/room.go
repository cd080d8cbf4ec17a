package replica

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// When a host's log cannot grow, the host refuses new commands. It reserves some room for commands
// that were accepted before. Elections, reads, changes of the members and compactions go on.
//
// The host also tells the other hosts that its disk is full. Leadership then moves to hosts with
// room, and leaders refuse commands that no majority could store.

const (
	// fullAllowance is the number of bytes of entries that a host still accepts when its disk
	// is full: for commands that were accepted before, and for the first entry of a new leader.
	fullAllowance = 256 << 10
	// While the log is full, the host checks for free space every roomPause. At every roomTries-th
	// check, it also calls MakeRoom on the log.
	roomPause = 100 * time.Millisecond
	roomTries = 10
)

// setFull records why the log cannot grow, or nil if it can. When the log is full, all groups free
// disk space.
func (e *engine) setFull(why error) {
	e.full, e.allowance = why, fullAllowance
	e.sayAlive()
	for _, g := range slices.Clone(e.order) { // a copy, because a group may end, which changes e.order
		if why != nil {
			g.freeLog()
		}
		e.touch(g)
	}
}

// freeLog frees disk space. A restart needs only the newest snapshot and the log after it, so
// freeLog deletes older snapshots and entries. It also begins a new snapshot, so that more of the
// log can be deleted.
func (g *group) freeLog() {
	if !g.started {
		return
	}
	g.compact()
	s := &g.snapshots
	// Take no snapshot at the same index as the newest one. The new file would replace the old file,
	// which a follower may be fetching.
	if last := s.newest(); !s.saving && s.logged > 0 && (last == nil || last.Index < g.applyingIndex) && !g.mustQueue() {
		g.engine.out.tasks = append(g.engine.out.tasks, task{g: g, save: g.beginSnapshot()})
	}
}

// isFull reports whether a member's disk is full, as far as this member knows.
func (g *group) isFull(id uint64) bool {
	if id == g.engine.self {
		return g.engine.full != nil
	}
	n := g.engine.neighbour[id]
	return n != nil && n.full
}

// refuseCommands returns the reason why commands are refused, or nil if they are accepted.
func (g *group) refuseCommands() error {
	if g.engine.full != nil {
		return g.engine.full
	}
	if g.leads && g.majorityFull() {
		return g.fullDisks()
	}
	return nil
}

// fullDisks returns an error that names the members with a full disk.
func (g *group) fullDisks() error {
	ids := slices.Sorted(maps.Keys(g.members.addresses))
	return fmt.Errorf("%w on members %v", ErrFull, slices.DeleteFunc(ids, func(id uint64) bool { return !g.isFull(id) }))
}

// majorityFull reports whether so many disks are full that no majority could store a command.
func (g *group) majorityFull() bool {
	if !g.engine.anyFull && g.engine.full == nil {
		return false
	}
	voters := g.members.conf.GetVoters()
	full := 0
	for _, id := range voters {
		if g.isFull(id) {
			full++
		}
	}
	return 2*full >= len(voters) && full > 0
}

// storable reports whether this host accepts the entries of a message. While the log is full, the
// entries must fit into engine.allowance, which then shrinks by their size.
func (g *group) storable(m *raftpb.Message) bool {
	if g.engine.full == nil {
		return true
	}
	size := 0
	for _, e := range m.Entries {
		size += len(e.Data)
	}
	if size > g.engine.allowance {
		return false
	}
	g.engine.allowance -= size
	return true
}

// refuseCommands fails the commands that were not proposed yet.
func (q *calls) refuseCommands(why error) {
	q.waiting = slices.DeleteFunc(q.waiting, func(c *call) bool {
		refused := c.kind == callCommand
		if refused {
			c.fail(why) // afterwards, c belongs to its caller
		}
		return refused
	})
}

// watchRoom tells the engines when the log cannot grow, and when it can grow again.
func (h *host) watchRoom() {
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
		h.event(func(e *engine) { e.setFull(why) })
		for n := 1; h.log.Full() != nil; n++ {
			select {
			case <-h.ctx.Done():
				return
			case <-time.After(roomPause):
			}
			if n%roomTries == 0 {
				_ = h.log.MakeRoom() // no need to check the error: Full returns it, too
			}
		}
		h.logger.Info("the log has room again")
		h.event(func(e *engine) { e.setFull(nil) })
		h.writeAgain()
	}
}

// refusedBatches stores the batches for which the log had no room. Later batches of the same groups
// wait here too: writing them first would leave a gap in the log.
type refusedBatches struct {
	mu      sync.Mutex
	batches []*batch
	// unwritten counts the refused batches that are not durable yet, including resubmitted ones.
	unwritten int
}

// If err says that a batch must wait for room on the disk, take keeps the batch and returns true.
func (r *refusedBatches) take(b *batch, err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !errors.Is(err, raftlog.ErrFull) && (r.unwritten == 0 || !errors.Is(err, raftlog.ErrOrder)) {
		return false
	}
	r.batches = append(r.batches, b)
	if !b.refused {
		b.refused = true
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

// written is called when a batch is durable. A batch that the log had refused before is subtracted
// from r.unwritten.
func (r *refusedBatches) written(b *batch) {
	if b.refused {
		r.mu.Lock()
		defer r.mu.Unlock()
		b.refused = false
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

// writeAgain submits the refused batches again.
func (h *host) writeAgain() {
	for _, w := range h.workers {
		w.refused.mu.Lock()
		batches := w.refused.batches
		w.refused.batches = nil
		w.refused.mu.Unlock()
		for _, b := range batches {
			h.writer.Submit(&b.Batch, b.done)
		}
	}
}
