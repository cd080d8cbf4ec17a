package belonging

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/raftpb"
)

func TestMembershipsDifferByEachField(t *testing.T) {
	for _, m := range []membership.Membership{
		{Conf: &raftpb.ConfState{Voters: []uint64{1}}},
		{Addresses: listOf(1)},
		{Removed: listOf(1)},
		{Stays: map[uint64]uint64{1: 10}},
		{Candidates: map[uint64]uint64{1: 0}},
		{Voteless: map[uint64]bool{1: true}},
		{Dirs: dirsOf(1)},
	} {
		assert.True(t, m.Equal(new(m)), "%+v", m)
		assert.False(t, m.Equal(&membership.Membership{}), "%+v", m)
	}
}

// The directory of a host that returns is known already, so its registration changes no exported field.
func TestMembershipsDifferByARepeatedRegistration(t *testing.T) {
	before := &membership.Membership{
		Conf:      &raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}},
		Addresses: listOf(1, 2), Candidates: map[uint64]uint64{2: 0}, Dirs: dirsOf(2),
	}
	for want, details := range map[bool]membership.ChangeDetails{true: {}, false: {Dirs: dirsOf(2)}} {
		after, err := before.After(membership.Change(raftpb.ConfChangeUpdateNode, 2, details), before.Conf, 10)
		require.NoError(t, err)
		assert.Equal(t, want, before.Equal(after), "%+v", details)
	}
}

func TestLongAddressFitsOnlyIfItIsLoggedAlready(t *testing.T) {
	long := strings.Repeat("a", membership.MaxAddress+1)
	m := &membership.Membership{Addresses: map[uint64]string{1: long}}
	assert.True(t, m.Fits(long), "a successor may take it")
	assert.False(t, m.Fits(long+"b"))
}

func TestOnlyASuccessorMayTakeTheAddressOfAMember(t *testing.T) {
	m := &membership.Membership{Addresses: listOf(1, 2)}
	for name, tt := range map[string]struct {
		address            string
		former             uint64
		nonVoter, occupied bool
	}{
		"a free address":             {address: "a:3"},
		"that of a member":           {address: "a:2", occupied: true},
		"it replaces that member":    {address: "a:2", former: 2},
		"it does so without a vote":  {address: "a:2", former: 2, nonVoter: true},
		"it replaces another member": {address: "a:2", former: 1, occupied: true},
	} {
		_, details := m.Addition(3, tt.address, tt.former, tt.nonVoter)
		assert.Equal(t, tt.occupied, m.Occupied(3, &details), name)
	}
}

func TestMemberCountsAsReplacedIfAnotherHasItsAddress(t *testing.T) {
	m := &membership.Membership{Addresses: listOf(1, 2), Candidates: map[uint64]uint64{2: 0}}
	for name, tt := range map[string]struct {
		later membership.Membership
		want  []uint64
	}{
		"it is replaced":           {membership.Membership{Addresses: map[uint64]string{3: "a:1"}, Removed: listOf(1, 2)}, []uint64{1}},
		"it is only removed":       {membership.Membership{Addresses: listOf(2), Removed: listOf(1)}, nil},
		"it was only a candidate":  {membership.Membership{Addresses: map[uint64]string{1: "a:1", 3: "a:2"}, Removed: listOf(2)}, nil},
		"it stays with no address": {membership.Membership{Addresses: map[uint64]string{1: "", 2: "a:2"}}, nil},
	} {
		assert.ElementsMatch(t, tt.want, m.ReplacedIn(&tt.later), name)
	}
}

func TestIllegalChangeIsRefused(t *testing.T) {
	m := &membership.Membership{Conf: &raftpb.ConfState{Voters: []uint64{1}}, Addresses: listOf(1)}
	_, err := m.Try(membership.Change(raftpb.ConfChangeRemoveNode, 1, membership.ChangeDetails{}), 1)
	assert.Error(t, err, "it removes the last voter")

	cut := membership.Change(raftpb.ConfChangeAddLearnerNode, 2, membership.Candidate(2, "a:2", 0))
	cut.Context = cut.Context[:len(cut.Context)-1]
	_, err = m.Try(cut, 1)
	assert.ErrorContains(t, err, "decoding")
}
