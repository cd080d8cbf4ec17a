package engine

import (
	"fmt"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
)

// A restarted member gives the others startTicks to start, too.
const startTicks = 120 * ElectionTicks

// Obstacle holds the facts from which a host decides whether a call waits in vain.
type Obstacle struct {
	// NoState is why this member has failed to store the state that it needs, until its next attempt.
	NoState error
	// Full is set if the log of this member, or those of a majority, cannot grow.
	Full error
	// Lacks: this member has no leader, or there are entries that it does not store or cannot commit.
	Lacks, Leaderless bool
	// Starting: it waits for the first leader. Receiving: a state or a large entry is on its way.
	Starting, Receiving bool
	// Comparing: a round of Verify is open. SaveHangs: a snapshot has long written nothing.
	Comparing, SaveHangs bool
}

// Obstacle describes this member.
func (g *Group) Obstacle() (o Obstacle) {
	e, s := g.engine, &g.snapshots
	if g.in(modeEnrolling | modeEnded) {
		return Obstacle{Full: e.full, Starting: true}
	}
	v := g.facts()
	signs := g.signsOf(v, e.self)
	stores := s.fetching != nil || g.restores.assembling() && e.now >= s.failure.retryAt
	if s.failure.sign(e.now) == health.NoState && !stores {
		o.NoState = *s.failure.cause
	}
	o.Leaderless = v.Leader == raft.None
	o.Lacks = o.Leaderless || v.Commit < v.Last || signs.Unfit() && signs&^health.Obstructed != health.Full
	o.Starting = o.Leaderless && g.leader.since <= g.belonging.BeganAt() && e.now < g.belonging.BeganAt()+startTicks
	usesEntries := o.NoState == nil && !g.repairing.discards()
	o.Receiving = stores || g.getsSnapshot(v, signs) || usesEntries && g.carriesEntries(v)
	o.Comparing = g.verifying.work != nil && g.verifying.work.Busy()
	o.SaveHangs = s.saving && signs.Has(health.NoSnapshot)
	switch {
	case o.Leaderless && !v.HearsMajority(): // room would not help
	case e.full != nil:
		o.Full = e.full
	case g.majorityFull():
		o.Full = g.fullDisks()
	}
	return o
}

// ObstacleOf returns why a member cannot catch up, or nil. mayBeDown excuses one that may not have been started yet.
func (g *Group) ObstacleOf(id uint64, mayBeDown bool) error {
	if g.in(modeEnrolling | modeEnded) {
		return nil
	}
	v := g.facts()
	signs := g.signsOf(v, id)
	switch down := signs.Has(health.Silent); {
	case !signs.Unfit(), down && mayBeDown, g.getsSnapshot(v, signs):
		return nil
	case signs.Has(health.Obstructed) && !down:
		return obstructed("replica: the log of member %d cannot grow: see the cause in its status", id)
	case signs.Has(health.Full) && !down:
		return fmt.Errorf("%w on member %d: make room on that member's disk", base.ErrFull, id)
	case v.Member(id).Host.Receives && !(signs &^ health.NotStoring).Unfit():
		return nil
	}
	cause, remedy := signs.Describe()
	return fmt.Errorf("member %d cannot catch up, because %s: %s", id, cause, remedy)
}

// carriesEntries reports whether large frames pass between this member and its leader, or its followers.
func (g *Group) carriesEntries(v *health.View) bool {
	if leader := g.engine.neighbour[v.Leader]; leader != nil {
		return leader.Receives || v.Now < leader.sendsUntil
	}
	return v.Leader == v.Self && slices.ContainsFunc(v.Members, func(m health.Member) bool { return m.Heard && m.Host.Receives })
}

func (g *Group) signsOf(v *health.View, id uint64) health.Signs {
	if m := v.Member(id); m != nil {
		return g.health.Signs(v, m)
	}
	return 0
}

// getsSnapshot reports whether a member with these signs only lacks a snapshot, which its leader can write.
func (g *Group) getsSnapshot(v *health.View, signs health.Signs) bool {
	return signs.Has(health.Fetching) &&
		!(signs &^ health.Fetching).Unfit() &&
		!g.signsOf(v, v.Leader).Has(health.NoSnapshot|health.Full)
}
