package engine

import "github.com/raft/raft/internal/core/hooks"

// share is the part of a group in the budget (budget.go).
type share struct {
	// used is the memory of the entries that package raft has handed out, and the state machine has not applied.
	used int64
	// limit is the last argument of SetApplyLimit. It is 0 while the group waits for the budget.
	limit int64
	// waits says that committed entries wait for the next tick.
	waits bool
}

func (s *share) use(b *budget, bytes int64) {
	b.add(bytes - s.used)
	s.used = bytes
}

// allowed returns how much the group may have, given what the others have.
func (s *share) allowed(e *Engine) int64 {
	b := &e.budget
	groups := max(1, int64(len(e.groups))*int64(e.cfg.Workers)) // the engines have about equally many
	free := b.size - (b.hostUses() - s.used)
	return max(free/budgetShares, b.size/assuredShares/groups, b.size/smallShares, 1)
}

// limitApplying is called before each Ready. It brings the group's share and its limit up to date.
func (s *share) limitApplying(n *node, persistent, replays bool) {
	b, core := &n.engine.budget, hooks.Of(n.rn)
	s.use(b, int64(core.ApplyingSize()))
	switch {
	case replays && b.hostUses() >= b.ceiling:
		s.limit = 0
	case persistent:
		s.limit = min(s.allowed(n.engine), mostApplying)
	default:
		s.limit = min(s.allowed(n.engine), MostApplyingOfMany)
	}
	core.SetApplyLimit(uint64(s.limit))
}

// holdBacklog is called after the last Ready. It deals with the committed entries that are over the limit,
// and returns the new result of Group.IsRationed.
func (s *share) holdBacklog(n *node) (rationed bool) {
	// A member that catches up would otherwise keep in memory all that its state machine may not have yet.
	backlog := hooks.Of(n.rn).TrimBacklog(uint64(s.allowed(n.engine)))
	s.waits = backlog && s.limit == 0
	return backlog && s.limit < MostApplyingOfMany
}

// usesBudget reports whether the group is running on a Host.
func (g *Group) usesBudget() bool { return g.engine.cfg.Many && !g.in(modeEnded) }
