package engine

import (
	"slices"

	"github.com/raft/raft/internal/corehooks"
)

// A machine gets only so many bytes of entries before it has applied them, so that limit is also the size of its largest
// Commit. After a restart, thousands of groups of a Host may have much to apply at once. So their limit is low, and
// only a few of them borrow the high one: those with a machine on disk for which entries are waiting.

const (
	mostApplying = 4 << 20
	// MostApplyingOfMany is the limit of a group of a Host that has not borrowed the high one.
	MostApplyingOfMany = 256 << 10
	// mostBorrowers limits the groups of a Host that have the high limit. Each worker may have one in any case.
	mostBorrowers = 16
)

func applyingLimit(many bool) uint64 {
	if many {
		return MostApplyingOfMany
	}
	return mostApplying
}

// borrowLimit gives the group the high limit, if committed entries wait for its machine. If too many groups have that
// limit, it takes it from one whose machine has applied everything.
func (g *Group) borrowLimit() {
	e := g.engine
	mayBorrow := e.cfg.Many && g.snapshots.persistent && g.isApplying() && !slices.Contains(e.borrowers, g)
	if !mayBorrow || g.rn.BasicStatus().Commit <= g.applying.index {
		return
	}
	if uint64(len(e.borrowers)) >= max(1, mostBorrowers/max(1, e.cfg.Workers)) {
		i := slices.IndexFunc(e.borrowers, func(other *Group) bool { return !other.isApplying() })
		if i < 0 {
			return
		}
		e.borrowers[i].returnLimit()
	}
	e.borrowers = append(e.borrowers, g)
	corehooks.Of(g.rn).SetApplyLimit(mostApplying)
}

// returnLimit undoes borrowLimit, if the group has the high limit.
func (g *Group) returnLimit() {
	e := g.engine
	if i := slices.Index(e.borrowers, g); i >= 0 {
		e.borrowers = slices.Delete(e.borrowers, i, i+1)
		corehooks.Of(g.rn).SetApplyLimit(MostApplyingOfMany)
	}
}

// isApplying reports whether package raft has handed out entries that the machine has not applied.
func (g *Group) isApplying() bool { return g.health.IsApplying() || len(g.applying.deferred) > 0 }
