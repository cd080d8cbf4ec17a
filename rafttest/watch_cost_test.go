//go:build slow

package rafttest_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/allocs"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest"
)

// logOfChanges returns the Config of a watched member 1, whose log has a snapshot at index 1, and n committed changes.
func logOfChanges(t *testing.T, n int, voters ...uint64) *raft.Config {
	disk := raft.NewMemoryStorage()
	meta := &raftpb.SnapshotMetadata{Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: voters}}
	require.NoError(t, disk.Save(&raftpb.Snapshot{Metadata: meta}, changesFrom(t, 2, n), &raftpb.HardState{Term: 1, Commit: uint64(n + 1)}))
	cfg := &raft.Config{ID: 1, Storage: disk, Applied: 1}
	rafttest.Watch(t)(cfg)
	return cfg
}

// changesFrom returns n different changes without effect.
func changesFrom(t *testing.T, index uint64, n int) (entries []*raftpb.Entry) {
	for i := index; len(entries) < n; i++ {
		data, err := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeUpdateNode, NodeId: 1, Context: fmt.Append(nil, i)})
		require.NoError(t, err)
		entries = append(entries, &raftpb.Entry{Index: i, Term: 1, Type: raftpb.EntryConfChange, Data: data})
	}
	return entries
}

// A Node offers its Ready again after each call.
func TestWatchCostIsLinearWhileAReadyWaits(t *testing.T) {
	fromLeader := func(t *testing.T, node *raft.Node, m *raftpb.Message) {
		m.From, m.To, m.Term = 2, 1, 1
		require.NoError(t, node.Step(t.Context(), m))
	}
	for name, call := range map[string]func(t *testing.T, node *raft.Node, last uint64){
		"messages": func(t *testing.T, node *raft.Node, _ uint64) {
			require.NoError(t, node.Propose(t.Context(), []byte("command")))
		},
		"entries": func(t *testing.T, node *raft.Node, last uint64) {
			fromLeader(t, node, &raftpb.Message{Type: raftpb.MsgApp, Index: last, LogTerm: 1, Entries: changesFrom(t, last+1, 1)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				allocs.RequireLinear(t, 300, func(n int) func() {
					node, err := raft.RestartNode(logOfChanges(t, n, 1, 2)) // each offer has n committed entries
					require.NoError(t, err)
					t.Cleanup(node.Stop)
					fromLeader(t, node, &raftpb.Message{Type: raftpb.MsgHeartbeat})
					synctest.Wait()
					return func() {
						for i := range n {
							call(t, node, uint64(n+1+i))
							synctest.Wait()
						}
						rd := <-node.Ready()
						synctest.Wait() // the node accepts the Ready only now, which allocates as much again
						require.Len(t, rd.CommittedEntries, n)
						require.GreaterOrEqual(t, len(rd.Entries)+len(rd.Messages), n)
					}
				})
			})
		})
	}
}

func TestWatchCostIsLinearInAReplayOfRejectedChanges(t *testing.T) {
	allocs.RequireLinear(t, 300, func(n int) func() {
		node, err := raft.NewRawNode(logOfChanges(t, n, 1))
		require.NoError(t, err)
		return func() {
			rd, err := node.Ready()
			require.NoError(t, err)
			require.Len(t, rd.CommittedEntries, n)
			for _, e := range rd.CommittedEntries {
				_, err := node.ApplyConfChange(&raftpb.ConfChange{})
				require.NoError(t, err)
				require.NoError(t, node.AckApply(e.Index))
			}
		}
	})
}
