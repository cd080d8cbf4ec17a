package engine

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

const (
	testBudget   = 256 << 10
	budgetGroups = 64
	// groupBacklog is the size of the commands of each group. All together have 16 budgets.
	groupBacklog = 64 << 10
)

// budgetHost runs many groups that follow host 2. Its state machines apply nothing until the test says so.
type budgetHost struct {
	engineMember
	groups []*Group
	last   uint64 // the last index of each group
	most   int    // the most bytes that the state machines have had at a time
}

func newBudgetHost(t *testing.T) *budgetHost {
	log, err := raftlog.Open("log", raftlog.Options{FS: memfs.New(), Synchronous: true, CacheSize: 1, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = log.Close() })
	h := &budgetHost{engineMember: engineMember{t: t, log: log, busy: true}}
	var b raftlog.Batch
	for id := range uint64(budgetGroups) {
		require.NoError(t, addRecord(&b, log.Group(id), &belonging.Record{Lineage: *founded(map[uint64]string{1: "a:1", 2: "a:2"})}))
	}
	require.NoError(t, log.Write(&b))
	h.start()
	h.applyAllBut(0)
	return h
}

// start starts or restarts the host.
func (h *budgetHost) start() {
	cfg := testEngine().cfg
	cfg.Many, cfg.Rests, cfg.Checked, cfg.Workers, cfg.ApplyBudget = true, true, true, 1, testBudget
	h.engine, h.groups, h.tasks, h.most, h.in = New(cfg), nil, nil, 0, Input{}
	logger := slog.New(slog.DiscardHandler)
	for id := range uint64(budgetGroups) {
		g, err := NewGroup(GroupConfig{
			Self: 1, ID: id, Log: h.log.Group(id), Interval: 1 << 40, Many: true, Random: rand.New(rand.NewPCG(1, id)),
			Runner: h, Logger: logger, CoreLogger: logger,
		})
		require.NoError(h.t, err)
		h.groups = append(h.groups, g)
		h.event(func(e *Engine) { e.Admit(g, belonging.Entrance{Members: map[uint64]string{1: "a:1", 2: "a:2"}}) })
	}
	h.run()
}

// run steps the engine without a tick, and returns the bytes that the state machines have.
func (h *budgetHost) run() (unapplied int) {
	h.settle()
	for _, t := range h.tasks {
		unapplied += raftpb.EntriesSize(t.Entries)
	}
	h.most = max(h.most, unapplied)
	return unapplied
}

// catchUp sends each group its backlog, in commands of this size.
func (h *budgetHost) catchUp(size int) (entries []*raftpb.Entry) {
	for h.last = 2; len(entries)*size < groupBacklog; {
		h.last++
		entries = append(entries, &raftpb.Entry{Term: 5, Index: h.last, Data: make([]byte, size)})
	}
	for _, g := range h.groups {
		m := &raftpb.Message{Type: raftpb.MsgApp, From: 2, To: 1, Term: 5, Index: 2, LogTerm: 1, Commit: h.last, Entries: entries}
		h.in.Frames = append(h.in.Frames, known(wire.Frame{From: 2, Target: g.target(), Kind: wire.FrameMessage, Message: m}, 1))
	}
	h.run()
	return entries
}

// applyAllBut lets the state machines work until they get nothing more, except for those of the first groups.
// No report is urgent, as with small batches.
func (h *budgetHost) applyAllBut(stuck uint64) {
	for works := true; works; h.run() {
		h.tasks = slices.DeleteFunc(h.tasks, func(t Task) bool {
			if n := len(t.Entries); n > 0 && t.Group.id >= stuck {
				urgent := raftpb.EntriesSize(t.Entries) >= groupBacklog
				h.in.Applied = append(h.in.Applied, Applied{Group: t.Group, Index: t.Entries[n-1].Index, Urgent: urgent})
			}
			return t.Group.id >= stuck
		})
		works = len(h.in.Applied) > 0
	}
}

// finish ticks until all groups but the first ones have applied their logs. It returns the number of ticks.
func (h *budgetHost) finish(stuck uint64) (ticks int) {
	for ; ticks < 10*budgetGroups; ticks++ {
		h.applyAllBut(stuck)
		if !slices.ContainsFunc(h.groups[stuck:], func(g *Group) bool { return g.Handed() < h.last }) {
			return ticks
		}
		h.in.Ticked = true
		h.run()
	}
	require.FailNow(h.t, "a group is starved")
	return ticks
}

func TestGroupsShareOneBudget(t *testing.T) {
	for name, tt := range map[string]struct {
		size     int
		restarts bool
		most     int
	}{
		"catching up":                     {size: 400, most: testBudget},
		"a restart":                       {size: 400, restarts: true, most: testBudget},
		"a restart with large commands":   {size: groupBacklog, restarts: true, most: testBudget + 2*groupBacklog},
		"commands larger than the budget": {size: 2 * testBudget, restarts: true, most: 3 * testBudget},
	} {
		t.Run(name, func(t *testing.T) {
			h := newBudgetHost(t)
			h.catchUp(tt.size)
			if tt.restarts {
				h.start()
			}
			ticks := h.finish(0)
			require.LessOrEqual(t, h.most, tt.most)
			require.Greater(t, h.most, testBudget/2)
			require.Zero(t, h.engine.budget.used)
			if !tt.restarts {
				require.Zero(t, ticks, "a running group waits for no tick")
			}
		})
	}
}

func TestStuckGroupsDoNotBlockAnother(t *testing.T) {
	for name, tt := range map[string]struct {
		size     int
		restarts bool
		ticks    int
	}{
		"catching up":                     {size: 400},
		"catching up with large commands": {size: groupBacklog},
		"a restart":                       {size: 400, restarts: true, ticks: 3},
		"a restart with large commands":   {size: groupBacklog, restarts: true, ticks: budgetGroups},
	} {
		t.Run(name, func(t *testing.T) {
			h := newBudgetHost(t)
			h.catchUp(tt.size)
			if tt.restarts {
				h.start()
			}
			require.LessOrEqual(t, h.finish(budgetGroups-1), tt.ticks)
			require.Greater(t, h.engine.budget.used, int64(testBudget*9/10))

			for _, g := range h.groups {
				h.event(func(e *Engine) { e.Remove(g, base.ErrClosed) })
			}
			h.run()
			require.Zero(t, h.engine.budget.used, "ended groups give their shares back")
		})
	}
}

// Entries that a state machine may not have yet would take as much memory as those that it has.
func TestBacklogIsNotKeptInMemory(t *testing.T) {
	h := newBudgetHost(t)
	sent := h.catchUp(400)
	g := h.groups[budgetGroups-1]
	next := g.Handed() + 1
	h.tasks = nil
	h.in.Applied = []Applied{{Group: g, Index: g.Handed()}}
	h.run()
	require.Equal(t, next, h.tasks[0].Entries[0].Index)
	require.NotSame(t, sent[next-sent[0].Index], h.tasks[0].Entries[0], "it must come from the log")
}
