package protocoltests

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/allocs"
	"github.com/raft/raft/raftpb"
)

// The tests of rafttest.Watch have more correct callers for which the core must log nothing.
func TestMisuseIsLoggedOnce(t *testing.T) {
	const missing, misplaced, unacknowledged = "without ApplyConfChange", "without a committed change", "first Ready"
	// The steps: r takes and saves a Ready, a calls Advance, w waits for 300 ticks, s is
	// a snapshot from a leader, and a digit is a call of ApplyConfChange that adds this member.
	for _, tt := range []struct {
		name, steps string
		want        []string
	}{
		{"by the book", "rar123awww", nil},
		{"a slow first write", "rwar123awww", nil},
		{"a slow state machine", "rarwwww123a", nil},
		{"a slow snapshot", "srwwwwa", nil},
		{"a change is cancelled", "rar120a", nil},
		{"a change is repeated without effect", "rar123a3", nil},
		{"no Advance", "rwwwwwwww", []string{unacknowledged}},
		{"no ApplyConfChange", "rara", []string{missing}},
		{"only the first change of a Ready", "rar1a", []string{missing}},
		{"ApplyConfChange after Advance", "rara123", []string{missing, misplaced}},
		{"ApplyConfChange without a proposal", "rar123a4www5", []string{misplaced}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var log errorLog
			disk := raft.NewMemoryStorage()
			cfg := &raft.Config{ID: 1, Storage: disk}
			log.config(cfg)
			node, err := raft.NewRawNode(cfg)
			require.NoError(t, err)
			require.NoError(t, node.Bootstrap([]raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}}))
			for _, step := range tt.steps {
				require.NoError(t, performAsCaller(node, disk, step))
			}
			for _, text := range tt.want {
				assert.Equal(t, 1, log.count(text), text)
			}
			assert.Equal(t, len(tt.want), log.count("remedy="), log.String())
		})
	}
}

func TestNoErrorOrLogQuotesTheContextOfAChange(t *testing.T) {
	const secret = "password"
	var log errorLog
	disk := raft.NewMemoryStorage()
	cfg := &raft.Config{ID: 1, Storage: disk}
	log.config(cfg)
	node, err := raft.NewRawNode(cfg)
	require.NoError(t, err)
	require.NoError(t, node.Bootstrap([]raft.Peer{{ID: 1, Context: []byte(secret)}}))
	for _, step := range "rara" { // it skips ApplyConfChange
		require.NoError(t, performAsCaller(node, disk, step))
	}
	_, err = node.ApplyConfChange(&raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: 1, Context: []byte(secret)})
	require.ErrorContains(t, err, "cannot apply [-1]")
	_, _ = node.ApplyConfChange(&raftpb.ConfChange{NodeId: 2, Context: []byte(secret)})
	require.Equal(t, 2, log.count("change="), log.String())
	assert.NotContains(t, err.Error()+log.String(), secret)
}

func TestMisuseChecksAReplayInLinearTime(t *testing.T) {
	for name, edit := range map[string]func(i, n int, cc raftpb.ConfChangeI) raftpb.ConfChangeI{
		"all are applied":  func(_, _ int, cc raftpb.ConfChangeI) raftpb.ConfChangeI { return cc },
		"all are rejected": func(int, int, raftpb.ConfChangeI) raftpb.ConfChangeI { return &raftpb.ConfChange{} },
		"the first half is skipped": func(i, n int, cc raftpb.ConfChangeI) raftpb.ConfChangeI {
			if i < n/2 {
				return nil
			}
			return cc
		},
	} {
		t.Run(name, func(t *testing.T) {
			allocs.RequireLinear(t, 300, func(n int) func() {
				cfg := &raft.Config{ID: 1, Storage: logOfChanges(t, n), Applied: 1, Logger: slog.New(slog.DiscardHandler)}
				node, err := raft.NewRawNode(cfg)
				require.NoError(t, err)
				return func() {
					rd, err := node.Ready()
					require.NoError(t, err)
					require.Len(t, rd.CommittedEntries, n)
					for i, e := range rd.CommittedEntries {
						cc, err := raftpb.DecodeConfChange(e)
						if cc = edit(i, n, cc); err == nil && cc != nil {
							_, err = node.ApplyConfChange(cc)
						}
						require.NoError(t, err)
					}
					node.Advance()
				}
			})
		})
	}
}

// logOfChanges returns a snapshot at index 1, and n different committed changes after it.
func logOfChanges(t *testing.T, n int) *raft.MemoryStorage {
	var entries []*raftpb.Entry
	for i := range uint64(n) {
		data, err := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeUpdateNode, NodeId: 1, Context: fmt.Append(nil, i)})
		require.NoError(t, err)
		entries = append(entries, &raftpb.Entry{Index: i + 2, Term: 1, Type: raftpb.EntryConfChange, Data: data})
	}
	meta := &raftpb.SnapshotMetadata{Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1}}}
	disk := raft.NewMemoryStorage()
	require.NoError(t, disk.Save(&raftpb.Snapshot{Metadata: meta}, entries, &raftpb.HardState{Term: 1, Commit: uint64(n + 1)}))
	return disk
}

func performAsCaller(node *raft.RawNode, disk *raft.MemoryStorage, step rune) error {
	switch step {
	case 'r':
		rd, err := node.Ready()
		if err != nil {
			return err
		}
		return disk.Save(rd.Snapshot, rd.Entries, rd.HardState)
	case 'a':
		node.Advance()
	case 'w':
		for range 300 {
			node.Tick()
		}
	case 's':
		meta := &raftpb.SnapshotMetadata{Index: 9, Term: 2, ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}}}
		return node.Step(&raftpb.Message{Type: raftpb.MsgSnap, From: 2, To: 1, Term: 2, Snapshot: &raftpb.Snapshot{Metadata: meta}})
	default:
		_, err := node.ApplyConfChange(&raftpb.ConfChange{NodeId: uint64(step - '0')})
		return err
	}
	return nil
}
