package engine

import (
	"cmp"
	"slices"

	"github.com/raft/raft/internal/replica/comparison"
	"github.com/raft/raft/internal/replica/wire"
)

// The wall clock is divided into periods of Config.VerifyTicks. A leader compares the states if it knows of no comparison
// in the present period. Each member stores the time of the last one, so neither a restart nor a new leader delays the
// next. A clock that jumps costs at most one more comparison.

// mostAbsence limits the ticks for which a regular comparison waits for members that are down, as during a deployment.
const mostAbsence = 120 * ElectionTicks

// verifyInTurn visits each group at least four times in a period.
func (e *Engine) verifyInTurn() {
	if e.cfg.VerifyTicks == 0 {
		return
	}
	groups := uint64(len(e.order))
	visits := min(groups, 1+4*groups/e.cfg.VerifyTicks)
	for i := range visits {
		e.order[(e.now*visits+i)%groups].verifyIfDue()
	}
}

func (g *Group) verifyIfDue() {
	e, v := g.engine, &g.verifying
	now := e.cfg.Clock()
	if v.since == 0 {
		v.noteTime(&g.node)
	}
	period := g.periodOf(now)
	if !g.leader.isSelf || e.full != nil || period == g.periodOf(v.since) || period == g.periodOf(v.triedAt) {
		v.dueAt = 0
		return
	}
	v.dueAt = cmp.Or(v.dueAt, e.now)
	absent := slices.ContainsFunc(v.view(&g.node).Members, func(m comparison.Member) bool { return m.Down })
	if e.now < e.verifyAt || absent && e.now < v.dueAt+min(mostAbsence, e.cfg.VerifyTicks/4) {
		return
	}
	g.wake()
	if marked := v.mark(&g.node, wire.MarkDigests); marked {
		v.triedAt = now
		e.verifyAt = e.now + e.cfg.VerifyTicks/uint64(4*len(e.order)) // after a long stop, all groups are due at once
	}
	e.touch(g)
}

// periodOf returns the number of the period at a time. The periods of different groups begin at different times.
func (n *node) periodOf(unixNano int64) uint64 {
	const goldenRatio = 0x9e3779b97f4a7c15 // its multiples spread evenly
	length := n.engine.cfg.VerifyTicks * uint64(n.engine.cfg.Tick)
	shift := (length >> 16) * (n.id * goldenRatio >> 48)
	return (uint64(unixNano) + shift) / length
}

func (v *verifying) noteTime(n *node) {
	v.since = n.engine.cfg.Clock()
	n.engine.out.Effects = append(n.engine.out.Effects, StoreCompared{Group: n.id, UnixNano: v.since})
}
