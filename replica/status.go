package replica

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raft/raft"
)

// Status describes a member, and what it knows of the others.
type Status struct {
	// ID is this member. Leader is the current leader, as far as this member knows, or 0. Term
	// is the current term: each election has a higher one.
	ID, Leader, Term uint64
	// Cluster is the id of the cluster, or of the group on a Host. No other has the same id. It is
	// empty until this member takes part, and in a cluster that has members of earlier versions.
	Cluster string
	// Members are all members by ascending id, or none before this member has heard of a cluster.
	Members []MemberStatus
	// The following fields are log indexes. 0 means none.
	Committed             uint64 // the last command that this member knows to be committed
	Applied               uint64 // the last command that its state machine has applied
	Snapshot              uint64 // the last command in its newest snapshot
	FirstIndex, LastIndex uint64 // the ends of the stored log
	// LastTerm is the term of the entry at LastIndex.
	LastTerm uint64
}

// CompareLog returns a positive number if this member has a newer log than the other one, a negative
// number if it has an older one, and 0 if both are equal. LastIndex alone does not tell: a deposed
// leader may have many commands that were never answered. Use it to choose the member for Recover.
func (s Status) CompareLog(other Status) int {
	return cmp.Or(cmp.Compare(s.LastTerm, other.LastTerm), cmp.Compare(s.LastIndex, other.LastIndex))
}

// MemberStatus describes one member.
type MemberStatus struct {
	ID      uint64
	Address string
	// Voter: the member counts for majorities. Members that are not voters only receive the log.
	Voter bool
	// Active: the member on which Status was called has heard from the member described here within
	// the last election timeout, and has not learned that it ended. Only the leader hears from all
	// members. In a group that rests, Active says that the member's host is not silent.
	Active bool
	// Match is the last index that this member has stored, as far as the leader knows. It is 0
	// unless the leader returned this Status.
	Match uint64
}

// Status returns the current status. After this member has ended, only ID is set.
func (m *Member[M, C, R]) Status() Status {
	s, _ := m.status()
	return s
}

func (m *Member[M, C, R]) status() (Status, groupCounts) {
	var status Status
	var counts groupCounts
	answered, g := make(chan struct{}), m.member.group
	if m.member.worker.event(func(e *engine) { status, counts = e.status(g), g.counts; close(answered) }) {
		select {
		case <-answered:
			return status, counts
		case <-m.done:
		}
	}
	return Status{ID: m.host.cfg.ID}, groupCounts{}
}

func (e *engine) status(g *group) Status {
	if g.err != nil {
		return Status{ID: e.self}
	}
	core := g.rn.BasicStatus()
	s := Status{
		ID: e.self, Leader: core.Lead, Term: core.Term, Committed: core.Commit, Applied: max(core.Applied, g.applied),
		FirstIndex: core.FirstIndex, LastIndex: core.LastIndex, Cluster: g.cluster.String(),
	}
	s.LastTerm, _ = g.rn.Term(core.LastIndex)         // 0 if the log has failed, which ends the member
	if first, err := g.log.FirstIndex(); err == nil { // package raft may not know of the latest compaction yet
		s.FirstIndex = first
	}
	if newest := g.snapshots.newest(); newest != nil {
		s.Snapshot = newest.Index
	}
	progress := map[uint64]raft.PeerStatus{}
	g.rn.WithProgress(func(p raft.PeerStatus) { progress[p.ID] = p })
	s.Members = g.members.status()
	for i := range s.Members {
		m := &s.Members[i]
		m.Match, m.Active = progress[m.ID].Match, m.ID == e.self || g.hears(m.ID)
	}
	return s
}

// status describes the members, by ascending id.
func (m *membership) status() (all []MemberStatus) {
	for _, id := range slices.Sorted(maps.Keys(m.addresses)) {
		all = append(all, MemberStatus{ID: id, Address: m.addresses[id], Voter: slices.Contains(m.conf.GetVoters(), id)})
	}
	return all
}
