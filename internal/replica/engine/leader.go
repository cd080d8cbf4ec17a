package engine

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
)

// leader is what a member knows of the leadership of its group.
type leader struct {
	// id is the leader, or None. It has had this value since the tick `since`.
	id, since uint64
	isSelf    bool
	term      uint64 // the term in which this member leads, or 0
	selfSince uint64 // the tick at which this member last became leader or stepped down
	// campaignAt is the tick at which this member will campaign, or 0.
	campaignAt uint64
	// resignedAt is the tick at which this leader last handed over in order to be removed, or 0.
	resignedAt uint64
	// committedBefore is a recent commit index, renewed every ElectionTicks ticks. A member counts
	// as caught up if it has stored the log up to this index.
	committedBefore uint64
	succession      *succession // nil unless a leader seems to be gone
}

// expect is called when this member begins to take part. The time without a leader counts from now.
func (l *leader) expect(now uint64) { l.since = now }

func (g *Group) leadChanged(s *raft.SoftState) {
	if leads := s.RaftState == raft.StateLeader; leads != g.leader.isSelf {
		g.engine.load.lead(leads)
		g.leader.isSelf, g.leader.selfSince = leads, g.engine.now
		if leads {
			g.leader.term = g.rn.BasicStatus().Term
			g.counts.Elections++
			g.notices.noteUrgent(g.rn.BasicStatus().LastIndex) // its commit shows the followers which proposals are lost
		} else {
			g.leader.term = 0
			g.reads.deposed()
		}
	}
	g.calls.retry()
	g.reads.retry()
	g.spares.forget()
	if s.Lead != g.leader.id {
		g.leader.id, g.leader.since = s.Lead, g.engine.now
		if g.leader.id != raft.None {
			g.leader.campaignAt, g.leader.succession = 0, nil
		}
		g.viewChanged()
		g.tellStall()
		g.repeatReports()
	}
}

// tickLeader is called at the end of each tick. It begins a campaign that is due.
func (g *Group) tickLeader(periodic bool) {
	if periodic {
		g.leader.committedBefore = g.rn.BasicStatus().Commit
	}
	if g.leader.campaignAt != 0 && g.engine.now >= g.leader.campaignAt && !g.awaitsWitnesses() {
		g.leader.campaignAt = 0
		_ = g.rn.Campaign() // a refusal does no harm: another member may lead already
	}
}

// campaignIfFirst makes this member campaign soon if it is the first choice among the voters. The
// group then need not wait for an election timeout. The choice depends on the group's number. So all
// members of a group choose the same voter, and the leaders of many groups spread over the hosts.
func (g *Group) campaignIfFirst(voters []uint64) {
	if len(voters) > 0 && voters[g.id%uint64(len(voters))] == g.engine.self {
		g.leader.campaignAt = g.engine.now + successionTicks
	}
}

// campaignIfAlone makes the only voter campaign without a timeout. It reports whether it has done so.
func (g *Group) campaignIfAlone() bool {
	conf := g.members.Conf
	if g.leader.id != raft.None || len(conf.GetVoters()) != 1 || len(conf.GetVotersOutgoing()) > 0 || !g.votes() || g.awaitsWitnesses() {
		return false
	}
	return g.rn.BasicStatus().RaftState == raft.StateFollower && g.rn.Campaign() == nil // refused until all changes are applied
}

// caughtUp returns the ids of the members that have caught up, in ascending order: this leader
// hears from them, and they have stored the log up to a recent commit index.
func (g *Group) caughtUp() (ids []uint64) {
	g.rn.WithProgress(func(p raft.PeerStatus) {
		if p.ID != g.engine.self && p.Match > 0 && p.Match >= g.leader.committedBefore && g.hears(p.ID) {
			ids = append(ids, p.ID)
		}
	})
	return ids
}

// mayLead reports whether another member is a good leader. One whose state differs from that of most
// members is so only if no other can lead.
func (g *Group) mayLead(id uint64) bool {
	better := func(other uint64) bool { return g.isFit(other) && !g.isOutvoted(other) && !g.engine.closes(other) }
	return g.isFit(id) && (!g.isOutvoted(id) || !slices.ContainsFunc(append(g.caughtUp(), g.engine.self), better))
}

// isFit reports whether a member is a voter that is not about to be replaced, with room on its disk and a
// state machine that keeps up.
func (g *Group) isFit(id uint64) bool {
	return slices.Contains(g.members.Conf.GetVoters(), id) && !g.members.Replaces(id) && !g.isFull(id) && !g.isStalled(id)
}

// prefer hands leadership over if another member should have it.
func (g *Group) prefer(caughtUp []uint64) {
	if best := g.preferred(caughtUp); best != g.engine.self {
		g.logger.Info("transferring leadership to a preferred member", "to", best)
		g.engine.Transfer(g, best)
	}
}

// preferred returns the member that should lead: this leader, unless another one has a higher
// priority, or this leader's disk is full, or its state differs.
func (g *Group) preferred(caughtUp []uint64) uint64 {
	best := g.engine.self
	for _, id := range caughtUp {
		// An earlier version does not know whose state differs, and might hand back.
		sounder := g.isOutvoted(best) && !g.isOutvoted(id) && g.engine.supports(id, wire.FeatureReport)
		preferred := g.engine.priorities[id] > g.engine.priorities[best] || best == g.engine.self && g.engine.full != nil || sounder
		if preferred && g.mayLead(id) && !g.engine.closes(id) {
			best = id
		}
	}
	return best
}

// Transfer asks the leader of a group to hand leadership over.
func (e *Engine) Transfer(g *Group, to uint64) {
	if g.err != nil || !g.belonging.TakesPart() || g.leader.isSelf && to != e.self && !g.hears(to) {
		return // a transfer to a silent member would block commands until it times out
	}
	g.wakeAll()
	g.skipTicks(e.now) // count skipped ticks now: counted later, they would make the transfer time out
	if err := g.rn.TransferLeader(to); err != nil {
		g.logger.Debug("leadership transfer refused", "to", to, "err", err)
	}
	e.touch(g)
}
