package confchange

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/raft/raft/raftpb"
)

func ids(ids ...uint64) []uint64 { return ids }

func TestInvalidConfState(t *testing.T) {
	for _, tt := range []struct {
		name string
		cs   *raftpb.ConfState
		want string
	}{
		{"a voter has no id", &raftpb.ConfState{Voters: ids(0, 1)}, "Voters must not contain ID 0"},
		{"an outgoing voter has no id", &raftpb.ConfState{Voters: ids(1), VotersOutgoing: ids(0)}, "VotersOutgoing must not contain ID 0"},
		{"a learner has no id", &raftpb.ConfState{Voters: ids(1), Learners: ids(0)}, "Learners must not contain ID 0"},
		{"a next learner has no id", &raftpb.ConfState{Voters: ids(1), VotersOutgoing: ids(1), LearnersNext: ids(0)},
			"LearnersNext must not contain ID 0"},
		{"a duplicate voter", &raftpb.ConfState{Voters: ids(2, 1, 2)}, "Voters contains member 2 twice"},
		{"a duplicate outgoing voter", &raftpb.ConfState{Voters: ids(1), VotersOutgoing: ids(1, 1)},
			"VotersOutgoing contains member 1 twice"},
		{"a duplicate learner", &raftpb.ConfState{Voters: ids(1), Learners: ids(3, 3)}, "Learners contains member 3 twice"},
		{"a duplicate next learner",
			&raftpb.ConfState{Voters: ids(1), VotersOutgoing: ids(2), LearnersNext: ids(2, 2)},
			"LearnersNext contains member 2 twice"},
		{"a learner is an incoming voter", &raftpb.ConfState{Voters: ids(1, 2), Learners: ids(2)}, "member 2 must not be both a voter and a learner"},
		{"a learner is an outgoing voter",
			&raftpb.ConfState{Voters: ids(1), VotersOutgoing: ids(1, 2), Learners: ids(2)}, "member 2 must not be both a voter and a learner"},
		{"a next learner is no outgoing voter",
			&raftpb.ConfState{Voters: ids(1), VotersOutgoing: ids(1, 2), LearnersNext: ids(3)},
			"member 3 is in LearnersNext, so it must be in VotersOutgoing"},
		{"a next learner is an incoming voter",
			&raftpb.ConfState{Voters: ids(1, 2), VotersOutgoing: ids(1, 2), LearnersNext: ids(2)},
			"member 2 must not be in both LearnersNext and Voters"},
		{"a learner is a next learner too",
			&raftpb.ConfState{Voters: ids(1), VotersOutgoing: ids(1, 2), Learners: ids(2), LearnersNext: ids(2)},
			"member 2 must not be both a voter and a learner"},
		{"next learners without a joint configuration", &raftpb.ConfState{Voters: ids(1), LearnersNext: ids(2)},
			"member 2 is in LearnersNext, so it must be in VotersOutgoing"},
		{"AutoLeave without a joint configuration", &raftpb.ConfState{Voters: ids(1), AutoLeave: true},
			"AutoLeave must not be set without VotersOutgoing"},
		{"AutoLeave without members", &raftpb.ConfState{AutoLeave: true},
			"AutoLeave must not be set without VotersOutgoing"},
		{"learners without voters", &raftpb.ConfState{Learners: ids(1)}, "Voters must not be empty"},
		{"outgoing voters without incoming ones", &raftpb.ConfState{VotersOutgoing: ids(1)}, "Voters must not be empty"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := FromConfState(tt.cs)
			require.ErrorContains(t, err, tt.want)
			assert.ErrorContains(t, err, "illegal configuration "+raftpb.DescribeConfState(tt.cs)+":")
			assert.Zero(t, c)
		})
	}
}

func TestEmptyConfState(t *testing.T) {
	for _, cs := range []*raftpb.ConfState{nil, {}, {Voters: ids(), Learners: ids()}} {
		c, err := FromConfState(cs)
		require.NoError(t, err)
		assert.Equal(t, Config{}, c)
	}
	assert.True(t, proto.Equal(&raftpb.ConfState{}, Config{}.ConfState()))
}

func TestConfStateIsSortedAndCopied(t *testing.T) {
	cs := &raftpb.ConfState{
		Voters: ids(3, 1, 2), VotersOutgoing: ids(5, 4, 1), Learners: ids(9, 8), LearnersNext: ids(5, 4), AutoLeave: true,
	}
	before := proto.CloneOf(cs)
	c, err := FromConfState(cs)
	require.NoError(t, err)
	want := Config{
		Voters: ids(1, 2, 3), Learners: ids(8, 9),
		Outgoing: &Outgoing{Voters: ids(1, 4, 5), LearnersNext: ids(4, 5), AutoLeave: true},
	}
	assert.Equal(t, want, c)
	assert.True(t, proto.Equal(before, cs), "the argument is not changed")

	out := c.ConfState()
	for _, s := range [][]uint64{
		cs.Voters, cs.VotersOutgoing, cs.Learners, cs.LearnersNext,
		out.Voters, out.VotersOutgoing, out.Learners, out.LearnersNext,
	} {
		for i := range s {
			s[i] = 77
		}
	}
	assert.Equal(t, want, c, "neither message shares memory with the configuration")
}

func TestJointConfigurationMembers(t *testing.T) {
	c := Config{Voters: ids(1, 2), Learners: ids(5), Outgoing: &Outgoing{Voters: ids(1, 3, 4), LearnersNext: ids(4)}}
	for _, tt := range []struct {
		name          string
		id            uint64
		voter, member bool
	}{
		{"a voter of both halves", 1, true, true},
		{"an incoming voter", 2, true, true},
		{"an outgoing voter", 3, true, true},
		{"an outgoing voter that becomes a learner", 4, true, true},
		{"a learner", 5, false, true},
		{"another id", 6, false, false},
		{"id 0", 0, false, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			assert.Equal(t, tt.voter, c.IsVoter(tt.id))
			assert.Equal(t, tt.member, c.Contains(tt.id))
		})
	}
	assert.Equal(t, ids(1, 2, 3, 4, 5), c.Members(), "each once, ascending")
	assert.Empty(t, Config{}.Members())
	assert.True(t, c.Joint())
	assert.False(t, Config{Voters: ids(1)}.Joint())
	assert.False(t, Config{}.Joint())
}

func TestConfStateRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := reachable(t)
		encoded, err := proto.Marshal(c.ConfState())
		require.NoError(t, err)
		var cs raftpb.ConfState
		require.NoError(t, proto.Unmarshal(encoded, &cs))
		got, err := FromConfState(&cs)
		require.NoError(t, err)
		require.Equal(t, c, got)
	})
}
