package main

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

func TestOnlyLiveLearnerIsPromoted(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		leader := b.startAll()
		b.stop(3)
		require.Error(t, leader.addMember(b.request(), 4, b.address(4)))
		b.launch(4, true, 1, 2, 4)
		require.True(t, b.has(4, "first"))
		b.stop(4) // so recently that it is still RecentActive
		require.Error(t, leader.addMember(b.request(), 4, b.address(4)))
		b.put(1, "the majority is intact")
		b.join(true)
	})
}

func TestMemberWithMistypedAddressIsRecorded(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		leader := b.startAll()
		b.launch(4, true, 1, 2, 4)
		require.NoError(t, leader.addMember(b.request(), 4, b.address(9)), "the transport finds it anyway")
		b.wipe(4)
		b.launch(4, true, 1, 2, 4)
		assert.ErrorIs(t, b.startError(4), raft.ErrDataLoss)
	})
}

func TestRemovalKeepsAMajority(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		leader := b.startAll()
		b.stop(3)
		err := leader.removeMember(b.request(), 2)
		require.Error(t, err)
		assert.Equal(t, http.StatusServiceUnavailable, statusCode(err), "%v", err)
		require.NoError(t, leader.removeMember(b.request(), 3))
	})
}

func TestMemberWithHangingDiskIsNotAlive(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		leader := b.startAll()
		b.launches[3].syncTime.Store(int64(3 * requestTimeout))
		require.Error(t, leader.removeMember(b.request(), 2))
		assert.LessOrEqual(t, leader.raft.Status().PeerSilence[3], uint64(1), "it responds to heartbeats")
		b.put(1, "the majority is intact")
	})
}

func TestRemovalEndsAHangingAddition(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		leader := b.startAll()
		added := make(chan error, 1)
		go func() { added <- leader.addMember(b.request(), 4, b.address(4)) }()
		time.Sleep(time.Second)
		require.NoError(t, leader.removeMember(b.request(), 4))
		assert.Equal(t, errUsedID, <-added)
		assert.False(t, isMember(leader.raft.Status().Config, 4))
	})
}

func TestAllMembersMoveToNewAddresses(t *testing.T) {
	for _, snapshotEvery := range []uint64{3, 1000} {
		inBubble(t, func(t *testing.T, b *bubble) {
			b.snapshotEvery = snapshotEvery
			b.startAll()
			b.stop(1, 2, 3)
			b.port++
			b.start(1)
			b.start(2)
			assert.True(t, b.has(1, "first"))
		})
	}
}

func TestJointChangeIsApplied(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		leader := b.startAll()
		b.launch(4, true, 1, 2, 4)
		require.NoError(t, leader.raft.ProposeConfChange(b.request(), &raftpb.ConfChangeV2{
			Changes: []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeAddNode, NodeId: 4}, {Type: raftpb.ConfChangeRemoveNode, NodeId: 3}},
			Context: []byte(b.address(4)),
		}))
		require.True(t, b.has(4, "first"))
		time.Sleep(time.Second)
		assert.Equal(t, []uint64{1, 2, 4}, b.node(4).raft.Status().Config.Voters)
	})
}
