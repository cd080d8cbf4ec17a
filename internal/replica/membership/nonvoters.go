package membership

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raft/raft/raftpb"
)

// A non-voter is a learner that is no candidate. A new one is a candidate first, like any new member, so it
// passes the same checks. When it has caught up, the leader takes it out of the candidates.

// NonVoter reports whether a member has no vote and is not to get one. It may still be being added.
func (m *Membership) NonVoter(id uint64) bool {
	_, candidate := m.Candidates[id]
	return m.Voteless[id] || !candidate && slices.Contains(m.Conf.GetLearners(), id)
}

// AwaitsPromotion reports whether a candidate is to become a voter.
func (m *Membership) AwaitsPromotion() bool { return len(m.Candidates) > len(m.Voteless) }

// KeepsNonVoter reports whether member id stays without a vote if it replaces `former`: it takes the role
// of that member, but loses no vote that it has. Once `former` is gone, the role is decided.
func (m *Membership) KeepsNonVoter(id, former uint64) bool {
	_, present := m.Addresses[former]
	if _, known := m.Addresses[id]; known {
		return former != 0 && m.NonVoter(id) && (!present || m.NonVoter(former))
	}
	return m.NonVoter(former)
}

// Addition returns the change that adds a member in place of `former`, which may be 0. If there is a member
// with this id and address, the change gives it the role.
func (m *Membership) Addition(id uint64, address string, former uint64, nonVoter bool) (raftpb.ConfChangeType, ChangeDetails) {
	kind := raftpb.ConfChangeAddLearnerNode
	details := Candidate(id, address, former)
	if m.Addresses[id] == address {
		details.Addresses = nil
		details.Candidates[id] = cmp.Or(former, m.Candidates[id])
		if !nonVoter {
			kind = raftpb.ConfChangeUpdateNode // it may be a voter by now, and must stay one
		}
	}
	if nonVoter {
		details.Candidates, details.NonVoters = nil, details.Candidates
	}
	return kind, details
}

// candidatesAfter returns Candidates and Voteless after a change with these details.
func (m *Membership) candidatesAfter(details *ChangeDetails, learners []uint64) (candidates map[uint64]uint64, voteless map[uint64]bool) {
	candidates = Merged(m.Candidates, details.Candidates)
	voteless = maps.Clone(m.Voteless)
	for id := range details.Candidates {
		delete(voteless, id)
	}
	for id, former := range details.NonVoters {
		_, known := m.Addresses[id]
		if _, candidate := m.Candidates[id]; candidate || !known { // any other member has the state
			candidates = Merged(candidates, map[uint64]uint64{id: former})
			voteless = Merged(voteless, map[uint64]bool{id: true})
		}
	}
	over := func(id uint64) bool { return id == details.CaughtUp || !slices.Contains(learners, id) }
	maps.DeleteFunc(candidates, func(id, _ uint64) bool { return over(id) })
	maps.DeleteFunc(voteless, func(id uint64, _ bool) bool { return over(id) })
	return candidates, voteless
}

// Completion returns the change that ends the addition of a candidate, and removes the member that it replaces.
func (m *Membership) Completion(id uint64) *raftpb.ConfChangeV2 {
	var removal []*raftpb.ConfChangeSingle
	if former := m.Candidates[id]; m.Addresses[former] != "" { // the member to replace may be gone already
		removal = append(removal, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode, NodeId: former})
	}
	if !m.Voteless[id] {
		return &raftpb.ConfChangeV2{Changes: append([]*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeAddNode, NodeId: id}}, removal...)}
	}
	c := Change(raftpb.ConfChangeUpdateNode, id, ChangeDetails{CaughtUp: id})
	if removal != nil && !slices.Equal(m.Conf.GetVoters(), []uint64{m.Candidates[id]}) { // it may have become the last voter
		c.Changes = removal
	}
	return c
}
