package raft_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// These tests check start and drive of example_test.go.

// The Node stops while drive handles a Ready with a configuration change.
func TestRecipeDriveAppliesNothingAfterSkippedChange(t *testing.T) {
	data, err := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeId: 1})
	require.NoError(t, err)
	disk := raft.NewMemoryStorage()
	require.NoError(t, disk.Save(nil, []*raftpb.Entry{
		{Term: 1, Index: 1, Type: raftpb.EntryConfChange, Data: data},
		{Term: 1, Index: 2, Data: []byte("a")},
	}, &raftpb.HardState{Term: 1, Commit: 2}))
	node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: disk})
	require.NoError(t, err)
	send := func([]*raftpb.Message) { node.Stop() }
	apply := func([]byte) { t.Error("a command was applied") }
	require.ErrorIs(t, drive(t.Context(), node, disk, nil, send, nil, apply), raft.ErrStopped)
}

func TestStartOfTheManualNeitherRepeatsNorSkips(t *testing.T) {
	for _, tt := range []struct {
		name                string
		snapshot, compacted uint64
		refused             bool
	}{
		{"no snapshot yet", 0, 0, false},
		{"entries before the snapshot", 2, 1, false},
		{"compacted up to the snapshot", 2, 2, false},
		{"compacted beyond the snapshot", 2, 3, true},
		{"compacted without a snapshot", 0, 1, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			disk := raft.NewMemoryStorage()
			log := []*raftpb.Entry{{Index: 1, Term: 2}, {Index: 2, Term: 2}, {Index: 3, Term: 2}, {Index: 4, Term: 2}}
			require.NoError(t, disk.Save(nil, log, &raftpb.HardState{Term: 2, Commit: 4}))
			if tt.snapshot > 0 {
				_, err := disk.CreateSnapshot(tt.snapshot, &raftpb.ConfState{Voters: []uint64{1}}, nil)
				require.NoError(t, err)
			}
			if tt.compacted > 0 {
				require.NoError(t, disk.Compact(tt.compacted))
			}
			var restored uint64
			node, err := start(1, disk, []raft.Peer{{ID: 1}}, func(s *raftpb.Snapshot) { restored = s.Metadata.Index })
			if tt.refused {
				require.ErrorContains(t, err, "beyond its snapshot")
				return
			}
			require.NoError(t, err)
			defer node.Stop()
			require.Equal(t, tt.snapshot, restored)
			require.Equal(t, log[restored:], (<-node.Ready()).CommittedEntries)
		})
	}
}
