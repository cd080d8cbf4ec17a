package engine

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/comparison"
	"github.com/raft/raft/internal/replica/wire"
)

// Status has the fields of replica.Status, which describes them.
type Status struct {
	ID, Leader, Term                uint64
	Cluster, Waiting, Split         string
	Members                         []MemberStatus
	Committed, Applied, Snapshot    uint64
	FirstIndex, LastIndex, LastTerm uint64
	Restoring                       int64
	Warnings                        []string
	Removed                         bool
	HasPeers                        bool
	SnapshotSize                    int64 `json:"-"` // for replica.Metrics
}

// MemberStatus has the fields of replica.MemberStatus.
type MemberStatus struct {
	ID        uint64
	Address   string
	Voter     bool
	NonVoter  bool
	Active    bool
	Match     uint64
	LastError string
	Diverged  bool
	Silent    time.Duration
	Full      bool
	Outdated  bool
	Differs   bool
}

// Status describes a member. If it has ended, only the ID is set.
func (e *Engine) Status(g *Group) Status {
	if g.err != nil {
		return Status{ID: e.self}
	}
	core := g.rn.BasicStatus()
	s := Status{
		ID: e.self, Leader: core.Lead, Term: core.Term, Committed: core.Commit, Applied: max(core.Applied, g.applying.applied),
		FirstIndex: core.FirstIndex, LastIndex: core.LastIndex, Cluster: g.belonging.Cluster().String(), HasPeers: g.belonging.HasPeers(),
	}
	s.LastTerm, _ = g.rn.Term(core.LastIndex)         // 0 if the log has failed, which ends the member
	if first, err := g.log.FirstIndex(); err == nil { // package raft may not know of the latest compaction yet
		s.FirstIndex = first
	}
	if newest := g.snapshots.newest(); newest != nil {
		s.Snapshot, s.SnapshotSize = newest.Index, newest.Size
	}
	progress := map[uint64]raft.PeerStatus{}
	g.rn.WithProgress(func(p raft.PeerStatus) { progress[p.ID] = p })
	s.Members = StatusOf(g.members)
	for i := range s.Members {
		m := &s.Members[i]
		m.Match, m.Active = progress[m.ID].Match, m.ID == e.self || g.hears(m.ID)
		mark := g.verifying.finding(m.ID).Mark
		m.Diverged, m.Differs, m.Full = mark == comparison.Diverged, mark == comparison.Differs, g.isFull(m.ID)
		if m.ID != e.self {
			contact := e.remotes.contacts(m.ID)
			m.LastError, m.Outdated, m.Silent = contact.Trouble, contact.TooOld, e.silence(m.ID)
		}
	}
	s.Waiting, s.Split, s.Warnings, s.Removed = g.belonging.WaitsFor(), g.belonging.Split(), g.warnings(), g.isRemoved()
	if g.restores.running() {
		s.Restoring = g.restores.work.assembler.Bytes()
	}
	return s
}

// warnings returns what is wrong with this member itself.
func (g *Group) warnings() (all []string) {
	e := g.engine
	if e.full != nil {
		all = append(all, fmt.Sprintf("%v: make room, because this member refuses commands", e.full))
	} else if waited := e.now - g.writes.writingAt; g.writes.writingMark != 0 && waited >= silentAfter {
		all = append(all, fmt.Sprintf("its disk has been busy with a write for %v: check that disk", time.Duration(waited)*e.tickLength))
	}
	if g.isStalled(e.self) {
		all = append(all, g.explainStall(e.tickLength, "")+": if that lasts, restart or replace this member")
	}
	if g.snapshots.failures > 0 {
		all = append(all, "it has failed to store a snapshot: its log names the cause")
	}
	if w := g.verifying.work; w != nil && w.Failure() != "" {
		all = append(all, "it could not read its state for the last comparison: "+w.Failure())
	}
	if e.warnings != nil {
		all = append(all, e.warnings()...)
	}
	return all
}

// Backlog describes the work that a group has left.
type Backlog struct {
	Unapplied    uint64 // the committed entries that the machine has not applied
	SnapshotSize int64
	// Lag holds, on a leader, how many committed entries each member lacks, unless that is 0.
	Lag map[uint64]uint64
}

// Backlog describes a running group.
func (g *Group) Backlog() (b Backlog) {
	s := g.rn.BasicStatus()
	b.Unapplied = s.Commit - min(s.Commit, max(s.Applied, g.applying.applied))
	if newest := g.snapshots.newest(); newest != nil {
		b.SnapshotSize = newest.Size
	}
	g.rn.WithProgress(func(p raft.PeerStatus) {
		if p.Match < s.Commit {
			if b.Lag == nil {
				b.Lag = map[uint64]uint64{}
			}
			b.Lag[p.ID] = s.Commit - p.Match
		}
	})
	return b
}

// StatusOf describes the members, by ascending id.
func StatusOf(m *belonging.Membership) (all []MemberStatus) {
	for _, id := range slices.Sorted(maps.Keys(m.Addresses)) {
		all = append(all, MemberStatus{ID: id, Address: m.Addresses[id], Voter: slices.Contains(m.Conf.GetVoters(), id), NonVoter: m.NonVoter(id)})
	}
	return all
}

// Summary is what a host needs to know of each of its groups. It is cheaper than a Status.
type Summary struct {
	Err               error // why the group has ended, or nil
	Lead              uint64
	Cluster           wire.ClusterID
	Leads             bool
	Resting, Degraded bool
	Diverged, Differs bool // these fields of a MemberStatus are set
	Split             bool // see belonging.State.Split
	Counts            Counts
}

// Summary describes the group.
func (g *Group) Summary() Summary {
	return Summary{
		Err: g.err, Lead: g.leader.id, Cluster: g.belonging.Cluster(), Leads: g.leader.isSelf,
		Resting: g.rest.resting, Degraded: g.degraded(), Split: g.belonging.Split() != "", Counts: g.counts,
		Diverged: g.hasMark(comparison.Diverged), Differs: g.hasMark(comparison.Differs),
	}
}

// degraded reports whether a member of the group is on a silent host.
func (g *Group) degraded() bool {
	if g.engine == nil {
		return false // Engine.Admit was not called yet
	}
	for id := range g.members.Addresses {
		if n := g.engine.neighbour[id]; n != nil && n.silent {
			return true
		}
	}
	return false
}

// Counts counts won elections, and snapshots that were saved, sent and received.
type Counts struct{ Elections, Saved, Sent, Received uint64 }

// Add adds the counts of another group.
func (c *Counts) Add(other Counts) {
	c.Elections += other.Elections
	c.Saved += other.Saved
	c.Sent += other.Sent
	c.Received += other.Received
}

// Explain returns what prevents this member from answering a call of this kind, or "" if it knows of nothing.
// activity says what its state machine is doing, or is empty.
func (g *Group) Explain(kind CallKind, tick time.Duration, activity string) string {
	if g.err != nil {
		return "this member has ended"
	}
	if !g.belonging.TakesPart() {
		why := "this new member waits for the others"
		if cause := g.belonging.WaitsFor(); cause != "" {
			why += ": " + cause
		}
		return why
	}
	if why := g.belonging.Split(); why != "" && g.leader.id == raft.None {
		return why
	}
	if kind == CallSnapshot { // it needs no other member
		return g.explainSnapshot(tick, activity)
	}
	var reasons []string
	if w := g.verifying.work; kind == CallVerify && w != nil && w.Busy() {
		reasons = append(reasons, w.Explain(g.comparisonView()))
	}
	since := func(at uint64) time.Duration { return time.Duration(g.engine.now-at) * tick }
	if g.leader.id == raft.None {
		reasons = append(reasons, fmt.Sprintf("no leader for %v", since(g.leader.since)))
	}
	// A follower hears only from the leader. So it cannot know whether the other followers are
	// running.
	if silent := g.belonging.Silent(); len(silent) > 0 && (g.leader.isSelf || g.leader.id == raft.None) {
		reasons = append(reasons, fmt.Sprintf("members %v are not heard", silent))
	}
	if why := g.belonging.Moved(); why != "" {
		reasons = append(reasons, why)
	}
	if g.engine.full != nil {
		reasons = append(reasons, g.engine.full.Error())
	} else if g.majorityFull() {
		reasons = append(reasons, g.fullDisks().Error())
	}
	if g.writes.writingMark != 0 && g.engine.now >= g.writes.writingAt+ElectionTicks/2 {
		reasons = append(reasons, fmt.Sprintf("the disk of this member has been busy with a write for %v", since(g.writes.writingAt)))
	}
	if g.belonging.IsHealing() {
		reasons = append(reasons, "this new member answers when it has caught up and has its place")
	}
	if why := g.explainRestore(); why != "" {
		reasons = append(reasons, why)
	}
	if why := g.explainStall(tick, activity); why != "" {
		reasons = append(reasons, why)
	} else if len(reasons) == 0 && activity != "" {
		reasons = append(reasons, "the state machine of this member "+activity)
	}
	if len(reasons) == 0 && !g.leader.isSelf {
		reasons = append(reasons, fmt.Sprintf("member %d leads and has not answered", g.leader.id))
	}
	if why := g.belonging.LostMajority(); why != "" {
		return strings.Join(append(reasons, why), ", ")
	}
	return strings.Join(append(reasons, g.belonging.Unreachable()...), ", ")
}
