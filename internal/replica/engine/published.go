package engine

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
)

// published is what any goroutine may read of a group.
type published struct {
	cluster, version atomic.Uint64
	// replayEnd is the result of ReplayEnd. It is final once the machine has got that entry.
	replayEnd atomic.Uint64
	// replayingAt is the last tick at which the replay had committed entries to apply.
	replayingAt uint64
	// logged is the result of Logged.
	logged atomic.Uint64
	// answers decides Refusal and MayBeWrong. It is nil for most groups.
	answers atomic.Pointer[answers]
	// holds is the result of HoldsCommands.
	holds atomic.Bool
	// rationed is the result of IsRationed.
	rationed atomic.Bool
	// abandoned counts the proposed commands whose callers have left since the last tick, and cancelled those of
	// them that have left before a deadline.
	abandoned, cancelled atomic.Uint32
	// knowsMembers is set once this member has caught up. Until then, its list may lack members.
	knowsMembers bool
}

// Cluster returns the id of the cluster, or 0. Any goroutine may call it.
func (g *Group) Cluster() wire.ClusterID { return wire.ClusterID(g.published.cluster.Load()) }

// Version implements replica.Member.Version. Any goroutine may call it.
func (g *Group) Version() uint64 { return g.published.version.Load() }

// HoldsCommands reports whether commands wait until the machine has less to do. Any goroutine may call it.
func (g *Group) HoldsCommands() bool { return g.published.holds.Load() }

// IsRationed reports whether committed entries wait because the budget of the host is short. The batches may then be
// too small for an urgent report. Any goroutine may call it.
func (g *Group) IsRationed() bool { return g.published.rationed.Load() }

// Abandon is like Call.Abandon, for a call that the group has got. Any goroutine may call it.
func (g *Group) Abandon(c *Call, cause error) error {
	if c.Kind == CallCommand && c.state.Load() == callProposed {
		g.published.abandoned.Add(1)
		if errors.Is(cause, context.Canceled) {
			g.published.cancelled.Add(1)
		}
	}
	return c.Abandon(cause)
}

func (g *Group) takeAbandoned() uint64 { return uint64(g.published.abandoned.Swap(0)) }
func (g *Group) takeCancelled() int    { return int(g.published.cancelled.Swap(0)) }

// Logged implements replica.Member.Logged. Any goroutine may call it.
func (g *Group) Logged() uint64 { return g.published.logged.Load() }

// publishLogged is called at the end of each step.
func (g *Group) publishLogged() {
	var index uint64
	if g.leader.id != raft.None {
		index = g.rn.BasicStatus().LastIndex
	}
	if index != g.Logged() {
		g.published.logged.Store(index)
	}
}

// publishAnswers reports whether a refusal has begun, ended or got another cause.
func (g *Group) publishAnswers() (changed bool) {
	var before answers
	if a := g.published.answers.Load(); a != nil {
		before = *a
	}
	now := g.answers()
	if now != before {
		g.published.answers.Store(new(now))
	}
	return now.refusal != before.refusal
}

func (g *Group) publishHolding(holds bool) {
	if holds != g.HoldsCommands() {
		g.published.holds.Store(holds)
	}
}

func (g *Group) publishRationed(rationed bool) {
	if rationed != g.IsRationed() {
		g.published.rationed.Store(rationed)
	}
}

func (g *Group) publishCluster(id wire.ClusterID) {
	if id != g.Cluster() {
		g.published.cluster.Store(uint64(id))
	}
}

// publishFirstVersion is called at the end of each step.
func (g *Group) publishFirstVersion() {
	if !g.published.knowsMembers && g.health.HasReached(g.applying.index) {
		g.published.knowsMembers = true
		g.publishVersion()
	}
}

// publishVersion is called when the members or their versions change.
func (g *Group) publishVersion() {
	if !g.published.knowsMembers {
		return
	}
	lowest := g.engine.cfg.Self.Program
	for id := range g.members.Addresses {
		lowest = min(lowest, g.engine.remotes.greeted[id].Program)
	}
	g.published.version.Store(lowest)
}

// ReplayEnd returns the index at which the state machine has its state back after a start, or 0 if that is not known
// yet. Any goroutine may call it.
func (g *Group) ReplayEnd() uint64 { return g.published.replayEnd.Load() }

// publishReplayEnd is called at the end of each step.
//
// The stored commit index may lag behind the state before the start, so the replay goes to the end of the stored log.
// Those entries may never be committed. So it also ends when this member has caught up, or can apply no more.
func (g *Group) publishReplayEnd() {
	end := &g.published.replayEnd
	handed := g.applying.index
	stored := g.applying.replayed.last
	switch self := g.engine.self; {
	case end.Load() != 0 && end.Load() <= handed:
	case g.health.HasReached(handed):
		end.Store(handed)
	case stored == 0 || g.members.Addresses[self] == "" || g.members.Adding(self):
		// A new member has no state of its own to go back to.
	case g.health.IsApplying() || handed < g.rn.BasicStatus().Commit:
		g.published.replayingAt = g.engine.now
		end.Store(max(handed, stored))
	case g.expectsNoCommit():
		end.Store(handed)
	default:
		end.Store(max(handed, stored))
	}
}

// answersAt ends the replay at an index at which this member answers a call. The call was made after the start, so
// that state includes all that was committed before the start.
func (p *published) answersAt(index uint64) {
	if end := p.replayEnd.Load(); end == 0 || end > index {
		p.replayEnd.Store(index)
	}
}

// replayPatience is how long a restarted member that hears a majority waits to learn what is committed.
const replayPatience = 6 * ElectionTicks

// expectsNoCommit reports whether this member should give up waiting for a leader. The patience begins when its
// machine is idle, because members may not campaign before that.
func (g *Group) expectsNoCommit() bool {
	since := max(g.belonging.BeganAt(), g.published.replayingAt)
	if outOfPatience := g.engine.now >= since+replayPatience; outOfPatience {
		return true
	}
	return g.leader.id == raft.None && !g.facts().HearsMajority()
}
