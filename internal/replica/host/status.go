package host

import (
	"cmp"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/private"
)

// Status returns the status of all groups that run or have data on this host, by ascending number.
func (h *Host) Status() []engine.GroupStatus {
	all, _ := ask(h, func(e *engine.Engine, g *engine.Group) engine.GroupStatus {
		if err := g.Outline().Err; err != nil {
			return h.stoppedStatus(g.ID(), err)
		}
		return engine.GroupStatus{Group: g.ID(), Status: e.Status(g)}
	})
	asked := map[uint64]bool{}
	for _, s := range all {
		asked[s.Group] = true
	}
	groups := h.Groups()
	h.mu.Lock()
	for _, id := range groups {
		if !asked[id] {
			all = append(all, h.stoppedStatus(id, h.endings[id]))
		}
	}
	h.mu.Unlock()
	slices.SortFunc(all, func(a, b engine.GroupStatus) int { return cmp.Compare(a.Group, b.Group) })
	return all
}

func (h *Host) stoppedStatus(group uint64, err error) engine.GroupStatus {
	s := engine.GroupStatus{Group: group, Status: engine.Status{ID: h.cfg.ID, MachineError: private.In(err)}}
	s.Stopped, s.StoppedCause = whyStopped(err).Parts()
	return s
}

// whyStopped describes why a group does not run, given the error that has ended it or kept it from
// starting. If there is no such error, the group was not started.
func whyStopped(err error) base.Reason {
	switch {
	case err == nil:
		return base.Because(base.CauseNotStarted, "not started")
	case errors.Is(err, base.ErrClosed):
		return base.Because(base.CauseClosed, "closed")
	default:
		return base.Because(base.CauseOfEnd(err), err.Error())
	}
}

// noteFailure stores why a group could not be started.
func (h *Host) noteFailure(group uint64, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.endings[group] = err
}

// noteEnd adds the counts of an ended group to the host's sums. It also stores and logs why the
// group has ended. The mutex of the host must be held.
func (h *Host) noteEnd(g *engine.Group, err error) {
	h.ended.Add(g.Outline().Counts)
	h.endings[g.ID()] = err
	level := slog.LevelError
	switch {
	case errors.Is(err, base.ErrClosed):
		return
	case errors.Is(err, base.ErrRemoved):
		level = slog.LevelInfo
	}
	g.Logger().Log(h.ctx, level, "the member has stopped", "err", err)
}

// askedTogether limits the groups that the function ask visits in one event, so that the worker can
// do its other work in between.
const askedTogether = 100

// ask calls f for each group that runs on the host, on the goroutine of the group's worker. It
// returns the answers, and the counts of groups that have ended.
func ask[T any](h *Host, f func(*engine.Engine, *engine.Group) T) (answers []T, ended engine.Counts) {
	h.mu.Lock()
	members := slices.Collect(maps.Values(h.groups))
	ended = h.ended
	h.mu.Unlock()
	byWorker := map[*kernel.Worker][]*engine.Group{}
	for _, m := range members {
		byWorker[m.worker] = append(byWorker[m.worker], m.group)
	}
	for w, groups := range byWorker {
		for some := range slices.Chunk(groups, askedTogether) {
			answer := make(chan []T, 1)
			w.Event(func(e *engine.Engine) {
				var piece []T
				for _, g := range some {
					piece = append(piece, f(e, g))
				}
				answer <- piece
			})
			select {
			case piece := <-answer:
				answers = append(answers, piece...)
			case <-h.ctx.Done():
				return answers, ended
			}
		}
	}
	return answers, ended
}

// GroupSummary holds what replica.HostMetrics needs of a group.
type GroupSummary struct {
	engine.Summary
	engine.Backlog
	// Up says for each other host whether it is up. It is set for the first group of each engine.
	Up map[uint64]bool
}

// Summaries describes the groups that run. It also returns the summed counts of those that have ended.
func (h *Host) Summaries() (_ []GroupSummary, ended engine.Counts) {
	var asked sync.Map
	return ask(h, func(e *engine.Engine, g *engine.Group) GroupSummary {
		s := GroupSummary{Summary: g.Summary(), Backlog: g.Backlog()}
		if _, again := asked.Swap(e, true); !again {
			s.Up = e.Neighbours()
		}
		return s
	})
}
