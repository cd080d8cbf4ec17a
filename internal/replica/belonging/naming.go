package belonging

import (
	"log/slog"
	"maps"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/raftpb"
)

// A cluster that was founded before clusters had ids gets one through its log, when all its members run.

// needsID reports whether this member leads a cluster without an id, and has had a connection with all members.
func (s *State) needsID() bool {
	if s.cluster != 0 || !s.world.Leader().IsSelf {
		return false
	}
	for id := range s.world.Members().Addresses {
		if !s.world.HasConnected(id) {
			return false
		}
	}
	return true
}

// askForID asks all members whether the cluster has an id. This leader may have missed the entry
// with the id, if it has received a snapshot in its place.
func (s *State) askForID() {
	if !s.needsID() {
		return
	}
	s.doubts().withoutID = nil
	for _, id := range ids(s.world.Members().Addresses) {
		if id != s.self() {
			s.introduceTo(id)
		}
	}
	s.lacksID(s.self(), s.world.Progress().AppliedTerm)
}

// lacksID notes that a member knows no id, although it has applied an entry of the given term. If
// that is so for all members and this leader's term, no earlier leader has given an id, and this one
// proposes it. The entry is a change that changes no member.
func (s *State) lacksID(member, appliedTerm uint64) {
	term := s.world.Progress().Term
	if !s.needsID() || appliedTerm != term {
		return
	}
	d, r := s.doubts(), s.world.Record()
	d.withoutID.Add(member)
	for id := range s.world.Members().Addresses {
		if !d.withoutID.Has(id) || r == nil {
			return
		}
	}
	named := &membership.Lineage{Founders: r.Founders, Cluster: newClusterID("named", s.world.Group(), s.world.Self().DirID, term), Key: s.key}
	s.do(Propose{
		Change: membership.Change(raftpb.ConfChangeUpdateNode, s.self(), membership.ChangeDetails{Named: named}),
		Line:   Log{Level: slog.LevelDebug, Text: "assigning an id to the cluster"},
	})
}

// adopt stores the id that this member's cluster has got after its bootstrap.
func (s *State) adopt(l membership.Lineage) {
	if s.cluster != 0 || l.Cluster == 0 || l.Key == 0 {
		return
	}
	r := s.world.Record()
	if r == nil || !r.Same(l) {
		return // the log may also hold the id from before a recovery
	}
	s.cluster = l.Cluster
	s.key = l.Key
	r.Lineage = l
	r.SplitBy = maps.Clone(s.splitBy()) // the durable record may lack the latest mark
	s.do(Store{Record: r})
	s.log(slog.LevelInfo, "the cluster was assigned an id", "cluster", s.cluster.String())
}
