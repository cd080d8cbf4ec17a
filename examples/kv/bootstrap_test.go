package main

import (
	"encoding/json"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

func TestWipedMemberStaysOut(t *testing.T) {
	for _, join := range []bool{false, true} {
		inBubble(t, func(t *testing.T, b *bubble) {
			b.startAll()
			b.stop(3)
			b.put(1, "paid")
			b.stop(1)
			b.wipe(2)
			b.launch(2, join, 1, 2, 3)
			require.ErrorIs(t, b.startError(2), errStillWaits)
			b.start(3) // it lags, and has restarted
			require.ErrorIs(t, b.startError(2), raft.ErrDataLoss)

			b.stop(3)
			b.start(2)
			require.ErrorContains(t, b.startError(2), "cannot start again")
			b.start(1, 3)
			assert.True(t, b.has(3, "paid"))
		})
	}
}

func TestDataLossThatTheCoreFindsIsRemembered(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		backup := b.disks[2].Clone()
		b.put(2, "paid")
		time.Sleep(2 * tick)
		b.stop(2)
		b.disks[2] = backup
		b.start(2)
		require.ErrorIs(t, b.node(2).Close(), raft.ErrDataLoss)
		b.start(2)
		require.ErrorContains(t, b.startError(2), "cannot start again")
	})
}

func TestInitialMembersStartOneByOne(t *testing.T) {
	for _, down := range [][]uint64{nil, {1}, {2}} {
		inBubble(t, func(t *testing.T, b *bubble) {
			b.start(1)
			b.start(2)
			b.put(1, "early")
			b.stop(down...) // then the late member must vote before it has a log
			b.start(3)
			assert.True(t, b.has(3, "early"))
			b.put(3, "late")
		})
	}
}

func TestNewMemberLearnsTheTrueMembers(t *testing.T) {
	for _, withFlag := range []bool{false, true} {
		inBubble(t, func(t *testing.T, b *bubble) {
			b.launch(4, withFlag, 1, 2, 4) // even before the cluster exists
			b.startAll()
			require.Zero(t, b.node(4).raft.Status().LastIndex)
			b.wipe(4) // it is no member yet, so it loses nothing
			b.join(withFlag)
			assert.Equal(t, []uint64{1, 2, 3, 4}, b.node(4).raft.Status().Config.Voters)
		})
	}
}

func TestMemberOfEarlierClusterIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		b.join(true)
		b.wipe(1, 2, 3)
		b.start(1, 2, 3)
		assert.False(t, b.has(1, "first"))
		assert.Len(t, b.node(1).transport.Stats().Peers, 2)
	})
}

func TestMemberThatJoinedMeanwhileIsAdmitted(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		b.stop(3)
		b.join(true)
		require.NoError(t, b.node(4).raft.TransferLeadership(b.request(), 4))
		b.start(3)
		assert.True(t, b.has(3, "first"))
	})
}

func TestDiscoveryUnderstandsVersion08(t *testing.T) {
	for _, tt := range []struct {
		name              string
		term, match       uint64
		voters            []uint64
		starts, bootstrap bool
		err               error
	}{
		{name: "new cluster", term: 1, voters: []uint64{1, 2, 3}, starts: true, bootstrap: true},
		{name: "other initial members", term: 1, voters: []uint64{1, 2, 4}},
		{name: "late member", term: 2, voters: []uint64{1, 2, 3}, starts: true},
		{name: "wiped member", term: 2, match: 4, voters: []uint64{1, 2, 3}, err: raft.ErrDataLoss},
	} {
		t.Run(tt.name, func(t *testing.T) {
			answer, err := json.Marshal(raft.Status{
				BasicStatus: raft.BasicStatus{ID: 1, Term: tt.term},
				Config:      &raftpb.ConfState{Voters: tt.voters},
				Progress:    []raft.PeerStatus{{ID: 3, Match: tt.match}},
			})
			require.NoError(t, err)
			var peer peerStatus
			require.NoError(t, json.Unmarshal(answer, &peer))
			n := &node{config: config{id: 3, members: map[uint64]string{1: "", 2: "", 3: ""}, logger: slog.New(slog.DiscardHandler)}}
			self, err := n.decide([]peerStatus{peer})
			assert.ErrorIs(t, err, tt.err)
			assert.Equal(t, tt.starts, self != nil)
			assert.Equal(t, tt.bootstrap, self != nil && self.Bootstrap)
		})
	}
}

func TestStartRefusesLogCompactedBeyondSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		b.stop(1, 2)
		disk, err := openDisk(config{id: 2, logOptions: raftlog.Options{FS: b.disks[2]}})
		require.NoError(t, err)
		var batch raftlog.Batch
		require.NoError(t, batch.Compact(disk.Group(raftGroup), 1))
		require.NoError(t, disk.Write(&batch))
		require.NoError(t, disk.Close())
		b.start(1, 2)
		assert.ErrorContains(t, b.startError(2), "no snapshot covers")
		assert.True(t, b.has(1, "first"), "member 1 has no snapshot either")
	})
}
