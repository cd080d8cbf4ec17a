package protocoltests

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

func onlyVoters(ids ...uint64) *raftpb.ConfState { return &raftpb.ConfState{Voters: ids} }

// nineEntries returns a committed log. It has the changes from index 4 on.
func nineEntries(t *testing.T, changes ...*raftpb.ConfChange) *raft.MemoryStorage {
	log := entries(1, 1, 1, 1, 1, 1, 1, 1, 1, 1)
	for i, cc := range changes {
		data, err := proto.Marshal(cc)
		require.NoError(t, err)
		log[3+i].Type, log[3+i].Data = raftpb.EntryConfChange, data
	}
	disk := raft.NewMemoryStorage()
	require.NoError(t, disk.Save(nil, log, &raftpb.HardState{Term: 1, Commit: 9}))
	return disk
}

// reportsNothingApplied is an AppliedStorage whose state machine is empty.
type reportsNothingApplied struct{ raft.Storage }

func (reportsNothingApplied) AppliedIndex() (uint64, error) { return 0, nil }

type failingSnapshot struct {
	raft.Storage
	err error
}

func (s failingSnapshot) Snapshot() (*raftpb.Snapshot, error) { return nil, s.err }

func TestRestartRefusesAmbiguousApplied(t *testing.T) {
	for _, tt := range []struct {
		name               string
		compacted, applied uint64
		resumesAt          uint64
		refused            bool
	}{
		{name: "the log begins before its snapshot", compacted: 2, refused: true},
		{name: "it begins with the snapshot's last entry", compacted: 5, refused: true},
		{name: "it begins at index 1"},
		{name: "it begins right after the snapshot", compacted: 6, resumesAt: 6},
		{name: "it is compacted beyond the snapshot", compacted: 7, resumesAt: 7},
		{name: "Applied is the snapshot's index", compacted: 2, applied: 6, resumesAt: 6},
		{name: "Applied is the compacted index", compacted: 2, applied: 2, resumesAt: 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			disk := nineEntries(t)
			_, err := disk.CreateSnapshot(6, onlyVoters(1), nil)
			require.NoError(t, err)
			if tt.compacted > 0 {
				require.NoError(t, disk.Compact(tt.compacted))
			}
			for _, storage := range []raft.Storage{disk, reportsNothingApplied{disk}} {
				rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: storage, Applied: tt.applied})
				if tt.refused {
					require.ErrorIs(t, err, raft.ErrConfig)
					require.ErrorContains(t, err, "set Applied to 6")
					continue
				}
				require.NoError(t, err)
				assert.Equal(t, tt.resumesAt, rn.Status().Applied)
			}
			if tt.refused {
				failure := errors.New("the disk fails")
				_, err = raft.NewRawNode(&raft.Config{ID: 1, Storage: failingSnapshot{disk, failure}})
				require.ErrorIs(t, err, failure)
			}
		})
	}
}

func TestLeaseNeedsCurrentTickOnNode(t *testing.T) {
	for name, start := range map[string]func(*raft.Config) (*raft.Node, error){
		"StartNode":   func(c *raft.Config) (*raft.Node, error) { return raft.StartNode(c, []raft.Peer{{ID: 1}}) },
		"RestartNode": raft.RestartNode,
	} {
		t.Run(name, func(t *testing.T) {
			cfg := &raft.Config{ID: 1, Storage: raft.NewMemoryStorage(), LeaseReads: true}
			_, err := start(cfg)
			require.ErrorIs(t, err, raft.ErrConfig)
			require.ErrorContains(t, err, "CurrentTick")
			_, err = raft.NewRawNode(cfg)
			require.NoError(t, err, "the caller of a RawNode counts the ticks")
			cfg.CurrentTick = func() uint64 { return 0 }
			node, err := start(cfg)
			require.NoError(t, err)
			node.Stop()
		})
	}
}

// The first snapshot is at index 2, and has the voters 1 and 2.
func TestMemoryStorageRefusesContradictedVoters(t *testing.T) {
	add := &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeId: 3}
	remove := &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: 3}
	update := &raftpb.ConfChange{Type: raftpb.ConfChangeUpdateNode, NodeId: 2}
	type changes = []*raftpb.ConfChange
	for _, tt := range []struct {
		name    string
		changes changes
		index   uint64
		given   *raftpb.ConfState
		refused bool
	}{
		{"nil after a change", changes{add}, 7, nil, true},
		{"nil at a change", changes{add}, 4, nil, true},
		{"other voters without a change", nil, 7, onlyVoters(1), true},
		{"the voters of a later change", changes{add}, 3, onlyVoters(1, 2, 3), true},

		{"nil without a change", nil, 7, nil, false},
		{"nil before a change", changes{add}, 3, nil, false},
		{"nil after a new address", changes{update}, 7, nil, false},
		{"nil after a change that was undone", changes{add, remove}, 7, nil, false},
		{"another order", nil, 7, onlyVoters(2, 1), false},
		{"an applied change", changes{add}, 7, onlyVoters(1, 2, 3), false},
		{"a rejected change", changes{add}, 7, onlyVoters(1, 2), false},
		{"an edited change", changes{update}, 7, onlyVoters(1), false},
	} {
		for _, compacted := range []uint64{1, 2, tt.index} {
			t.Run(tt.name, func(t *testing.T) {
				disk := nineEntries(t, tt.changes...)
				_, err := disk.CreateSnapshot(2, onlyVoters(1, 2), nil)
				require.NoError(t, err)
				require.NoError(t, disk.Compact(compacted))
				disk = disk.Clone()
				_, err = disk.CreateSnapshot(tt.index, tt.given, nil)
				if tt.refused {
					require.ErrorIs(t, err, raft.ErrConfig, "compacted up to %d", compacted)
					_, conf, _ := disk.InitialState()
					assert.Equal(t, []uint64{1, 2}, conf.Voters)
					return
				}
				require.NoError(t, err, "compacted up to %d", compacted)
				if tt.index == 7 {
					_, err = disk.CreateSnapshot(8, onlyVoters(9), nil)
					require.ErrorIs(t, err, raft.ErrConfig, "the changes before the last snapshot explain nothing")
					_, err = disk.CreateSnapshot(8, nil, nil)
					require.NoError(t, err, "nor do they outdate it")
				}
			})
		}
	}
}
