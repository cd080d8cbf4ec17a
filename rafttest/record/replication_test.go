package record_test

import (
	"bytes"
	"os"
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

func (l *recordedLeader) propose() {
	require.NoError(l.t, l.node.Propose([]byte("x")))
	handle(l.node, l.disk)
}

// fillWindow proposes an entry for each place in the window. Release 0.10 sends each at once.
func (l *recordedLeader) fillWindow() {
	for range 20 {
		l.propose()
	}
}

// hearLearner lets the learner answer while the voter awaits a probe. Release 0.10 then sends the probe.
func (l *recordedLeader) hearLearner() {
	l.propose()
	l.node.ReportUnreachable(2)
	handle(l.node, l.disk)
	l.receive(raftpb.MsgAppResp, 3)
}

// Release 0.10 has recorded the files with recordLeader.
func TestReplayOfFormerReplication(t *testing.T) {
	for name, play := range map[string]func(*recordedLeader){
		"window":  (*recordedLeader).fillWindow,
		"learner": (*recordedLeader).hearLearner,
	} {
		t.Run(name, func(t *testing.T) {
			messages := func(file []byte) (n int) {
				_, err := record.Replay(bytes.NewReader(file), func(s record.Step) { n += len(s.Ready.Messages) })
				require.NoError(t, err)
				return n
			}
			former, err := os.ReadFile("testdata/former/" + name + "-0.10.raftrec")
			require.NoError(t, err)
			require.Greater(t, messages(former), messages(recordLeader(t, play)))
		})
	}
}
