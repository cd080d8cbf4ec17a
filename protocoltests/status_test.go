package protocoltests

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

func TestStatusLeaderSilence(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1}})
	silence := func() int { return int(l.Status().LeaderSilence) }
	l.ticks(3)
	require.Equal(t, 3, silence(), "it counts from the start")
	require.Nil(t, l.Status().PeerSilence)

	l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 2})
	require.Zero(t, silence())
	l.ticks(25)
	l.receive(&raftpb.Message{Type: raftpb.MsgVote, From: 3, Term: 3, Index: 1, LogTerm: 1})
	l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 2})
	require.Equal(t, 25, silence(), "timeouts, votes and a former leader are no contact")
	l.Skip(5)
	require.Equal(t, 30, silence())

	l.become(raft.StateLeader).ticks(2)
	require.Zero(t, silence())
	l.receive(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2, Term: 9, Reject: true})
	l.ticks(1)
	require.Equal(t, 1, silence(), "it counts from the end of the leadership")
}

func TestStatusPeerSilence(t *testing.T) {
	l := startMember(t, stored{})
	l.ticks(5)
	l.become(raft.StateLeader).ackAppends(1, 2)
	l.ticks(4)
	require.Equal(t, map[uint64]uint64{2: 4, 3: 4}, l.Status().PeerSilence, "it counts from the election")

	l.changeConfig(addLearner, 4)
	require.Equal(t, map[uint64]uint64{2: 0, 3: 4, 4: 0}, l.Status().PeerSilence)
	for range 20 {
		l.ticks(1)
		l.ackHeartbeats(2)
	}
	require.Equal(t, map[uint64]uint64{2: 0, 3: 24, 4: 20}, l.Status().PeerSilence, "quorum checks do not restart it")
}

func TestStatusCounters(t *testing.T) {
	heartbeat := func(l *testMember, from, term uint64) {
		l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: from, Term: term})
	}
	reject := func(l *testMember, hint uint64) {
		l.receive(&raftpb.Message{Type: raftpb.MsgAppResp, From: 3, Term: 2, Index: 3, Reject: true, RejectHint: hint})
	}
	for _, tt := range []struct {
		name string
		run  func(*testMember)
		want raft.Counters
	}{
		{"nothing has happened", func(*testMember) {}, raft.Counters{}},
		{"a pre-vote", func(l *testMember) { l.become(raft.StatePreCandidate) }, raft.Counters{}},
		{"an election", func(l *testMember) { l.become(raft.StateCandidate) }, raft.Counters{Elections: 1}},
		{"the same leader returns", func(l *testMember) {
			heartbeat(l, 2, 2)
			l.ticks(10)
			heartbeat(l, 2, 3)
		}, raft.Counters{LeaderChanges: 1}},
		{"three leaders in turn", func(l *testMember) {
			heartbeat(l, 2, 2)
			heartbeat(l, 3, 3)
			l.become(raft.StateLeader)
		}, raft.Counters{LeaderChanges: 3, Elections: 1}},
		{"dropped proposals", func(l *testMember) {
			change := changeOf(single(addLearner, 4))
			for _, err := range []error{
				l.Propose(nil), l.ProposeConfChange(change),
				l.ProposeIn(0, nil), l.ProposeIn(7, nil), l.ProposeConfChangeIn(0, change), l.ProposeConfChangeIn(7, change),
				l.step(&raftpb.Message{Type: raftpb.MsgProp, From: 2, Entries: []*raftpb.Entry{{}, {}}}),
			} {
				require.ErrorIs(l.t, err, raft.ErrProposalDropped)
			}
		}, raft.Counters{DroppedProposals: map[raft.DropReason]uint64{raft.DropNoLeader: 4, raft.DropOtherTerm: 4}}},
		{"a proposal is too large", func(l *testMember) {
			require.NoError(l.t, l.become(raft.StateLeader).Propose([]byte("ok")))
			require.Error(l.t, l.Propose([]byte("too large")))
		}, raft.Counters{LeaderChanges: 1, Elections: 1, DroppedProposals: map[raft.DropReason]uint64{raft.DropTooLarge: 1}}},
		{"a follower lacks entries", func(l *testMember) { reject(l.become(raft.StateLeader), 2) },
			raft.Counters{LeaderChanges: 1, Elections: 1, RejectedAppends: 1, StorageReads: 1}},
		{"a follower needs the snapshot", func(l *testMember) { reject(l.become(raft.StateLeader), 0) },
			raft.Counters{LeaderChanges: 1, Elections: 1, RejectedAppends: 1, SnapshotsSent: 1, StorageReads: 1, StorageReadBytes: 4}},
	} {
		for name, background := range map[string]bool{"": false, ", with BackgroundFetch": true} {
			t.Run(tt.name+name, func(t *testing.T) {
				l := startMember(t, stored{log: []uint64{1, 1, 1}, compacted: 2, commit: 3, config: func(c *raft.Config) {
					c.BackgroundFetch, c.Applied, c.MaxProposalSize = background, 3, 4
				}})
				atStart := l.Status().Counters
				tt.run(l)
				for _, f := range l.TakeFetches() {
					l.finishFetch(f)
				}
				got := l.Status().Counters
				got.StorageReads -= atStart.StorageReads
				require.Equal(t, tt.want, got)
			})
		}
	}
}
