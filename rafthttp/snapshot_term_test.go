package rafthttp

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// Member 1 sends a snapshot of term 5 to member 2. Meanwhile one of them exchanges a message with member 3.
func TestSnapshotEndsWithItsTerm(t *testing.T) {
	for _, c := range []struct {
		m    *raftpb.Message
		ends bool
	}{
		{&raftpb.Message{Type: raftpb.MsgVote, From: 1, To: 3, Term: 6}, true},
		{&raftpb.Message{Type: raftpb.MsgVoteResp, From: 2, To: 3, Term: 6}, true},
		{&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 3, To: 1, Term: 6}, true},
		{&raftpb.Message{Type: raftpb.MsgAppResp, From: 3, To: 1, Term: 6}, true},
		{&raftpb.Message{Type: raftpb.MsgPreVoteResp, From: 1, To: 3, Term: 6, Reject: true}, true},
		{&raftpb.Message{Type: raftpb.MsgPreVoteResp, From: 2, To: 3, Term: 6}, false},
		{&raftpb.Message{Type: raftpb.MsgPreVote, From: 2, To: 3, Term: 6}, false},
		{&raftpb.Message{Type: raftpb.MsgProp, From: 2, To: 3, Term: 6}, false},
		{&raftpb.Message{Type: raftpb.MsgVote, From: 3, To: 1, Term: 6}, false},
		{&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 1, To: 3, Term: 5}, false},
	} {
		for _, hasBody := range []bool{false, true} {
			t.Run(fmt.Sprintf("%v from %d, body: %v", c.m.Type, c.m.From, hasBody), func(t *testing.T) {
				testNewTerm(t, c.m, hasBody, c.ends)
			})
		}
	}
}

func testNewTerm(t *testing.T, m *raftpb.Message, hasBody, ends bool) {
	smallFrames := func(cfg *Config, _ *fakeRaft) { cfg.MaxFrameSize = 1 << 20 }
	pipePair(t, func(t *testing.T, n *pipeNet, a, b *member) {
		third := n.member(t, 3)
		connect(t, a, third)
		connect(t, b, third)
		// Messages of earlier terms make no difference.
		a.Send([]*raftpb.Message{
			{Type: raftpb.MsgHeartbeat, From: 1, To: 3, Term: 5},
			{Type: raftpb.MsgHeartbeat, From: 1, To: 2, Term: 4},
		})
		a.Send([]*raftpb.Message{{Type: raftpb.MsgApp, From: 1, To: 3, Term: 4}})
		snapshot := snapshotOf(3)
		if hasBody {
			a.SendSnapshot(snapshot, newEndlessBody(chunkBytes), -1)
		} else {
			snapshot.Snapshot.Data = make([]byte, 2<<20)
			a.Send([]*raftpb.Message{snapshot})
		}
		wait(100 * time.Millisecond)
		[]*member{a, b, third}[m.From-1].Send([]*raftpb.Message{m})
		wait(100 * time.Millisecond)
		require.Equal(t, !ends, a.peer(2).Snapshots.Sending)
		if !ends {
			return
		}
		a.awaitReport(raft.SnapshotFailure)
		next := snapshotOf(4)
		next.Term = 7
		a.Send([]*raftpb.Message{next})
		wait(time.Millisecond)
		require.Len(t, b.raft.got(raftpb.MsgSnap), 1)
	}, withSink(&fakeSink{}), smallFrames, withConns(func(c net.Conn) net.Conn { return pacedConn{c} }))
}
