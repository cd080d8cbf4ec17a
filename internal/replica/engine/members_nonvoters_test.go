package engine

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

func TestNonVoterIsRefusedWithEarlierVersion(t *testing.T) {
	m := newEngineMember(t)
	m.engine.greeted(&wire.Remote{ID: 2, Features: wire.FeatureClusterID | wire.FeatureApplied})
	c, err := NewChange(raftpb.ConfChangeAddLearnerNode, 3, ChangeDetails{Addresses: map[uint64]string{3: "a:3"}, NonVoters: map[uint64]uint64{3: 0}})
	require.NoError(t, err)
	m.g.begin(c)
	assert.ErrorIs(t, c.Err, ErrNoEffect)
	assert.ErrorContains(t, c.Err, "member 2 runs an earlier version")

	data, err := proto.Marshal(c.change)
	require.NoError(t, err)
	forwarded := &raftpb.Message{From: 2, Entries: []*raftpb.Entry{{Type: raftpb.EntryConfChangeV2, Data: data}}}
	assert.Equal(t, nonVotersUnknown(2), m.g.judgeForwarded(forwarded))
	assert.Equal(t, refusedNonVoter, refusalOf(nonVotersUnknown(2)))
}
