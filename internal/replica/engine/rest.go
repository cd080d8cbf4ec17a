package engine

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// With Config.Quiesce, a group that has nothing to do can rest: its members get no ticks and send no heartbeats, so
// that it costs no processor time. The leader lets its group rest when all members have the whole
// log. Anything that happens in the group wakes it.
//
// Meanwhile the hosts watch each other (neighbours.go). When a host falls silent, the groups that
// it leads wake and elect other leaders. When the host is back, the groups with a member there
// wake, so that this member gets the entries that it has missed.
//
// Timeouts do not run while a group rests. This is safe, because elections and reads rely on
// majorities and not on clocks (Config.LeaseReads of package raft is not used here).

const (
	// A leader lets its group rest after restAfter ticks without new entries, if the group was also
	// idle during the last tick. Heartbeats may pause during these ticks (rest_ticks.go). restAfter must
	// be less than ElectionTicks, or the followers would campaign during that pause.
	restAfter = 8
	// Spare memory is released every ReleaseTicks ticks.
	ReleaseTicks = 64
	// The member that is to lead next waits up to successionTicks for the reports of the others.
	// They refuse to vote until they miss the leader, too.
	successionTicks = 2
)

// rest says whether a group gets ticks, and when it had work.
type rest struct {
	resting     bool          // the group is idle, and gets no ticks
	used        bool          // the group is in Engine.used
	awakeIndex  int           // the group's index in Engine.awake
	busyAt      uint64        // the tick at which the group last had something to do
	wokeAt      uint64        // the tick at which the group last woke from its rest
	waitsSince  uint64        // the tick since which the group waits for a disk or for other members, or 0
	raftTick    uint64        // the last tick that package raft has counted
	oldAcksUpTo uint64        // an acknowledgement up to this index is too old to prove that its sender is alive
	absent      belonging.IDs // the non-voters without which this leader has let the group rest
}

// silenced handles a host that has fallen silent. The groups that the silent host leads elect other
// leaders. If a resting leader on this host has lost its majority, it wakes, so that check-quorum
// makes it step down.
func (e *Engine) silenced(host uint64) {
	for _, g := range e.order {
		if g.rest.resting && g.leader.isSelf && !g.facts().HearsMajority() {
			g.wake()
		}
		// Ask package raft: g.leader.id is out of date if this step brought a message from a new leader.
		if g.rn.BasicStatus().Lead == host {
			g.loseLeader(host)
		}
	}
}

// restIfIdle lets the group rest if this member leads it and no member has anything to do.
func (g *Group) restIfIdle() {
	e := g.engine
	if !e.cfg.Rests || !g.leader.isSelf || g.in(modeEnded) {
		return
	}
	recentlyBusy := e.now <= g.rest.busyAt || e.now < g.writes.wroteAt+restAfter
	if recentlyBusy || !g.idle() {
		return
	}
	if g.health.IsApplying() {
		return // without ticks, this leader would not notice that its machine stalls
	}
	s := g.rn.BasicStatus()
	if s.RaftState != raft.StateLeader {
		return // this leader has stepped down during this step, and g.leader.isSelf is not updated yet
	}
	if s.LeadTransferee != raft.None {
		return // a handover needs ticks to time out
	}
	complete, last := true, s.LastIndex
	var absent belonging.IDs
	g.rn.WithProgress(func(p raft.PeerStatus) {
		switch {
		case p.ID == e.self || p.Match == last && g.seemsAlive(p, last) && !g.members.Voteless[p.ID]:
		case g.isAbsent(p.ID):
			absent.Add(p.ID)
		case !e.hostOf(p.ID).Silent() || g.members.Voteless[p.ID]:
			complete = false
		}
	})
	if !complete || !g.health.Settled(g.facts()) {
		return
	}
	term, err := g.rn.Term(last)
	if err != nil {
		return // the next tick tries again
	}
	g.rest.oldAcksUpTo, g.rest.absent = last, absent
	g.rn.WithProgress(func(p raft.PeerStatus) {
		if p.ID != e.self && !absent.Has(p.ID) {
			// An error does no harm: the follower stays awake, campaigns, and so wakes this leader.
			_ = g.sendCommitted(wire.FrameRest, p, term, last)
			e.watch(p.ID)
		}
	})
	g.beginRest()
}

// isAbsent reports whether a member is a non-voter that has had time to answer, and has not. No majority
// needs it, so the group may rest. Its host may run, and would not show when the member starts: so the
// resting leader goes on inviting it, and wakes when it answers.
func (g *Group) isAbsent(id uint64) bool {
	answerDue := max(g.rest.wokeAt, g.leader.selfSince) + silentAfter
	return g.members.NonVoter(id) && !g.hears(id) && g.engine.now >= answerDue
}

// seemsAlive reports whether a member seems to run. A group must not rest if one of its members has
// stopped while that member's host still runs. A resting leader watches only hosts, so it would not
// notice that the member is gone.
func (g *Group) seemsAlive(p raft.PeerStatus, last uint64) bool {
	at, ever := g.heard.get(p.ID)
	heardSinceBusy := ever && at > g.rest.busyAt
	freshlyActive := p.RecentActive && last > g.rest.oldAcksUpTo
	return heardSinceBusy || freshlyActive
}

// idle reports whether this member has nothing to do and nothing to wait for, except that its state
// machine may still apply commands.
func (g *Group) idle() bool {
	s := g.rn.BasicStatus()
	logSettled := s.Commit == s.LastIndex && s.Durable == s.LastIndex && g.writes.writingMark == 0
	return logSettled && g.waitsForNothing()
}

func (g *Group) waitsForNothing() bool {
	return !g.writes.waitsForDisk &&
		!g.belonging.Busy() &&
		!g.leader.busy() &&
		!g.retention.busy() &&
		!g.health.Busy(g.engine.now) &&
		!g.health.NeedsGoal() &&
		!g.restores.busy() &&
		!g.verifying.busy() &&
		!g.calls.busy() &&
		!g.reads.busy() &&
		!g.applying.busy() &&
		!g.share.waits &&
		!g.snapshots.busy() &&
		g.may(beginToRest) &&
		g.repairing.flaw == nil
}

// askedToRest handles a FrameRest. This member rests if it has the same log as the leader.
// Otherwise it wakes the leader, to get the missing entries.
func (g *Group) askedToRest(f *wire.Frame) {
	g.step(f)
	s, m := g.rn.BasicStatus(), f.Message
	matchesLeader := s.Lead == f.From && s.Term == m.Term && s.LastIndex == m.Index
	if g.engine.cfg.Rests && matchesLeader && g.idle() {
		g.engine.watch(f.From)
		g.beginRest()
		return
	}
	g.sendNumbers(f.From, wire.FrameWake, wire.Numbers{})
}

// askedToWake handles a FrameWake. The sender may have stopped, so its earlier acknowledgements do not
// prove that it is alive. If it says that it has ended, it no longer counts as heard.
func (g *Group) askedToWake(f *wire.Frame) {
	g.rest.oldAcksUpTo = g.rn.BasicStatus().LastIndex
	if ended := f.Numbers.One(); ended != 0 {
		g.heard.forget(f.From)
	}
}

func (g *Group) beginRest() {
	if !g.rest.resting {
		g.noteReady()
		g.rest.resting = true
		g.engine.unschedule(g)
	}
}

// releaseMemory releases the spare memory of this engine and of its resting groups. It wakes those whose
// machines or snapshots have stalled.
func (e *Engine) releaseMemory() {
	e.used = slices.DeleteFunc(e.used, func(g *Group) bool {
		if g.in(modeEnded) || !g.rest.resting {
			return g.in(modeEnded)
		}
		if g.snapshots.saving {
			g.observe()
		}
		if g.health.Busy(e.now) {
			g.wakeAll() // a follower may have got its last entries when it began to rest
			e.touch(g)
		}
		for _, id := range g.rest.absent {
			g.belong(belonging.Missed{Host: id})
		}
		if working := g.health.IsApplying() || g.snapshots.saving; working {
			return false
		}
		g.noteReady()
		g.rest.used = len(g.rest.absent) > 0 || !g.health.WasReady()
		if err := g.acknowledge(); err != nil {
			e.Remove(g, err)
			return true
		}
		g.releaseMemory()
		return !g.rest.used
	})
	e.used = unlessEmpty(e.used)
}

// announceEnd tells the other members that this member ends, so that they no longer count on it.
// Resting members would never notice the end: they watch only hosts, and this host goes on sending
// signs of life. If the whole host is closing, announceEnd does nothing: the other hosts will notice
// its silence.
func (g *Group) announceEnd() {
	e := g.engine
	if g.in(modeEnrolling|modeLeaving) || e.cfg.Load.closing.Load() {
		return
	}
	for id := range g.members.Addresses {
		if id == e.self {
			continue
		}
		g.sendNumbers(id, wire.FrameWake, wire.Numbers{1})
		if g.writes.writingMark != 0 {
			// Answers wait for that write, and will look like signs of life. Repeat the frame after them.
			buf := e.batch().answers.to(wire.Route{Host: id})
			*buf = wire.AppendNumbers(*buf, g.target(), wire.FrameWake, wire.Numbers{1})
		}
	}
}

// wakeAll wakes this member and the leader, whose heartbeats then wake the other members.
func (g *Group) wakeAll() {
	if g.rest.resting && !g.leader.isSelf && g.leader.id != raft.None {
		g.sendNumbers(g.leader.id, wire.FrameWake, wire.Numbers{})
	}
	g.wake()
}

// wake is called when this member has something to do. A resting member then gets ticks again.
func (g *Group) wake() {
	g.rest.busyAt = g.engine.now
	if !g.rest.resting {
		return
	}
	g.rest.resting, g.rest.wokeAt = false, g.engine.now
	g.engine.schedule(g)
	for _, n := range g.engine.neighbours {
		_, member := g.members.Addresses[n.id]
		present := member && !n.Silent() && !g.rest.absent.Has(n.id)
		if present && !g.members.Voteless[n.id] {
			g.heard.set(n.id, g.engine.now)
		}
	}
	g.rest.absent = nil
}

// wakes reports whether a frame shows that its group has something to do.
func wakes(f *wire.Frame) bool {
	switch {
	case f.Kind == wire.FrameRest:
		return false
	case f.Kind != wire.FrameMessage:
		return true
	case f.Message.Type == raftpb.MsgApp:
		return len(f.Message.Entries) > 0 // an empty MsgApp only repeats the commit index, and may arrive after the rest has begun
	default: // the answer to the last heartbeat may arrive when the leader already rests
		return f.Message.Type != raftpb.MsgHeartbeatResp
	}
}
