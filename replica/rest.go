package replica

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// A group that has nothing to do can rest: its members get no ticks and send no heartbeats, so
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
	// idle during the last tick. Heartbeats may pause during these ticks (awake.go). restAfter must
	// be less than electionTicks, or the followers would campaign during that pause.
	restAfter = 8
	// Spare memory is released every releaseTicks ticks.
	releaseTicks = 64
	// After a leader's host falls silent, the member that is to lead next waits successionTicks
	// before it campaigns. The other members refuse to vote until they notice the silence, too.
	successionTicks = 2
)

// silenced handles a host that has fallen silent. The groups that the silent host leads elect other
// leaders. If a resting leader on this host has lost its majority, it wakes, so that check-quorum
// makes it step down.
func (e *engine) silenced(host uint64) {
	for _, g := range e.order {
		if g.resting && g.leads && g.majoritySilent() {
			g.wake()
		}
		// Ask package raft: g.lead is out of date if this step brought a message from a new leader.
		if g.rn.BasicStatus().Lead != host {
			continue
		}
		g.wake()
		_ = g.rn.ForgetLeader() // ignore an error here: group.settle gets it, too, and ends the group
		e.touch(g)
		heirs := slices.DeleteFunc(slices.Clone(g.members.conf.GetVoters()), func(id uint64) bool { return id == host })
		g.campaignIfFirst(heirs)
	}
}

// majoritySilent reports whether so many voters are on silent hosts that the others are no quorum.
func (g *group) majoritySilent() bool {
	for _, voters := range [...][]uint64{g.members.conf.GetVoters(), g.members.conf.GetVotersOutgoing()} {
		silent := 0
		for _, id := range voters {
			if n := g.engine.neighbour[id]; n != nil && n.silent {
				silent++
			}
		}
		if silent > 0 && 2*silent >= len(voters) {
			return true
		}
	}
	return false
}

// campaignIfFirst makes this member campaign soon if it is the first choice among the voters. The
// group then need not wait for an election timeout. The choice depends on the group's number. So all
// members of a group choose the same voter, and the leaders of many groups spread over the hosts.
func (g *group) campaignIfFirst(voters []uint64) {
	if len(voters) > 0 && voters[g.id%uint64(len(voters))] == g.engine.self {
		g.campaignAt = g.engine.now + successionTicks
	}
}

// campaignIfAlone makes the only voter campaign without a timeout. It reports whether it has done so.
func (g *group) campaignIfAlone() bool {
	conf := g.members.conf
	if g.lead != raft.None || len(conf.GetVoters()) != 1 || len(conf.GetVotersOutgoing()) > 0 || !g.votes() {
		return false
	}
	return g.rn.BasicStatus().RaftState == raft.StateFollower && g.rn.Campaign() == nil // refused until all changes are applied
}

// restIfIdle lets the group rest if this member leads it and no member has anything to do.
func (g *group) restIfIdle() {
	e := g.engine
	if !e.rests || !g.leads || g.err != nil || e.now <= g.busyAt || e.now < g.wroteAt+restAfter || !g.idle() || g.needsID() {
		return
	}
	s := g.rn.BasicStatus()
	if s.RaftState != raft.StateLeader {
		return // this leader has stepped down during this step, and g.leads is not updated yet
	}
	complete, last := true, s.LastIndex
	g.rn.WithProgress(func(p raft.PeerStatus) {
		complete = complete && (p.ID == e.self || p.Match == last && g.seemsAlive(p, last) || e.watch(p.ID).silent)
	})
	if !complete || g.majoritySilent() || g.preferred(g.caughtUp()) != e.self {
		return
	}
	term, err := g.rn.Term(last)
	if err != nil {
		return // the next tick tries again
	}
	g.oldAcksUpTo = last
	g.rn.WithProgress(func(p raft.PeerStatus) {
		if p.ID != e.self {
			g.askToRest(p, term, last)
		}
	})
	g.rest()
}

// seemsAlive reports whether a member seems to run. A group must not rest if one of its members has
// stopped while that member's host still runs. A resting leader watches only hosts, so it would not
// notice that the member is gone.
func (g *group) seemsAlive(p raft.PeerStatus, last uint64) bool {
	at, ever := g.heard.get(p.ID)
	return ever && at > g.busyAt || p.RecentActive && last > g.oldAcksUpTo
}

// askToRest tells a follower that everything up to the last entry is committed, and asks it to rest.
func (g *group) askToRest(p raft.PeerStatus, lastTerm, last uint64) {
	err := g.sendCommitted(frameRest, p, lastTerm, last)
	if err == nil { // an error does no harm: the follower stays awake, campaigns, and so wakes this leader
		g.engine.watch(p.ID)
	}
}

// idle reports whether this member has nothing to do and nothing to wait for, except that its state
// machine may still apply commands.
func (g *group) idle() bool {
	s := g.rn.BasicStatus()
	return s.Commit == s.LastIndex && s.Durable == s.LastIndex && g.writingMark == 0 && g.waitsForNothing()
}

func (g *group) waitsForNothing() bool {
	return !g.waitsForDisk && g.removedAt == 0 && g.campaignAt == 0 &&
		len(g.calls.waiting)+len(g.calls.proposed)+len(g.reads.waiting)+len(g.reads.asked)+len(g.reads.due)+len(g.deferred) == 0 &&
		len(g.members.candidates) == 0 && g.snapshots.fetching == nil && len(g.snapshots.sending) == 0
}

// askedToRest handles a frameRest. This member rests if it has the same log as the leader.
// Otherwise it wakes the leader, to get the missing entries.
func (g *group) askedToRest(f *frame) {
	g.step(f)
	s, m := g.rn.BasicStatus(), f.message
	if g.engine.rests && s.Lead == f.from && s.Term == m.Term && s.LastIndex == m.Index && g.idle() {
		g.engine.watch(f.from)
		g.rest()
		return
	}
	g.sendNumbers(f.from, frameWake, numbers{})
}

// askedToWake handles a frameWake. The sender may have stopped, so its earlier acknowledgements do not
// prove that it is alive. If it says that it has ended, it no longer counts as heard.
func (g *group) askedToWake(f *frame) {
	g.oldAcksUpTo = g.rn.BasicStatus().LastIndex
	if f.numbers[0] != 0 {
		g.heard.forget(f.from)
	}
}

func (g *group) rest() {
	if !g.resting {
		g.resting = true
		g.engine.unschedule(g)
	}
}

// releaseMemory releases the spare memory of this engine and of its resting groups.
func (e *engine) releaseMemory() {
	e.used = slices.DeleteFunc(e.used, func(g *group) bool {
		if g.err != nil || !g.resting {
			return g.err != nil
		}
		g.used = false
		if err := g.acknowledge(); err != nil {
			e.remove(g, err)
			return true
		}
		g.rn.ReleaseMemory()
		g.log.ReleaseMemory()
		g.runner.releaseMemory()
		g.releaseMemory()
		g.hard = proto.CloneOf(g.hard) // the original is part of a larger allocation, which can now be freed
		return true
	})
	if len(e.used) == 0 {
		e.used = nil
	}
}

// announceEnd tells the other members that this member ends, so that they no longer count on it.
// Resting members would never notice the end: they watch only hosts, and this host goes on sending
// signs of life. If the whole host is closing, announceEnd does nothing: the other hosts will notice
// its silence.
func (g *group) announceEnd() {
	e := g.engine
	if !g.started || g.isRemoved() || e.load.closing.Load() {
		return
	}
	for id := range g.members.addresses {
		if id == e.self {
			continue
		}
		g.sendNumbers(id, frameWake, numbers{1})
		if g.writingMark != 0 {
			// Answers wait for that write, and will look like signs of life. Repeat the frame after them.
			buf := e.batch().answers.to(route{host: id})
			*buf = appendNumbers(*buf, g.target(), frameWake, numbers{1})
		}
	}
}

// wakeAll wakes this member and the leader, whose heartbeats then wake the other members.
func (g *group) wakeAll() {
	if g.resting && !g.leads && g.lead != raft.None {
		g.sendNumbers(g.lead, frameWake, numbers{})
	}
	g.wake()
}

// wake is called when this member has something to do. A resting member then gets ticks again.
func (g *group) wake() {
	g.busyAt = g.engine.now
	if !g.resting {
		return
	}
	g.resting, g.wokeAt = false, g.engine.now
	g.engine.schedule(g)
	for _, n := range g.engine.neighbours {
		if _, member := g.members.addresses[n.id]; member && !n.silent {
			g.heard.set(n.id, g.engine.now)
		}
	}
}

// wakes reports whether a frame shows that its group has something to do.
func (f *frame) wakes() bool {
	switch {
	case f.kind == frameRest:
		return false
	case f.kind != frameMessage:
		return true
	case f.message.Type == raftpb.MsgApp:
		return len(f.message.Entries) > 0 // an empty MsgApp only repeats the commit index, and may arrive after the rest has begun
	default: // the answer to the last heartbeat may arrive when the leader already rests
		return f.message.Type != raftpb.MsgHeartbeatResp
	}
}
