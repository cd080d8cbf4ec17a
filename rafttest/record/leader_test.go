package record_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/record"
)

// recordedLeader is member 1. It leads voter 2 and learner 3, with a window of 20 appends.
type recordedLeader struct {
	t    *testing.T
	node *record.Node
	disk *raft.MemoryStorage
}

// recordLeader records the election of a recordedLeader, the commit of its first entry, and then play.
func recordLeader(t *testing.T, play func(*recordedLeader)) []byte {
	disk := raft.NewMemoryStorage()
	conf := &raftpb.ConfState{Voters: []uint64{1, 2}, Learners: []uint64{3}}
	require.NoError(t, disk.Save(snapshotAt(5, conf), nil, &raftpb.HardState{Term: 1, Commit: 5}))
	var file bytes.Buffer
	node, err := record.New(&raft.Config{ID: 1, Storage: disk, MaxInflightMsgs: 20}, &file)
	require.NoError(t, err)
	l := &recordedLeader{t: t, node: node, disk: disk}
	require.NoError(t, node.Campaign())
	l.receive(raftpb.MsgPreVoteResp, 2)
	l.receive(raftpb.MsgVoteResp, 2)
	l.receive(raftpb.MsgAppResp, 2)
	l.receive(raftpb.MsgAppResp, 3)
	play(l)
	require.NoError(t, node.Flush())
	return file.Bytes()
}

// receive delivers a positive response. A MsgAppResp acknowledges the whole log.
func (l *recordedLeader) receive(kind raftpb.MessageType, from uint64) {
	m := &raftpb.Message{Type: kind, From: from, To: 1, Term: 2}
	if kind == raftpb.MsgAppResp {
		m.Index = l.node.BasicStatus().LastIndex
	}
	require.NoError(l.t, l.node.Step(m))
	handle(l.node, l.disk)
}
