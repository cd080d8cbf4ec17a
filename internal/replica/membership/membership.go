// Package membership describes the members of a group, and says what a change in its log makes of them.
// Package belonging decides which changes to propose.
package membership

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/internal/core/confchange"
	"github.com/raft/raft/internal/replica/codec"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// Membership describes the members of a group, as they are after a certain entry of its log. It is
// never changed.
type Membership struct {
	Conf *raftpb.ConfState
	// Addresses holds the address of each member. removed holds those of former members, whose ids
	// only a Host may use again.
	Addresses, Removed map[uint64]string
	// Stays holds the latest stay of each id that was added again (returning.go).
	Stays map[uint64]uint64
	// Candidates are the members that are being added. The value is the id of the member that each of
	// them replaces, or 0. They become voters when they have caught up, except for those in Voteless.
	Candidates map[uint64]uint64
	Voteless   map[uint64]bool
	// Dirs holds the directory id that is registered for each added member, also for former ones (registration.go).
	Dirs map[uint64]string
	// registered are the candidates whose present addition has had such an entry. It is not stored.
	registered []uint64
}

// Equal reports whether both describe the same members.
func (m *Membership) Equal(other *Membership) bool {
	return maps.Equal(m.Addresses, other.Addresses) && maps.Equal(m.Removed, other.Removed) && maps.Equal(m.Stays, other.Stays) &&
		maps.Equal(m.Candidates, other.Candidates) && maps.Equal(m.Voteless, other.Voteless) && maps.Equal(m.Dirs, other.Dirs) &&
		slices.Equal(m.registered, other.registered) && proto.Equal(m.Conf, other.Conf)
}

// IsVoter reports whether a member votes, in either half of a joint configuration.
func (m *Membership) IsVoter(id uint64) bool {
	return slices.Contains(m.Conf.GetVoters(), id) || slices.Contains(m.Conf.GetVotersOutgoing(), id)
}

// IsJoiner reports whether a member is among the Candidates.
func (m *Membership) IsJoiner(id uint64) bool {
	_, is := m.Candidates[id]
	return is
}

// SharesAddress reports whether another member has the address of this one.
func (m *Membership) SharesAddress(id uint64) bool {
	for other, address := range m.Addresses {
		if other != id && address == m.Addresses[id] {
			return true
		}
	}
	return false
}

// IsSpent reports whether an id is that of a former member.
func (m *Membership) IsSpent(id uint64) bool {
	_, is := m.Removed[id]
	return is
}

// Knows reports whether an id is that of a member or of a former one.
func (m *Membership) Knows(id uint64) bool {
	_, present := m.Addresses[id]
	return present || m.IsSpent(id)
}

// Adding reports whether a member is still being added: it is a candidate,
// or it is a new voter in a joint configuration.
func (m *Membership) Adding(id uint64) bool {
	if _, candidate := m.Candidates[id]; candidate {
		return true
	}
	former := m.Conf.GetVotersOutgoing()
	joint := len(former) > 0
	return joint && slices.Contains(m.Conf.GetVoters(), id) && !slices.Contains(former, id)
}

// ChangeDetails is what this package adds to a change of the members, such as addresses. Package
// raft does not use it. The details are stored as JSON in ConfChangeV2.Context, after the tag of
// the proposal.
type ChangeDetails struct {
	// Addresses are the addresses of new members, and of members that move.
	Addresses map[uint64]string `json:",omitempty"`
	// Candidates are new members that are to become voters. The value is the id of the member that
	// each of them replaces, or 0.
	Candidates map[uint64]uint64 `json:",omitempty"`
	// NonVoters is like Candidates, for members that get no vote or lose it. CaughtUp is such a member
	// whose addition ends.
	NonVoters map[uint64]uint64 `json:",omitempty"`
	CaughtUp  uint64            `json:",omitempty"`
	// Dirs registers the directory of a candidate. Only the first one for each id counts.
	Dirs map[uint64]string `json:",omitempty"`
	// Moved is the member whose address an operator has changed. The leader's own corrections leave it 0.
	Moved uint64 `json:",omitempty"`
	// Force: the leader accepts the change even if the cluster may lose its majority.
	Force bool `json:",omitempty"`
	// Named gives an id to a cluster that has none (naming.go).
	Named *Lineage `json:",omitempty"`
}

var detailsCodec = codec.Must[ChangeDetails]()

// Occupied reports whether the new member has the address of a member that it does not replace.
func (m *Membership) Occupied(id uint64, details *ChangeDetails) bool {
	for other, address := range m.Addresses {
		if address == details.Addresses[id] && other != details.Candidates[id] && other != details.NonVoters[id] {
			return true
		}
	}
	return false
}

// Context returns the Context field of a ConfChangeV2: room for the tag, then the encoded details.
func (d ChangeDetails) Context() []byte {
	data, _ := json.Marshal(d) // it holds only numbers and texts
	return append(make([]byte, wire.TagSize), data...)
}

// Change returns a change of one member.
func Change(kind raftpb.ConfChangeType, id uint64, details ChangeDetails) *raftpb.ConfChangeV2 {
	return &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: kind, NodeId: id}}, Context: details.Context()}
}

// ReadDetails decodes the details in the context of a change. If there are none, the result is
// empty.
func ReadDetails(context []byte) (d ChangeDetails, err error) {
	if len(context) <= wire.TagSize {
		return d, nil
	}
	if d, err = detailsCodec.Decode(context[wire.TagSize:], false); err != nil {
		return d, fmt.Errorf("replica: decoding a membership change: %w", err)
	}
	return d, nil
}

// After returns the membership that results from the change at an index. conf is the new configuration, which
// package raft has computed from the same change.
func (m *Membership) After(change *raftpb.ConfChangeV2, conf *raftpb.ConfState, index uint64) (*Membership, error) {
	details, err := ReadDetails(change.GetContext())
	if err != nil {
		return nil, err
	}
	next := &Membership{Conf: conf, Addresses: Merged(m.Addresses, details.Addresses), Removed: m.Removed, Stays: m.Stays}
	next.Dirs = Merged(details.Dirs, m.Dirs)
	next.Candidates, next.Voteless = m.candidatesAfter(&details, conf.Learners)
	next.registered = slices.DeleteFunc(slices.Sorted(maps.Keys(next.Candidates)), func(id uint64) bool { return details.Dirs[id] == "" && !slices.Contains(m.registered, id) })
	for id, former := range next.Candidates {
		// The member was taken for lost, because another one has its address. But it has only moved. Or it has left, and returns.
		if to := details.Addresses[former]; to != "" && to != m.Addresses[former] && (m.SharesAddress(former) || m.IsSpent(former)) {
			next.Candidates[id] = 0
		}
	}
	present := slices.Concat(conf.Voters, conf.Learners, conf.VotersOutgoing, conf.LearnersNext)
	for id, address := range next.Addresses {
		if !slices.Contains(present, id) {
			delete(next.Addresses, id)
			next.Removed = Merged(next.Removed, map[uint64]string{id: address})
		} else if m.IsSpent(id) {
			next.Removed = maps.Clone(next.Removed)
			next.Stays = Merged(next.Stays, map[uint64]uint64{id: index})
			delete(next.Removed, id)
		}
	}
	return next, nil
}

// Merged returns a new map with the content of both, or nil if both are empty. If a key is in both,
// the value comes from b.
func Merged[V any](a, b map[uint64]V) map[uint64]V {
	if len(a)+len(b) == 0 {
		return nil
	}
	m := make(map[uint64]V, max(len(a), len(b)))
	maps.Copy(m, a)
	maps.Copy(m, b)
	return m
}

// Replaces reports whether a candidate is about to replace the member with this id.
func (m *Membership) Replaces(id uint64) bool {
	for _, former := range m.Candidates {
		if former == id {
			return true
		}
	}
	return false
}

// ReplacedIn returns the members that a later membership has removed, and whose addresses others have there.
func (m *Membership) ReplacedIn(later *Membership) []uint64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.Addresses)), func(id uint64) bool {
		return m.IsJoiner(id) || !later.IsSpent(id) || !later.hasAddress(later.Removed[id])
	})
}

// MaxAddress limits the bytes of an address that enters the log.
const MaxAddress = 1 << 10

// Fits reports whether an address is short enough for the log. A member may keep a longer one that 0.14 has logged.
func (m *Membership) Fits(address string) bool {
	return len(address) <= MaxAddress || m.hasAddress(address)
}

// Candidate returns the ChangeDetails for adding a learner that becomes a voter when it has caught
// up. If `former` is not 0, the new voter replaces the member with that id.
func Candidate(id uint64, address string, former uint64) ChangeDetails {
	return ChangeDetails{Addresses: map[uint64]string{id: address}, Candidates: map[uint64]uint64{id: former}}
}

// Try returns the membership after the change at an index, or the reason why the change is not legal.
func (m *Membership) Try(change *raftpb.ConfChangeV2, index uint64) (*Membership, error) {
	conf, err := confchange.FromConfState(m.Conf)
	if err != nil {
		return nil, err
	}
	if conf, err = conf.Next(change); err != nil {
		return nil, err
	}
	return m.After(change, conf.ConfState(), index)
}

// IsUnregistered reports whether a member is being added, and no entry of that addition is known to name its directory.
func (m *Membership) IsUnregistered(id uint64) bool {
	return m.IsJoiner(id) && !slices.Contains(m.registered, id)
}

func (m *Membership) hasAddress(address string) bool {
	return slices.Contains(slices.Collect(maps.Values(m.Addresses)), address)
}
