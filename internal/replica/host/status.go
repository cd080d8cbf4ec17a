package host

import (
	"cmp"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/phrase"
	"github.com/raft/raft/internal/replica/engine"
)

// GroupStatus has the fields of replica.GroupStatus, which describes them.
type GroupStatus struct {
	Group   uint64
	Stopped string
	Status  engine.Status
}

// Status returns the status of all groups that run or have data on this host, by ascending number.
func (h *Host) Status() []GroupStatus {
	all, _ := ask(h, func(e *engine.Engine, g *engine.Group) GroupStatus {
		if err := g.Outline().Err; err != nil {
			return GroupStatus{Group: g.ID(), Stopped: whyStopped(err), Status: e.Status(g)}
		}
		return GroupStatus{Group: g.ID(), Status: e.Status(g)}
	})
	asked := map[uint64]bool{}
	for _, s := range all {
		asked[s.Group] = true
	}
	groups := h.Groups()
	h.mu.Lock()
	for _, id := range groups {
		if !asked[id] {
			all = append(all, GroupStatus{Group: id, Stopped: whyStopped(h.endings[id]), Status: engine.Status{ID: h.cfg.ID}})
		}
	}
	h.mu.Unlock()
	slices.SortFunc(all, func(a, b GroupStatus) int { return cmp.Compare(a.Group, b.Group) })
	return all
}

// whyStopped describes why a group does not run, given the error that has ended it or kept it from
// starting. If there is no such error, the group was not started.
func whyStopped(err error) string {
	switch {
	case err == nil:
		return phrase.NotStarted
	case errors.Is(err, engine.ErrClosed):
		return phrase.Closed
	default:
		return err.Error()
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
	case errors.Is(err, engine.ErrClosed):
		return
	case errors.Is(err, engine.ErrRemoved):
		level = slog.LevelInfo
	}
	args := []any{"err", err}
	if stack := StackOf(err); len(stack) > 0 {
		args = append(args, "stack", string(stack))
	}
	g.Logger().Log(h.ctx, level, "the member has ended", args...)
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
	byWorker := map[*Worker][]*engine.Group{}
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

// Totals counts the groups of a host. replica.HostMetrics describes the fields.
type Totals struct {
	Running, Stopped, Leading, Leaderless, Degraded, Resting, Diverged, Differing, Split int
	Unready, Troubled, Spare                                                             int
	hasSpare                                                                             bool
	UncomparedSince                                                                      int64
	// Unfit holds the hosts that have an unfit member.
	Unfit map[uint64]bool
	// Counts include the groups that have ended.
	Counts engine.Counts
	// Backlog sums up the running groups. Up says for each other host whether it is up.
	Backlog engine.Backlog
	Up      map[uint64]bool
}

// Totals returns the current totals.
func (h *Host) Totals() (t Totals) {
	type summary struct {
		engine.Summary
		engine.Backlog
		up map[uint64]bool // set for the first group of each engine
	}
	var groups []summary
	var asked sync.Map
	groups, t.Counts = ask(h, func(e *engine.Engine, g *engine.Group) summary {
		s := summary{Summary: g.Summary(), Backlog: g.Backlog()}
		if _, again := asked.Swap(e, true); !again {
			s.up = e.Neighbours()
		}
		return s
	})
	t.Up = map[uint64]bool{}
	t.Unfit = map[uint64]bool{}
	t.Backlog.Lag = map[uint64]uint64{}
	for _, g := range groups {
		maps.Copy(t.Up, g.up)
		t.Counts.Add(g.Counts)
		if g.Err != nil {
			continue
		}
		t.Backlog.Unapplied += g.Unapplied
		t.Backlog.SnapshotSize += g.SnapshotSize
		for id, lag := range g.Lag {
			t.Backlog.Lag[id] += lag
		}
		t.addRunning(&g.Summary, h.cfg.ID)
	}
	t.Stopped = max(0, len(h.Groups())-t.Running)
	return t
}

func (t *Totals) addRunning(g *engine.Summary, self uint64) {
	if takesPart := g.Cluster != 0; takesPart && (!t.hasSpare || g.Spare < t.Spare) {
		t.Spare, t.hasSpare = g.Spare, true
	}
	t.Running++
	if since := g.UncomparedSince; since != 0 {
		t.UncomparedSince = min(since, cmp.Or(t.UncomparedSince, since))
	}
	for _, id := range g.Unfit {
		t.Unfit[id] = true
	}
	count := func(total *int, applies bool) {
		if applies {
			*total++
		}
	}
	count(&t.Leading, g.Lead == self)
	count(&t.Leaderless, g.Lead == raft.None)
	count(&t.Degraded, g.Degraded)
	count(&t.Unready, g.Unready)
	count(&t.Troubled, g.Troubled)
	count(&t.Diverged, g.Diverged)
	count(&t.Differing, g.Differs)
	count(&t.Split, g.Split)
	count(&t.Resting, g.Resting)
}
