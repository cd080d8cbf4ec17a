package machine

import (
	"bytes"
	"errors"
	"slices"

	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/replica"
)

// This file has the rules for Seen, ReadAfter and Commands. These only watch, so they need no events.

// consumer follows the commands of a group, on one member after the other.
type consumer struct {
	token simhost.Token
	on    *simhost.Member
	feed  *simhost.Feed
}

// checkToken is called when a member has answered a call about the entry at an index. No member may serve that
// client's token from an older state, or serve it in another group.
func (t *machineTruth) checkToken(m *machineMember, index uint64) {
	if m.sim.Damaged() { // it has answered a change of the members
		return
	}
	token := m.sim.Seen()
	for _, g := range t.r.groups {
		for _, other := range g.members {
			serves := other.sim != nil && other.sim.Seen().Covers(token)
			if !serves {
				continue
			}
			lacksEntry := g != t.group || other.sim.Seen().Index < index || other.alone()
			if lacksEntry {
				t.r.fail(simrule.Linearizability, "%v accepts the read token that %v issued for index %d, "+
					"although it lacks that entry and could serve a stale read", other, m, index)
			}
		}
	}
	if token.Index != m.sim.Applied() && !m.sim.View().Ended {
		t.r.fail(simrule.Linearizability, "%v has applied the log up to index %d, but issues a read token for index %d",
			m, m.sim.Applied(), token.Index)
	}
}

// checkReplay checks that a member serves no token before it has replayed the committed part of its log.
func (t *machineTruth) checkReplay(m *machineMember) {
	if seen, stored := m.sim.Seen().Index, m.sim.CommitAtStart(); seen < stored && m.sim.Replayed() {
		t.r.fail(simrule.Linearizability, "%v accepts read tokens at index %d, before it has replayed its log up to the stored commit index %d",
			m, seen, stored)
	}
}

// consume lets the consumer read, if it is the turn of this member.
func (t *machineTruth) consume(m *machineMember) {
	c, members := &t.consumer, t.group.members
	if len(members) == 0 { // as in a run with Peers
		return
	}
	const stepsPerTurn, turnSalt = 40, 500
	turn := uint64(t.r.now / stepsPerTurn)
	chosen := members[t.r.plan.noise(turn, turnSalt)%uint64(len(members))]
	if chosen != m || m.alone() || m.sim.View().Ended || t.r.failure != nil {
		return
	}
	if c.on != m.sim {
		c.on = m.sim
		c.feed = m.sim.Feed(c.token)
	}
	seen := m.sim.Seen()
	if !c.feed.Ready() {
		t.checkSkipped(m, seen.Index)
		return
	}
	commands, err := c.feed.Next()
	for _, e := range commands {
		inRange := c.token.Index < e.Index && e.Index <= min(seen.Index, t.last())
		isLogged := inRange && t.entries[e.Index-1].IsCommand && bytes.Equal(wire.CommandIn(e), t.entries[e.Index-1].Command)
		if !isLogged {
			t.r.fail(AppliedOnce, "after index %d, the command feed of %v yields %s at index %d, "+
				"which is not a later command that this member has applied", c.token.Index, m, show(e.Data), e.Index)
			return
		}
		t.checkSkipped(m, e.Index-1)
		c.token = simhost.Token{Cluster: seen.Cluster, Index: e.Index}
	}
	if err == nil {
		return
	}
	if !errors.Is(err, replica.ErrGap) || !t.hasGap(m) {
		t.r.fail(AppliedOnce, "after index %d, the command feed of %v fails, although no entry is missing: %v", c.token.Index, m, err)
	}
	*c = consumer{token: seen}
}

// checkSkipped checks that the consumer misses nothing if it goes on after an index.
func (t *machineTruth) checkSkipped(m *machineMember, upTo uint64) {
	for i := t.consumer.token.Index; i < min(upTo, t.last()); i++ {
		if e := &t.entries[i]; e.IsCommand || e.restore != nil {
			t.r.fail(AppliedOnce, "the command feed of %v has skipped the command or restore at index %d", m, e.Index)
		}
	}
}

// hasGap reports whether the consumer may get ErrGap from a member.
func (t *machineTruth) hasGap(m *machineMember) bool {
	token := t.consumer.token
	rest := t.entries[min(token.Index, t.last()):]
	needed := token.Index + 1
	if len(rest) > 0 && rest[0].Piece != nil {
		needed -= min(needed, rest[0].Piece.Number)
	}
	return token.Cluster != m.sim.Seen().Cluster && t.r.plan.unnamed || // the token may be from before the group had an id
		m.sim.FirstIndex() > needed ||
		slices.ContainsFunc(rest, func(e trueEntry) bool { return e.restore != nil })
}
