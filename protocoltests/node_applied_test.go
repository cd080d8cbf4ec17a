package protocoltests

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

func TestNodeWaitApplied(t *testing.T) {
	snapshot := &raftpb.Message{Type: raftpb.MsgSnap, From: 2, To: 1, Term: 2, Snapshot: &raftpb.Snapshot{
		Metadata: &raftpb.SnapshotMetadata{Index: 20, Term: 2, ConfState: &raftpb.ConfState{Voters: []uint64{1, 2}}},
	}}
	// The member starts with Applied 10, and has received the committed entries 11 to 13.
	indexes := []uint64{13, 0, 21, 12, 10, 20, 11, 12}
	for _, tt := range []struct {
		name    string
		act     func(*raft.Node, context.CancelFunc)
		applied uint64
		// others is the result of the calls for higher indexes. If it is nil, they still wait.
		others error
	}{
		{"a Ready alone is not enough", func(*raft.Node, context.CancelFunc) {}, 10, nil},
		{"AckApply", func(n *raft.Node, _ context.CancelFunc) { n.AckApply(12) }, 12, nil},
		{"Advance", func(n *raft.Node, _ context.CancelFunc) { n.Advance() }, 13, nil},
		{"a snapshot", func(n *raft.Node, _ context.CancelFunc) {
			_ = n.Step(context.Background(), snapshot)
			<-n.Ready()
			n.Advance()
		}, 20, nil},
		{"the context is cancelled", func(_ *raft.Node, cancel context.CancelFunc) { cancel() }, 10, context.Canceled},
		{"the node stops", func(n *raft.Node, _ context.CancelFunc) { n.Stop() }, 10, raft.ErrStopped},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := raft.NewMemoryStorage()
				start := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: 10, Term: 2, ConfState: snapshot.Snapshot.Metadata.ConfState}}
				log := []*raftpb.Entry{{Index: 11, Term: 2}, {Index: 12, Term: 2}, {Index: 13, Term: 2}}
				require.NoError(t, disk.Save(start, log, &raftpb.HardState{Term: 2, Commit: 13}))
				node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: disk, Applied: 10})
				require.NoError(t, err)
				defer node.Stop()
				require.Len(t, (<-node.Ready()).CommittedEntries, 3)

				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				results := make([]chan error, len(indexes))
				for i, index := range indexes {
					results[i] = make(chan error, 1)
					go func() { results[i] <- node.WaitApplied(ctx, index) }()
				}
				synctest.Wait()
				tt.act(node, cancel)
				synctest.Wait()
				for i, index := range indexes {
					switch {
					case index <= tt.applied:
						require.NoError(t, <-results[i], "index %d", index)
					case tt.others != nil:
						require.ErrorIs(t, <-results[i], tt.others, "index %d", index)
					default:
						require.Empty(t, results[i], "index %d", index)
					}
				}
			})
		})
	}
}
