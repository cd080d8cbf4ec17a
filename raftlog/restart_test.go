package raftlog_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// A HardState that only raises the commit index need not be written at once, so a snapshot can overtake it.
func TestMemberStartsIfSnapshotIsAheadOfCommitIndex(t *testing.T) {
	const snapshot = 6
	conf := &raftpb.ConfState{Voters: []uint64{1, 2, 3}}
	var log []*raftpb.Entry
	for i := range uint64(9) {
		log = append(log, &raftpb.Entry{Term: 2, Index: i + 1})
	}
	storages := map[string]func(t *testing.T, hs *raftpb.HardState, compacted uint64) raft.Storage{
		"raftlog": func(t *testing.T, hs *raftpb.HardState, compacted uint64) raft.Storage {
			s := openStore(t, memfs.New())
			require.NoError(t, s.Save(nil, log, hs))
			require.NoError(t, s.CreateSnapshot(snapshot, conf))
			if compacted > 0 {
				require.NoError(t, s.Compact(compacted))
			}
			reopened, err := s.Reopen()
			require.NoError(t, err)
			return reopened
		},
		"MemoryStorage": func(t *testing.T, hs *raftpb.HardState, compacted uint64) raft.Storage {
			s := raft.NewMemoryStorage()
			require.NoError(t, s.Save(nil, log, hs))
			_, err := s.CreateSnapshot(snapshot, conf, nil)
			require.NoError(t, err)
			if compacted > 0 {
				require.NoError(t, s.Compact(compacted))
			}
			return s
		},
	}
	for _, tt := range []struct {
		name               string
		stored             *raftpb.HardState
		compacted, applied uint64
		// commit is the commit index after the start, or 0 if the start is refused.
		commit uint64
	}{
		{"the whole log is kept", &raftpb.HardState{Term: 2, Commit: 5}, 0, snapshot, snapshot},
		{"a part is compacted", &raftpb.HardState{Term: 2, Commit: 2}, 3, snapshot, snapshot},
		{"compacted up to the snapshot", &raftpb.HardState{Term: 2, Commit: 5}, snapshot, snapshot, snapshot},
		{"no hard state is stored", nil, 0, snapshot, snapshot},
		{"the commit index is ahead", &raftpb.HardState{Term: 2, Commit: 8}, 3, snapshot, 8},
		{"the state machine is ahead of both", &raftpb.HardState{Term: 2, Commit: 5}, 3, snapshot + 1, 0},
	} {
		for kind, storage := range storages {
			t.Run(tt.name+"/"+kind, func(t *testing.T) {
				rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: storage(t, tt.stored, tt.compacted), Applied: tt.applied})
				if tt.commit == 0 {
					require.ErrorIs(t, err, raft.ErrConfig)
					return
				}
				require.NoError(t, err)
				require.Equal(t, tt.commit, rn.BasicStatus().Commit)
			})
		}
	}
}
