package engine

import (
	"cmp"
	"hash/crc32"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/comparison"
	"github.com/raft/raft/internal/replica/wire"
)

// The wall clock is divided into periods of Config.VerifyTicks. A leader compares the states if it knows of no comparison
// in the present period. Each member stores the time of the last one, so neither a restart nor a new leader delays the
// next. A clock that jumps costs at most one more comparison.
//
// A failed attempt also uses up its period. A digest may kill the process, for example for lack of memory, so each member
// stores the attempt before it hashes its state. Otherwise the members would die again after each start.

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
	if !v.isRegular(&e.cfg) {
		return
	}
	now := e.cfg.Clock()
	if v.since == 0 {
		v.noteTime(&g.node)
	}
	if !g.leader.isSelf || e.full != nil || g.triedInPeriodOf(now) || e.cfg.VerifyByDefault && !g.mayCompareByDefault(now) {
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

const hour = 3600 * time.Second

// isRegular reports whether the group has a schedule. Without a Digester, that is of use only to a program that
// knows its snapshots to be comparable.
func (v *verifying) isRegular(cfg *Config) bool {
	return cfg.VerifyTicks > 0 && (v.digester || !cfg.VerifyByDefault)
}

// mayCompareByDefault holds a comparison that the program has not asked for back while a member runs the last release,
// so that an upgrade can still be rolled back without a surprise. It also leaves an hour after the last comparison, or
// after the first start.
func (g *Group) mayCompareByDefault(now int64) bool {
	for id := range g.members.Addresses {
		if g.engine.hasGreeted(id) && !g.engine.isCurrent(id) {
			return false
		}
	}
	return time.Duration(now-g.verifying.since).Abs() >= hour
}

// triedInPeriodOf reports whether the last comparison or attempt lies in the same period as this time. The periods of
// different clusters and groups begin at different times.
func (g *Group) triedInPeriodOf(now int64) bool {
	const goldenRatio = 0x9e3779b97f4a7c15 // its multiples spread evenly
	length := g.engine.cfg.VerifyTicks * uint64(g.engine.cfg.Tick)
	shift := (length >> 16) * ((g.scheduleSeed() + g.id) * goldenRatio >> 48)
	period := func(unixNano int64) uint64 { return (uint64(unixNano) + shift) / length }
	return period(now) == period(g.verifying.since) || period(now) == period(g.verifying.triedAt)
}

// scheduleSeed returns a random number on which the members agree. Groups on the same hosts need the same number to
// stay evenly spread, but each has its own cluster id. So they use the directory id of their first voter.
func (g *Group) scheduleSeed() uint64 {
	e, voters := g.engine, g.members.Conf.GetVoters()
	if !e.cfg.Many || len(voters) == 0 {
		return uint64(g.belonging.Cluster())
	}
	dir := e.cfg.Self.DirID
	if first := slices.Min(voters); first != e.self {
		dir = e.cfg.Dirs(first)
	}
	return uint64(crc32.ChecksumIEEE([]byte(dir)))
}

// beginAttempt is called before this member hashes its state. It returns Digest.Attempt.
func (v *verifying) beginAttempt(n *node, marker wire.Marker) (unixNano int64) {
	if !v.isRegular(&n.engine.cfg) || marker != wire.MarkDigests {
		return 0
	}
	v.triedAt = n.engine.cfg.Clock()
	return v.triedAt
}

// endAttempt is called when the states were compared.
func (v *verifying) endAttempt(n *node) {
	v.noteTime(n)
	if v.triedAt != 0 {
		n.engine.out.Effects = append(n.engine.out.Effects, ClearAttempt{Group: n.group})
	}
}

func (v *verifying) noteTime(n *node) {
	v.since = n.engine.cfg.Clock()
	n.engine.out.Effects = append(n.engine.out.Effects, StoreCompared{Group: n.id, UnixNano: v.since})
}
