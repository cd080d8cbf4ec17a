package engine

import (
	"fmt"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// Hosts tell each other how far their synced data reach, and compare that when they connect (extent.go in package
// wire). This file does the telling, and keeps a restarted member out of elections until it has been compared.

// extents is what an engine has told and heard.
type extents struct {
	synced func() uint64 // Config.Synced, or nil
	// told is the last extent that was sent. The next one may follow at the tick dueAt.
	told, dueAt uint64
	heard       map[uint64]uint64 // the most that each host has told
	// doubts holds the hosts in whose name a greeting has heard of more than this host has, with their addresses.
	doubts map[uint64]string
}

// due reports whether the neighbours should hear of new writes now. That happens at most once a tick.
func (x *extents) due(now uint64) bool {
	return now >= x.dueAt && x.synced != nil && x.synced() > x.told
}

// tellExtent sends the neighbours a FrameExtent.
func (e *Engine) tellExtent() {
	x := &e.extents
	if x.synced == nil || len(e.groups) == 0 || e.losses.host != nil {
		return
	}
	x.told = x.synced()
	x.dueAt = e.now + 1
	for _, n := range e.neighbours {
		if e.talksTo(n) {
			e.tellHost(n.id, wire.FrameExtent, wire.Numbers{x.told})
		}
	}
}

// toldExtent handles a FrameExtent. It believes the process that answers the connections of this host, at whatever
// address: that one gets the entries and the requests for votes, so its promises count. A copy that merely calls
// this host promises nothing, and must not make the real member look outdated.
func (e *Engine) toldExtent(f *wire.Frame) {
	extent := f.Numbers.One()
	run, dialed := e.remotes.answering[f.From]
	answers := f.Known && dialed && run == f.Remote.Run
	if e.extents.synced == nil || !answers || extent <= e.extents.heard[f.From] {
		return
	}
	e.extents.heard[f.From] = extent
	e.out.Effects = append(e.out.Effects, ExtentHeard{Host: f.From, Extent: f.Extent()})
}

// hasCompared reports whether this host has had a connection with a member since its start, and believes what that
// has heard. It does so only once the directory id is stored.
func (e *Engine) hasCompared(id uint64) bool {
	if e.hasGreeted(id) {
		return true
	}
	there := e.remotes.dialed[id]
	foundAtAddress := there != nil && there.DirID == e.dirOf(id)
	return foundAtAddress && !e.remotes.storing.Has(id)
}

// awaitsAuditors reports whether this member must neither vote nor campaign yet, because it may run on an older copy
// of its directory. That lasts until it has heard all members in its log, but at most an election timeout, unless one doubts it.
func (g *Group) awaitsAuditors() bool {
	if g.doubter() != 0 {
		return true
	}
	e, stored := g.engine, g.applying.replayed.last
	if e.now >= g.belonging.BeganAt()+ElectionTicks || stored == 0 || e.extents.synced == nil {
		return false
	}
	if len(g.members.Addresses) == 0 || g.applying.index < min(stored, g.rn.BasicStatus().Commit) {
		return true // it does not know all members yet
	}
	for id := range g.members.Addresses {
		if !e.hasCompared(id) {
			return true
		}
	}
	return false
}

// Doubted is called when a greeting in the name of a host has heard of writes that this host lacks.
func (e *Engine) Doubted(host uint64, address string) {
	if e.extents.doubts == nil {
		e.extents.doubts = map[uint64]string{}
	}
	e.extents.doubts[host] = address
	for _, g := range e.order {
		if g.leader.isSelf && g.doubter() != 0 {
			g.wakeAll()
			e.touch(g)
		}
	}
}

// doubter returns a member that says that this one runs on an older copy, or 0. Only that member's answer at a listed
// address tells a member that has moved from a copy of the cluster. Until then, this member takes no message of Raft,
// so no majority counts on it.
func (g *Group) doubter() (lowest uint64) {
	e := g.engine
	if len(e.extents.doubts) == 0 {
		return 0
	}
	for id := range e.extents.doubts {
		if g.members.Addresses[id] != "" && !e.hasCompared(id) && (lowest == 0 || id < lowest) {
			lowest = id
		}
	}
	return lowest
}

// tickRaft ticks package raft, unless the only voter is doubted: it would lead without any message.
func (g *Group) tickRaft() {
	switch {
	case g.doubter() == 0 || !g.hasOneVoter():
		g.rn.Tick()
	case g.leader.isSelf:
		hooks.Of(g.rn).StepDown()
	}
}

// explainDoubt returns the reason for which doubter holds this member back.
func (g *Group) explainDoubt() base.Reason {
	id := g.doubter()
	return base.Because(base.CauseOlderCopy, fmt.Sprintf("this member may run on an older copy of its directory, so it neither votes nor "+
		"stores entries: member %d does not answer at %s, and a process with its data at %q has heard of later writes. "+
		"If member %[1]d has moved there, put the newer directory back, or replace this member. "+
		"If that process is a copy, stop it, and restart this member", id, g.members.Addresses[id], g.engine.extents.doubts[id]))
}

// isOfElection reports whether a message can make its receiver vote or lead.
func isOfElection(m *raftpb.Message) bool {
	return m.Type == raftpb.MsgPreVote ||
		m.Type == raftpb.MsgVote ||
		m.Type == raftpb.MsgPreVoteResp ||
		m.Type == raftpb.MsgTimeoutNow
}
