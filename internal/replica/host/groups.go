package host

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftlog"
)

// Start implements replica.Start. It calls `started` before any other goroutine can find the member.
func (h *Host) Start(ctx context.Context, group kernel.Group, machine runner.AnyMachine, started func(*Member)) (*Member, error) {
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
	if private.In(err) != nil {
		kernel.OfGroup(h.logger, group.ID).Error("the member cannot start, because its state machine has failed", "err", err)
	}
	return m, private.Reveal(err)
}

func (h *Host) start(ctx context.Context, group kernel.Group, machine runner.AnyMachine, started func(*Member)) (m *Member, err error) {
	launch, err := h.Claim(group)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			h.noteFailure(group.ID, err)
			launch.Release()
		}
	}()
	ended := make(chan struct{})
	g, err := launch.Open(ctx, machine, kernel.LaunchOptions{
		SnapshotBytes: h.cfg.SnapshotBytes,
		Prepare: func(files *snapshot.Dir) {
			files.Pace(h.writing, h.sending, ended)
			files.MakeRoom = h.trimLog
		},
		Random: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())), // a PCG needs little memory, which matters with thousands of groups
	})
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			runner.Of(g).Discard()
		}
	}()
	m = &Member{
		host:       h,
		group:      g,
		worker:     launch.Worker,
		runner:     runner.Of(g),
		configured: launch.Entrance.Members,
		joins:      launch.Entrance.Join,
		release:    launch.Release,
		slots:      NewLimit(MaxCalls),
		managing:   NewLimit(MaxCalls),
		view:       g.View(),
		ended:      ended,
		done:       make(chan struct{}),
	}
	enough := 1 << 20
	if h.many {
		enough = engine.MostApplyingOfMany / 2
	}
	m.runner.ShareCommits(m.slots, enough)
	started(m)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closing {
		return nil, closedError(group.ID)
	} else if h.broken != nil {
		return nil, fmt.Errorf("group %d: %w; close the host and open it again", group.ID, h.broken)
	}
	h.groups[group.ID] = m
	launch.Admit() // while the mutex is held, so that it comes before any other event for this group
	return m, nil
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
	ids := slices.DeleteFunc(h.log.Groups(), datadir.IsPage)
	h.mu.Lock()
	ids = slices.AppendSeq(ids, maps.Keys(h.groups))
	h.mu.Unlock()
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Remove implements replica.Host.Remove.
func (h *Host) Remove(group uint64, force bool) error {
	if err := h.enter(group); err != nil {
		return err
	}
	defer h.running.Done()
	err := h.RemoveData(group, func() error { return h.checkRemoval(group, force) }, func(b *raftlog.Batch) error {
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

// checkRemoval returns why the data of a group that does not run must stay, or nil.
func (h *Host) checkRemoval(group uint64, force bool) error {
	h.mu.Lock()
	why, started := h.endings[group]
	h.mu.Unlock()
	hasData := h.log.Has(group)
	givenUp := why == base.ErrClosed || why == base.ErrRemoved // a failure of the state machine may wrap them
	switch {
	case !hasData && !started && !h.IsRemoved(group): // an earlier removal may have failed halfway
		return fmt.Errorf("%w: group %d has no data on this host", base.ErrConfig, group)
	case !hasData || givenUp || force:
		return nil
	}
	cause := "was not started since NewHost"
	if errors.Is(why, belonging.ErrExpelled) {
		cause = "was recovered on another host, which may lack acknowledged commands"
	} else if started {
		cause = "has failed on this host"
	}
	return fmt.Errorf("%w: group %d %s. If the group's other hosts have all that you need, call Remove with Force, "+
		"which turns off only this check", base.ErrLastCopy, group, cause)
}

// Resign makes all leaders of this host hand over, and waits for that at most an election timeout.
func (h *Host) Resign() {
	h.Load().Close()
	ctx, cancel := context.WithTimeout(h.ctx, engine.ElectionTicks*h.cfg.Tick)
	defer cancel()
	var handing sync.WaitGroup
	for _, l := range h.loops {
		handing.Go(func() { l.resign(ctx, h.cfg.Tick) })
	}
	handing.Wait()
}

// resign makes this worker's leaders hand over. It waits until they have done so, or ctx ends.
func (l *loop) resign(ctx context.Context, tick time.Duration) {
	var handing []*engine.Group
	left := make(chan int, 1)
	l.Event(func(e *engine.Engine) {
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
		if notify.Sleep(ctx, tick) != nil {
			return
		}
		l.Event(func(*engine.Engine) {
			handing = slices.DeleteFunc(handing, func(g *engine.Group) bool {
				s := g.Outline()
				return s.Err != nil || !s.Leads
			})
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

func closedError(group uint64) error { return fmt.Errorf("group %d: %w", group, base.ErrClosed) }
