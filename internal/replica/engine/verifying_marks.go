package engine

import (
	"errors"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/comparison"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// This file stores the findings of comparisons, and keeps a marked state from spreading.

// StoreFindings is an effect: store GroupConfig.Findings. After a failure, call Engine.FindingsNotStored.
type StoreFindings struct {
	Group  *Group
	Memory comparison.Memory
}

func (StoreFindings) isEffect() {}

// A member whose process has died in a digest may have died of it. It serves or votes for deadlyDigestTicks before it
// asks for the next one.
const deadlyDigestTicks = 60 * ElectionTicks

func newVerifying(cfg *GroupConfig, last uint64) verifying {
	v := verifying{self: cfg.Self, digester: cfg.Digester, since: cfg.Compared, triedAt: cfg.Attempted}
	if cfg.Findings != nil {
		v.begin()
		v.work.Remember(*cfg.Findings, last)
	}
	return v
}

// startVerifying is called when the engine admits the group.
func (g *Group) startVerifying() {
	for _, host := range g.engine.olderHosts { // a host connects while its groups restore their snapshots
		g.noteOlder(host)
	}
	if v := &g.verifying; v.work != nil && v.triedAt != 0 {
		v.work.Postpone(g.engine.now + deadlyDigestTicks)
	}
}

func (v *verifying) own() comparison.Finding { return v.finding(v.self) }

func (v *verifying) wrongBefore() uint64 {
	if v.work == nil {
		return 0
	}
	return v.work.WrongBefore()
}

func (v *verifying) store(n *node) {
	v.work.storeFailed = false
	n.engine.out.Effects = append(n.engine.out.Effects, StoreFindings{Group: n.group, Memory: v.work.Memory()})
}

// FindingsNotStored is called if an effect StoreFindings has failed.
func (e *Engine) FindingsNotStored(g *Group, err error) {
	if g.in(modeEnded) {
		return
	}
	g.verifying.begin()
	w := g.verifying.work
	if !w.warned {
		g.logger.Error("failed to record the result of a comparison on disk; retrying (until that succeeds, "+
			"a restart of all members could lose track of a divergence)", "err", err)
	}
	w.storeFailed, w.warned = true, true
	g.wake()
}

// NoticedOlder is called when a host has shown an older copy of its directory.
func (e *Engine) NoticedOlder(host uint64) {
	e.olderHosts.Add(host)
	for _, g := range e.order {
		g.noteOlder(host)
	}
}

func (g *Group) noteOlder(host uint64) {
	if v := &g.verifying; v.digester && !v.view(&g.node).HasLeft(host) {
		v.begin()
		v.work.NoteOlder(v.view(&g.node), host)
		v.advance(&g.node, g.promote)
		g.wakeAll()
		g.engine.touch(g)
	}
}

// remind is called with each Raft message. A member that asks for an answer although it should refuse may have lost
// its mark in a crash. The reminder arrives before the answer.
func (g *Group) remind(m *raftpb.Message) {
	v := &g.verifying
	if v.work != nil && (m.Type == raftpb.MsgReadIndex || m.Type == raftpb.MsgProp) && v.finding(m.From).Refuses() {
		v.work.TellFindings(v.view(&g.node), g.engine.comparing(m.From))
		v.advance(&g.node, g.promote)
	}
}

// isMarked reports whether the state of a member may be wrong. Its snapshot must replace no other state: that may be the
// last good one, and the copy would then outvote the rest.
func (v *verifying) isMarked(id uint64) bool { return v.finding(id).Mark == comparison.Diverged }

// endDispute lets a marked leader end a dispute without the voters that need its snapshot. The wrong state would otherwise
// answer for ever.
func (g *Group) endDispute() {
	v := &g.verifying
	if !g.leader.isSelf || !v.isMarked(g.engine.self) {
		return
	}
	facts := g.facts()
	needsSnapshot := func(id uint64) bool {
		m := facts.Member(id)
		for successor, former := range g.members.Candidates {
			if former == id && m != nil && !m.Heard && g.isStranded(facts, successor) {
				return true // it has lost its disk, or the operator has given it up
			}
		}
		return g.isStranded(facts, id)
	}
	switch v.work.EndDispute(v.view(&g.node), needsSnapshot) {
	case comparison.Undecided:
		return
	case comparison.Overruled:
		g.logger.Error("members have diverged, and the voters that were missing need a snapshot, so the majority of the others " +
			"has decided: see raftctl status")
	case comparison.Tied:
		g.logger.Error("members have diverged, and the voters that could tell which state is right need a snapshot of one of them, " +
			"so all refuse calls: back up those that differ, and restore the correct backup")
	}
	v.advance(&g.node, g.promote)
}

// isStranded reports whether a running member has stayed behind for want of this leader's snapshot.
func (g *Group) isStranded(facts *health.View, id uint64) bool {
	m := facts.Member(id)
	return m != nil && m.Heard && m.NeedsSnapshot && g.health.Signs(facts, m).Has(health.Fetching)
}

// ErrNoDonor fails the call of an operator: see failStrandedCalls.
var ErrNoDonor = errors.New("this member needs a snapshot, and none is sent while the states of the others differ: use another member")

// failStrandedCalls ends the waits of operators on a member that cannot follow the log before they have repaired the
// others. An overruled leader is no such case: it hands over to a member that may send its state.
func (g *Group) failStrandedCalls() {
	if f := g.verifying.finding(g.leader.id); f.Mark != comparison.Diverged || f.Verdict == comparison.Overruled {
		return
	}
	facts := g.facts()
	if self := facts.Member(facts.Self); self == nil || !g.health.Signs(facts, self).Has(health.Fetching) {
		return
	}
	g.reads.remove(failing(ErrNoDonor, isOfOperator))
	if g.restores.busy() {
		for _, c := range g.restores.work.sender.Remove(func(_ *Call, p wire.Piece) bool { return !p.Last }) {
			c.Finish(base.NoEffect(ErrNoDonor))
		}
	}
}

var errMarkedSender = errors.New("replica: the sender of the snapshot may have diverged")

// hasDiverged reports whether a member is known to refuse answers.
func (g *Group) hasDiverged(id uint64) bool { return g.verifying.finding(id).Refuses() }

// BarredAt returns the index of the comparison that keeps a new member from being promoted, or 0.
func (g *Group) BarredAt(id uint64) uint64 {
	if !g.members.Adding(id) || !g.hasDiverged(id) {
		return 0
	}
	return g.verifying.finding(id).Index
}

// hasMark reports whether a present member has this mark.
func (v *verifying) hasMark(n *node, mark comparison.Mark) bool {
	if v.work == nil {
		return false
	}
	for id := range n.members.Addresses {
		if v.finding(id).Mark == mark {
			return true
		}
	}
	return false
}

// ShowFinding sets the fields that follow from a comparison.
func (m *MemberStatus) ShowFinding(f comparison.Finding) {
	m.Diverged = f.Refuses()
	m.Disputed = f.Disputed()
	m.Differs = f.Mark == comparison.Differs
}
