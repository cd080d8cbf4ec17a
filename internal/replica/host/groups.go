package host

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/raftlog"
)

// Group has the fields of replica.Group, which describes them.
type Group struct {
	ID      uint64
	Members map[uint64]string
	Join    bool
}

// Start implements replica.Start. It calls `started` before any other goroutine can find the member.
func (h *Host) Start(ctx context.Context, group Group, machine AnyMachine, started func(*Member)) (*Member, error) {
	if err := h.enter(group.ID); err != nil {
		return nil, err
	}
	defer h.running.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.ctx, cancel)() // so that Host.End need not wait for a long restore
	m, err := h.start(ctx, group, machine, started)
	if err != nil && h.ctx.Err() != nil {
		return nil, closedError(group.ID)
	}
	return m, err
}

// Owner returns Member.Owner of a running group, or nil.
func (h *Host) Owner(group uint64) any {
	h.mu.Lock()
	defer h.mu.Unlock()
	if m := h.groups[group]; m != nil {
		return m.Owner
	}
	return nil
}

// Groups returns the numbers of all groups that run or have data on this host, ascending.
func (h *Host) Groups() []uint64 {
	ids := slices.DeleteFunc(h.log.Groups(), IsPage)
	h.mu.Lock()
	ids = slices.AppendSeq(ids, maps.Keys(h.groups))
	h.mu.Unlock()
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Remove implements replica.Host.Remove.
func (h *Host) Remove(group uint64) error {
	if err := h.enter(group); err != nil {
		return err
	}
	defer h.running.Done()
	release, err := h.placement.Claim(group)
	if err == nil {
		defer release()
		h.mu.Lock()
		_, started := h.endings[group]
		h.mu.Unlock()
		if !started && !h.log.Has(group) {
			return fmt.Errorf("%w: group %d has no data on this host", engine.ErrConfig, group)
		}
	} else if !errors.Is(err, engine.ErrRemoved) { // ErrRemoved is no reason to stop: an earlier removal may have failed halfway
		return err
	}
	err = h.placement.Remove(group, &h.worker(group).refused, func(b *raftlog.Batch) error {
		written := make(chan error, 1)
		h.writer.Submit(b, func(err error) { written <- err })
		return <-written
	})
	if err == nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.endings, group)
	}
	return err
}

// Resign makes all leaders of this host hand over, and waits for that at most an election timeout.
func (h *Host) Resign() {
	h.load.Close()
	ctx, cancel := context.WithTimeout(h.ctx, engine.ElectionTicks*h.cfg.Tick)
	defer cancel()
	var handing sync.WaitGroup
	for _, w := range h.workers {
		handing.Go(func() { w.resign(ctx, h.cfg.Tick) })
	}
	handing.Wait()
}

// resign makes this worker's leaders hand over. It waits until they have done so, or ctx ends.
func (w *worker) resign(ctx context.Context, tick time.Duration) {
	var handing []*engine.Group
	left := make(chan int, 1)
	w.event(func(e *engine.Engine) {
		handing = e.ResignAll()
		left <- len(handing)
	})
	for {
		select {
		case n := <-left:
			if n == 0 {
				return
			}
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(tick):
		case <-ctx.Done():
			return
		}
		w.event(func(*engine.Engine) {
			handing = slices.DeleteFunc(handing, func(g *engine.Group) bool { s := g.Outline(); return s.Err != nil || !s.Leads })
			left <- len(handing)
		})
	}
}

// enter registers a call of Start or Remove, so that Host.close waits for it. The call must end with
// h.running.Done. If the host is closing, enter refuses the call.
func (h *Host) enter(group uint64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closing {
		return closedError(group)
	}
	h.running.Add(1)
	return nil
}

func closedError(group uint64) error { return fmt.Errorf("group %d: %w", group, engine.ErrClosed) }
