package engine

import (
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/comparison"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A removal must leave a member with an intact state. The majority does not show that: if members 2 and 3 each cannot
// read one block, they commit and serve, but only member 1 can repair them.
//
// Usually the member that judges the removal stays, and knows that its own state is intact. Otherwise it asks the others
// for their status. That no report of a fault has arrived proves nothing: either side may have just restarted.

// copyKind says what a member's copy of the state is good for.
type copyKind uint8

const (
	copyUnknown copyKind = iota // the member has not responded
	copyIntact
	copyNew     // the member is still being added
	copyLacking // it has diverged, needs a snapshot, or reports an unknown cause. It may be the best copy all the same
	copyCorrupt
)

// copiesVerdict says what a change leaves of the state.
type copiesVerdict uint8

const (
	copyRemains copiesVerdict = iota
	copiesAsked
	copiesUnknown // no remaining member has responded
	lastCopyLeaves
)

func (v copiesVerdict) refusal() refusal {
	switch v {
	case copyRemains:
		return accepted
	case lastCopyLeaves:
		return refusedLastCopy
	}
	return tryAgain
}

// census collects the responses for one verdict.
type census struct {
	id               uint64
	beganAt, askedAt uint64
	answers          map[uint64]Status
}

// censusTicks is how long a census waits for a member whose host is up. It expires after twice that time.
const censusTicks = ElectionTicks

// told takes the content of a FrameStatus. c may be nil.
func (c *census) told(a statusAnswer) {
	if c != nil && c.id == a.Survey {
		c.answers[a.Status.ID] = a.Status
	}
}

// judgeCopies decides whether a change may remove the last intact state. After copiesAsked, call it again.
func (g *Group) judgeCopies(change *raftpb.ConfChangeV2, details *membership.ChangeDetails) copiesVerdict {
	var leaving, completed belonging.IDs
	for _, c := range change.GetChanges() {
		switch {
		case c.Type == raftpb.ConfChangeAddNode:
			completed.Add(c.NodeId)
		case c.Type == raftpb.ConfChangeRemoveNode && !g.members.Adding(c.NodeId):
			leaving.Add(c.NodeId)
		}
	}
	completed.Add(details.CaughtUp)
	if len(leaving) == 0 {
		return copyRemains
	}
	if g.census != nil && g.engine.now >= g.census.beganAt+2*censusTicks {
		g.census = nil
	}
	verdict := g.countCopies(leaving, completed)
	if verdict != copyRemains && g.askForCopies() {
		return copiesAsked
	}
	g.census = nil
	return verdict
}

// countCopies decides from the responses so far. The change ends the addition of the completed members.
func (g *Group) countCopies(leaving, completed belonging.IDs) copiesVerdict {
	v := g.facts()
	verdict, mayBeIntact := copiesUnknown, false
	for i := range v.Members {
		m := &v.Members[i]
		m.Joining = m.Joining && !completed.Has(m.ID)
		switch kind := g.copyOf(v, m); {
		case leaving.Has(m.ID):
			mayBeIntact = mayBeIntact || kind != copyCorrupt
		case kind == copyIntact:
			return copyRemains
		case kind == copyLacking, kind == copyCorrupt:
			verdict = lastCopyLeaves
		}
	}
	if !mayBeIntact {
		return copyRemains
	}
	return verdict
}

func (g *Group) copyOf(v *health.View, m *health.Member) copyKind {
	var said Status
	if g.census != nil {
		said = g.census.answers[m.ID]
	}
	if m.Answer = said.Answer; m.ID == v.Self {
		said.Flawed = g.repairing.flaw != nil
	}
	diverged := g.verifying.finding(m.ID).Mark == comparison.Diverged ||
		slices.ContainsFunc(said.Members, func(s MemberStatus) bool { return s.ID == m.ID && (s.Diverged || s.Disputed) })
	switch signs := g.health.Signs(v, m); {
	case m.Joining:
		return copyNew
	case said.Flawed || signs.Has(health.Damaged):
		return copyCorrupt
	case diverged, base.UnknownCause(said.WarningCauses...) != "", base.UnknownCause(said.UnreadyCause) != "":
		return copyLacking
	case m.ID != v.Self && m.Answer == nil:
		return copyUnknown
	case signs.Has(health.NoState|health.Fetching) || m.NeedsSnapshot:
		return copyLacking
	}
	return copyIntact
}

// askForCopies asks the members that have not responded, at most once a tick. It reports whether to wait for them.
func (g *Group) askForCopies() (waits bool) {
	e := g.engine
	if g.census == nil {
		g.census = &census{id: g.calls.next() + e.now, beganAt: e.now, answers: map[uint64]Status{}} // see calls.next for restarts
	}
	c := g.census
	awaited := slices.DeleteFunc(g.others(), func(id uint64) bool { return c.answers[id].Answer != nil || !e.isUp(id) })
	if len(awaited) == 0 || e.now >= c.beganAt+censusTicks {
		return false
	}
	if c.askedAt != e.now {
		c.askedAt = e.now
		for _, id := range awaited {
			g.sendNumbers(id, wire.FrameAskStatus, wire.Numbers{c.id})
		}
	}
	return true
}
