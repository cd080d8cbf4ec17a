package engine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// This file compares the members in a Config with those in the log.

// followAddress runs once, when this member first leads and knows all members. New members get its
// address from the log. If it is the only voter, and that address is from before a recovery or has no
// port, followAddress proposes the configured one. It only logs other differences, because an address
// can be written in several ways.
func (g *Group) followAddress() {
	if g.belonging.addressCompared || !g.leader.isSelf || g.applying.term < g.rn.BasicStatus().Term {
		return
	}
	g.belonging.addressCompared = true
	self := g.engine.self
	address, logged := g.belonging.configured[self], g.members.Addresses[self]
	switch {
	case address == logged || !g.engine.dialable(address) || g.belonging.peers != nil && len(g.members.Conf.GetVoters()) > 1 && slices.Contains(g.belonging.peers.list, address):
		return
	case len(g.members.Conf.GetVoters()) > 1 || g.engine.dialable(logged) && !g.record().recoveredAt(self, logged):
		g.logger.Warn("new members may not reach this one", "why", MovedAdvice(logged, address))
		return
	}
	g.proposeAddress(address)
}

// proposeAddress puts a new address of this member into the log.
func (g *Group) proposeAddress(address string) {
	self := g.engine.self
	c, err := NewChange(raftpb.ConfChangeUpdateNode, self, ChangeDetails{Addresses: map[uint64]string{self: address}})
	if err != nil {
		g.engine.Remove(g, err)
		return
	}
	g.calls.addFirst(c)
	g.logger.Info("this member has a new address", "address", address)
}

// recoveredAt reports whether Recover has made the cluster from this member, when it had this address.
func (r *groupRecord) recoveredAt(member uint64, address string) bool {
	return r != nil && r.Recovered && r.Founders[member] == address
}

// MovedAdvice says what to do if the log and the Config name different addresses for this member.
func MovedAdvice(logged, configured string) string {
	return fmt.Sprintf("the cluster knows this member at %s, and its Members name %s: if it has moved, call Move", logged, configured)
}

// moved returns advice if the cluster knows this member by another address than the one in its
// Config, and otherwise "". The advice may be wrong, because one address can be written in several
// ways.
func (g *Group) moved() string {
	here, known := g.belonging.configured[g.engine.self], g.members.Addresses[g.engine.self]
	if g.leader.id != raft.None || known == "" || here == known {
		return ""
	}
	// A new address explains only the silence of members that accept the connections of this one.
	if !slices.ContainsFunc(g.silent(), func(id uint64) bool { return g.engine.remotes.contacts.of(id).Trouble == "" }) {
		return ""
	}
	return fmt.Sprintf("the others know this member at %s, and its Members name %s: if it has moved, call Move on another member", known, here)
}

// reportMoved logs now and then that this member cannot take part, because its address has changed.
func (g *Group) reportMoved() {
	e := g.engine
	if e.now < max(e.nextLogAt, g.leader.since+logPauseTicks) {
		return
	}
	if why := g.moved(); why != "" {
		e.nextLogAt = e.now + logPauseTicks
		g.logger.Warn("this member cannot take part yet", "why", why)
	}
}

// compareMembers logs once if the Config of this leader names members that the cluster never had.
// It does nothing until this leader has applied an entry of its own term: only then does the leader
// know all members.
func (g *Group) compareMembers() {
	if g.belonging.membersCompared || !g.leader.isSelf || g.applying.term < g.rn.BasicStatus().Term {
		return
	}
	g.belonging.membersCompared = true
	strangers := maps.Clone(g.belonging.configured)
	for _, known := range []map[uint64]string{g.members.Addresses, g.members.Removed} {
		maps.DeleteFunc(strangers, func(id uint64, _ string) bool { return known[id] != "" })
	}
	if len(strangers) > 0 {
		g.logger.Warn("Members in the Config names members that the cluster does not have. This has no effect, because the log counts: "+
			"add them with Add, or move the directories of all members aside to begin a new cluster",
			"unknown", slices.Sorted(maps.Keys(strangers)), "members", slices.Sorted(maps.Keys(g.members.Addresses)))
	}
}
