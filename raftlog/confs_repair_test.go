package raftlog_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// The steps are those of "Repair a stored ConfState" in docs/upgrading.md.
func TestRepairConfState(t *testing.T) {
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
			snap := &raftpb.Snapshot{Data: []byte("state"), Metadata: &raftpb.SnapshotMetadata{Index: 9, Term: 2, ConfState: tt.stored}}
			require.NoError(t, batch.Save(group, snap, nil, &raftpb.HardState{Term: 2, Commit: 9}))
			if tt.stateOnDisk {
				require.NoError(t, batch.SetConfState(group, 9, tt.stored))
			}
			reopen(9)

			require.ErrorIs(t, batch.RepairConfState(group, 9, nil), raft.ErrConfig)
			require.NoError(t, batch.RepairConfState(group, 9, right))
			reopen(9)
			repaired, err := group.Snapshot()
			require.NoError(t, err)
			require.Equal(t, `2/9 voters:[1 2 3 4 5] data:"state"`, raftpb.DescribeSnapshot(repaired))
			node, err := raft.NewRawNode(&raft.Config{ID: 3, Storage: group, Applied: 9})
			require.NoError(t, err)
			require.Equal(t, right.Voters, node.Status().Config.Voters)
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

func TestRepairedSnapshotLeavesNoVotersBehind(t *testing.T) {
	l := newChangingLog(t)
	l.reopen()
	require.NoError(t, l.batch.RepairConfState(l.group(), 1, soleVoter(2)))
	l.reopen()
	l.save(2, addition(3))
	l.snapshot(7)
	l.reopen()
	require.Contains(t, l.logged.String(), "A snapshot has no configuration")
	require.NoError(t, l.group().SetApplied(7))
	_, conf, err := l.group().InitialState()
	require.NoError(t, err)
	require.Empty(t, conf.GetVoters())
}
