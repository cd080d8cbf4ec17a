package engine

import (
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
// of its directory. That lasts until it has heard all members in its log, but at most an election timeout.
func (g *Group) awaitsAuditors() bool {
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

// isOfElection reports whether a message can make its receiver vote or lead.
func isOfElection(m *raftpb.Message) bool {
	return m.Type == raftpb.MsgPreVote ||
		m.Type == raftpb.MsgVote ||
		m.Type == raftpb.MsgPreVoteResp ||
		m.Type == raftpb.MsgTimeoutNow
}
