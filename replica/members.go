package replica

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// membership describes the members of a group, as they are after a certain entry of its log. It is
// never changed.
type membership struct {
	conf *raftpb.ConfState
	// addresses holds the address of each member. removed holds those of former members, whose ids
	// cannot be used again.
	addresses, removed map[uint64]string
	// candidates are the members that become voters when they have caught up. The value is the id
	// of the member that each of them replaces, or 0.
	candidates map[uint64]uint64
}

func (m *membership) equal(other *membership) bool {
	return maps.Equal(m.addresses, other.addresses) && maps.Equal(m.removed, other.removed) &&
		maps.Equal(m.candidates, other.candidates) && proto.Equal(m.conf, other.conf)
}

// memberships caches recent membership values, so that groups with equal members can share one.
type memberships struct {
	newest [16]*membership
	next   int
}

// share returns a cached membership that is equal to m. If there is none, it caches and returns m.
func (s *memberships) share(m *membership) *membership {
	for _, known := range s.newest {
		if known != nil && known.equal(m) {
			return known
		}
	}
	s.newest[s.next] = m
	s.next = (s.next + 1) % len(s.newest)
	return m
}

// isVoter reports whether a member votes, in either half of a joint configuration.
func (m *membership) isVoter(id uint64) bool {
	return slices.Contains(m.conf.GetVoters(), id) || slices.Contains(m.conf.GetVotersOutgoing(), id)
}

// adding reports whether a member is still becoming a voter: it is a learner that waits for its
// promotion, or it is a new voter in a joint configuration.
func (m *membership) adding(id uint64) bool {
	_, candidate := m.candidates[id]
	former := m.conf.GetVotersOutgoing()
	return candidate || len(former) > 0 && slices.Contains(m.conf.GetVoters(), id) && !slices.Contains(former, id)
}

// changeDetails is what this package adds to a change of the members, such as addresses. Package
// raft does not use it. The details are stored as JSON in ConfChangeV2.Context, after the tag of
// the proposal.
type changeDetails struct {
	// Addresses are the addresses of new members, and of members that move.
	Addresses map[uint64]string `json:",omitempty"`
	// Candidates are new members that are to become voters. The value is the id of the member that
	// each of them replaces, or 0.
	Candidates map[uint64]uint64 `json:",omitempty"`
	// Force: the leader accepts the change even if the cluster may lose its majority.
	Force bool `json:",omitempty"`
	// Named gives an id to a cluster that has none (cluster.go).
	Named *lineage `json:",omitempty"`
}

// occupied reports whether the new member has the address of a member that it does not replace.
func (m *membership) occupied(id uint64, details *changeDetails) bool {
	for other, address := range m.addresses {
		if address == details.Addresses[id] && other != details.Candidates[id] {
			return true
		}
	}
	return false
}

// context returns the Context field of a ConfChangeV2: room for the tag, then the encoded details.
func (d *changeDetails) context() ([]byte, error) {
	data, err := json.Marshal(d)
	if err != nil {
		return nil, fmt.Errorf("replica: encoding a change of the members: %w", err)
	}
	return append(make([]byte, tagSize), data...), nil
}

// readDetails decodes the details in the context of a change. If there are none, the result is
// empty.
func readDetails(context []byte) (d changeDetails, err error) {
	if len(context) <= tagSize {
		return d, nil
	}
	if err := json.Unmarshal(context[tagSize:], &d); err != nil {
		return d, fmt.Errorf("replica: decoding a change of the members: %w", err)
	}
	return d, nil
}

// after returns the membership that results from a change. conf is the new configuration, which
// package raft has computed from the same change.
func (m *membership) after(change *raftpb.ConfChangeV2, conf *raftpb.ConfState) (*membership, error) {
	details, err := readDetails(change.GetContext())
	if err != nil {
		return nil, err
	}
	next := &membership{
		conf: conf, addresses: merged(m.addresses, details.Addresses), removed: m.removed,
		candidates: merged(m.candidates, details.Candidates),
	}
	maps.DeleteFunc(next.candidates, func(id, _ uint64) bool { return !slices.Contains(conf.Learners, id) })
	present := slices.Concat(conf.Voters, conf.Learners, conf.VotersOutgoing, conf.LearnersNext)
	for id, address := range next.addresses {
		if !slices.Contains(present, id) {
			delete(next.addresses, id)
			next.removed = merged(next.removed, map[uint64]string{id: address})
		}
	}
	return next, nil
}

// merged returns a new map with the content of both, or nil if both are empty. If a key is in both,
// the value comes from b.
func merged[V any](a, b map[uint64]V) map[uint64]V {
	if len(a)+len(b) == 0 {
		return nil
	}
	m := make(map[uint64]V, max(len(a), len(b)))
	maps.Copy(m, a)
	maps.Copy(m, b)
	return m
}

// replaces reports whether a candidate is about to replace the member with this id.
func (m *membership) replaces(id uint64) bool {
	for _, former := range m.candidates {
		if former == id {
			return true
		}
	}
	return false
}
