package member

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftpb"
)

func TestUnknownMembersAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := []api.Member{{ID: 1}, {ID: 2}}
		var s strangers
		for id := range uint64(maxStrangers) {
			require.True(t, s.admit(100+id, members))
		}
		require.False(t, s.admit(200, members), "too many unknown members are admitted")
		require.True(t, s.admit(100, members), "this member was admitted before")
		require.True(t, s.admit(2, members), "this is a member of the cluster")

		var dropped []uint64
		forget := func() {
			s.forget(members, map[uint64]bool{101: true}, func(id uint64) { dropped = append(dropped, id) })
		}
		time.Sleep(strangerMemory - 1)
		forget()
		require.Empty(t, dropped)
		members = append(members, api.Member{ID: 102})
		time.Sleep(time.Nanosecond)
		forget()
		require.Len(t, dropped, maxStrangers-2)
		require.NotContains(t, dropped, uint64(101), "the member was connected recently")
		require.NotContains(t, dropped, uint64(102), "the member was added to the cluster")
		require.True(t, s.admit(200, members))
	})
}

// mute is a member that connects but sends nothing.
type mute struct{}

func (mute) Process(context.Context, *raftpb.Message) error { return nil }
func (mute) IsIDRemoved(uint64) bool                        { return false }
func (mute) ReportUnreachable(uint64)                       {}
func (mute) ReportSnapshot(uint64, raft.SnapshotStatus)     {}

func TestUnknownMemberIsDroppedByTransport(t *testing.T) {
	listener, url := listenAt("127.0.0.1:0")
	m := must.Do(Start(t.Context(), Config{
		ID: 1, Dir: t.TempDir(), ClientAddr: "127.0.0.1:0", PeerListener: listener,
		Cluster: []api.Member{{ID: 1, URL: url}},
	}))
	defer func() { require.NoError(t, m.Close()) }()

	cfg := rafthttp.Config{ID: 9, ClusterID: m.clusterID, Raft: mute{}, AdvertiseURL: "http://127.0.0.1:1"}
	stranger := must.Do(rafthttp.New(cfg))
	require.NoError(t, stranger.AddPeer(1, url))
	connected := func() bool {
		peers := m.transport.Stats().Peers
		return len(peers) == 1 && (peers[0].Control.ReceiveActive || peers[0].Bulk.ReceiveActive)
	}
	require.Eventually(t, connected, time.Minute, time.Millisecond)
	longAgo := time.Now().Add(-strangerMemory)
	notSeenSince := func(at time.Time) {
		m.security.strangers.mu.Lock()
		defer m.security.strangers.mu.Unlock()
		require.Contains(t, m.security.strangers.seen, uint64(9))
		m.security.strangers.seen[9] = at
	}
	notSeenSince(longAgo)
	m.forgetStrangers()
	require.True(t, connected(), "a connected member is not dropped")

	stranger.Stop()
	require.Eventually(t, func() bool { return !connected() }, time.Minute, time.Millisecond)
	m.forgetStrangers()
	require.Len(t, m.transport.Stats().Peers, 1, "the member was seen recently")
	notSeenSince(longAgo)
	m.forgetStrangers()
	require.Empty(t, m.transport.Stats().Peers)
}
