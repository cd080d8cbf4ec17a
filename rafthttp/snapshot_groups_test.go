package rafthttp

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

// One group sends a snapshot in term 5, while another one on the same Transports is in later terms.
func TestSnapshotOutlastsTermsOfOtherGroups(t *testing.T) {
	for _, other := range []raftpb.MessageType{raftpb.MsgHeartbeat, raftpb.MsgVote} {
		for _, from := range []uint64{1, 2} {
			t.Run(fmt.Sprintf("%v from %d", other, from), func(t *testing.T) { testOtherGroup(t, other, from) })
		}
	}
}

// The groups share heartbeats without a term. The other group begins a later term during the first transfer.
func TestSnapshotIsEndedOnlyOnceByAnotherGroup(t *testing.T) {
	for _, from := range []uint64{1, 2} {
		pipePair(t, func(t *testing.T, _ *pipeNet, a, b *member) {
			for attempt := range uint64(2) {
				a.SendSnapshot(snapshotOf(3), newEndlessBody(chunkBytes), -1)
				wait(100 * time.Millisecond)
				[]*member{a, b}[from-1].Send([]*raftpb.Message{
					{Type: raftpb.MsgHeartbeat, From: from, To: 3 - from},
					{Type: raftpb.MsgApp, From: from, To: 3 - from, Term: 6 + attempt},
				})
				wait(100 * time.Millisecond)
				require.Equal(t, attempt == 1, a.peer(2).Snapshots.Sending)
			}
		}, withSink(&fakeSink{}), withConns(func(c net.Conn) net.Conn { return pacedConn{c} }))
	}
}

func testOtherGroup(t *testing.T, other raftpb.MessageType, from uint64) {
	responses := map[raftpb.MessageType]raftpb.MessageType{
		raftpb.MsgHeartbeat: raftpb.MsgHeartbeatResp,
		raftpb.MsgVote:      raftpb.MsgVoteResp,
	}
	pipePair(t, func(t *testing.T, _ *pipeNet, a, b *member) {
		members := map[uint64]*member{1: a, 2: b}
		exchange := func(request raftpb.MessageType, from, term uint64) {
			to := 3 - from
			members[from].Send([]*raftpb.Message{{Type: request, From: from, To: to, Term: term}})
			members[to].Send([]*raftpb.Message{{Type: responses[request], From: to, To: from, Term: term}})
			wait(100 * time.Millisecond)
		}
		exchange(other, from, 6)
		exchange(raftpb.MsgHeartbeat, 1, 5)
		a.SendSnapshot(snapshotOf(3), newEndlessBody(chunkBytes), -1)
		wait(100 * time.Millisecond)
		exchange(other, from, 6)
		exchange(other, from, 7)
		require.True(t, a.peer(2).Snapshots.Sending)
	}, withSink(&fakeSink{}), withConns(func(c net.Conn) net.Conn { return pacedConn{c} }))
}
