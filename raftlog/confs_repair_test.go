package raftlog_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// correctedStorage overrides the stored configuration.
type correctedStorage struct {
	raft.Storage
	conf *raftpb.ConfState
}

func (s correctedStorage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hard, _, err := s.Storage.InitialState()
	return hard, s.conf, err
}

// The steps are those of "Repair a stored ConfState" in docs/upgrading.md, on a follower, which sends no snapshot.
func TestANewSnapshotRepairsAStoredConfState(t *testing.T) {
	right := &raftpb.ConfState{Voters: []uint64{1, 2, 3, 4, 5}}
	outdated := &raftpb.ConfState{Voters: []uint64{1, 2, 3}}
	for _, tt := range []struct {
		name        string
		stored      *raftpb.ConfState
		stateOnDisk bool
	}{
		{"outdated", outdated, false},
		{"outdated, with a state on disk", outdated, true},
		{"missing", nil, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			options := raftlog.Options{FS: memfs.New(), FileSize: 64 << 10}
			disk, err := raftlog.Open("log", options)
			require.NoError(t, err)
			group := disk.Group(1)
			var batch raftlog.Batch
			reopen := func(applied uint64) {
				require.NoError(t, disk.Write(&batch))
				batch.Reset()
				require.NoError(t, disk.Close())
				disk, err = raftlog.Open("log", options)
				require.NoError(t, err)
				group = disk.Group(1)
				if tt.stateOnDisk {
					require.NoError(t, group.SetApplied(applied))
				}
			}
			snap := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: 9, Term: 2, ConfState: tt.stored}}
			require.NoError(t, batch.Save(group, snap, nil, &raftpb.HardState{Term: 2, Commit: 9}))
			if tt.stateOnDisk {
				require.NoError(t, batch.SetConfState(group, 9, tt.stored))
			}
			reopen(9)

			node, err := raft.NewRawNode(&raft.Config{ID: 3, Storage: correctedStorage{group, right}, Applied: 9})
			require.NoError(t, err)
			require.Equal(t, right.Voters, node.Status().Config.Voters)
			require.ErrorIs(t, batch.CreateSnapshot(group, 9, right, nil), raft.ErrSnapOutOfDate, "it takes one more entry")
			require.NoError(t, node.Step(&raftpb.Message{
				Type: raftpb.MsgApp, From: 5, To: 3, Term: 2, LogTerm: 2, Index: 9, Commit: 10,
				Entries: []*raftpb.Entry{{Term: 2, Index: 10}},
			}))
			work(node, disk, group, &batch)
			require.NoError(t, batch.CreateSnapshot(group, node.Status().Applied, right, nil))
			reopen(10)

			node, err = raft.NewRawNode(&raft.Config{ID: 3, Storage: group, Applied: 10})
			require.NoError(t, err)
			require.Equal(t, right.Voters, node.Status().Config.Voters)
			sent, err := group.Snapshot()
			require.NoError(t, err)
			require.Equal(t, right.Voters, sent.Metadata.ConfState.Voters)
			require.NoError(t, disk.Close())
		})
	}
}
