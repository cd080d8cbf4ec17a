package protocoltests

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// These tests cover reads on a follower that need no heartbeat round: see docs/develop/proofs.md, "Reads in one
// round trip".

// readRequest returns the read request of a member whose log ends at last.
func readRequest(from, last uint64) *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgReadIndex, From: from, Index: last, Epoch: 1, Entries: []*raftpb.Entry{{Data: []byte("key")}}}
}

// sentTo returns the receivers of the messages of a type in l.allSent.
func (l *testMember) sentTo(t raftpb.MessageType) (ids []uint64) {
	for _, m := range l.allSent {
		if m.Type == t {
			ids = append(ids, m.To)
		}
	}
	return ids
}

func TestReadIndexOfFollowerNeedsNoRound(t *testing.T) {
	ids := func(ids ...uint64) []uint64 { return ids }
	commit := func(change *raftpb.ConfChangeSingle) func(l *testMember) {
		return func(l *testMember) {
			require.NoError(l.t, l.ProposeConfChange(changeOf(change)))
			l.ackAppends(2, 2, 3)
		}
	}
	stays := func(c *raft.Config) { c.DisableStepDownOnRemoval = true }
	for _, tt := range []struct {
		name       string
		p          stored
		before     func(l *testMember)
		from, last uint64
		atOnce     bool
	}{
		{"two voters", stored{voters: ids(1, 2)}, nil, 2, 1, true},
		{"three voters", stored{}, nil, 2, 1, true},
		{"three voters and learners", stored{learners: ids(4, 5)}, nil, 2, 1, true},
		{"four voters", stored{voters: ids(1, 2, 3, 4)}, nil, 2, 1, false},
		{"five voters", stored{voters: ids(1, 2, 3, 4, 5)}, nil, 2, 1, false},
		{"a learner asks", stored{learners: ids(4)}, nil, 4, 1, false},
		{"a stranger asks", stored{}, nil, 9, 1, false},
		{"a majority of both halves", stored{outgoing: ids(1, 2, 4)}, nil, 2, 1, true},
		{"a majority of the incoming half", stored{outgoing: ids(1, 2, 4)}, nil, 3, 1, false},
		{"a majority of the outgoing half", stored{outgoing: ids(1, 2, 4)}, nil, 4, 1, false},
		{"a fourth voter is proposed", stored{}, func(l *testMember) {
			require.NoError(l.t, l.ProposeConfChange(changeOf(single(addVoter, 4))))
		}, 2, 1, true},
		{"a fourth voter is added", stored{}, commit(single(addVoter, 4)), 2, 2, false},
		{"the follower is removed", stored{}, commit(single(raftpb.ConfChangeRemoveNode, 2)), 2, 2, false},
		{"the leader is removed", stored{config: stays}, commit(single(raftpb.ConfChangeRemoveNode, 1)), 2, 2, false},
		{"the leader is a learner", stored{config: stays}, commit(single(raftpb.ConfChangeAddLearnerNode, 1)), 2, 2, false},
		{"leadership is being transferred", stored{}, func(l *testMember) { require.NoError(l.t, l.TransferLeader(3)) }, 2, 1, true},
		{"the lease has not begun", stored{config: leases}, nil, 2, 1, true},
		{"the follower lags", stored{}, func(l *testMember) {
			require.NoError(l.t, l.Propose([]byte("x")))
			l.ackAppends(2, 3)
		}, 2, 1, true},
		{"the follower has lost its log, or does not name its last entry", stored{}, nil, 2, 0, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startLeader(t, tt.p)
			if tt.before != nil {
				tt.before(l)
				l.handle()
			}
			l.allSent = nil
			l.receive(readRequest(tt.from, tt.last))
			if !tt.atOnce {
				require.Empty(t, l.sentTo(raftpb.MsgReadIndexResp))
				l.ackHeartbeats(l.sentTo(raftpb.MsgHeartbeat)...)
				assert.Equal(t, ids(tt.from), l.sentTo(raftpb.MsgReadIndexResp))
				return
			}
			require.Len(t, l.allSent, 1)
			assert.Equal(t, ids(tt.from), l.sentTo(raftpb.MsgReadIndexResp))
			assert.Equal(t, l.Status().Commit, l.allSent[0].Index)
			assert.False(t, l.BasicStatus().Lease, "a request is no promise")
		})
	}
}

func TestReadIndexOfFollowerWaitsForCommitInTerm(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1, 1}, commit: 1, config: func(c *raft.Config) { c.MaxPendingReads = 1 }})
	l.become(raft.StateLeader).takeSent()
	assert.Empty(t, l.receive(readRequest(2, 2)))
	assert.Equal(t, []string{`1->3 MsgReadIndexResp term:2 reject entries:[0/0 "key"]`}, l.receive(readRequest(3, 2)), "too many reads wait")
	const answer = `1->2 MsgReadIndexResp term:2 index:3 entries:[0/0 "key"] epoch:1`
	assert.Contains(t, l.ackAppends(3, 3), answer)
	assert.Equal(t, []string{answer}, l.receive(readRequest(2, 2)), "the answered read no longer counts")
}

// A request proves nothing for other reads: they may have begun after it was sent.
func TestReadIndexOfFollowerConfirmsNoOtherRead(t *testing.T) {
	l := startLeader(t, stored{learners: []uint64{4}})
	earlier := l.startRead()
	together, err := l.ReadIndex()
	require.NoError(t, err)
	for _, from := range []uint64{4, 2} {
		require.NoError(t, l.Step(readRequest(from, 1)))
	}
	l.handle()
	assert.Equal(t, []uint64{2}, l.sentTo(raftpb.MsgReadIndexResp))
	assert.Empty(t, l.takeReadStates())
	l.ackHeartbeats(3)
	assert.Equal(t, []uint64{2, 4}, l.sentTo(raftpb.MsgReadIndexResp))
	assert.Equal(t, []raft.ReadState{{ID: earlier, Index: 1}, {ID: together, Index: 1}}, l.takeReadStates())
}

func TestReadIndexAnswerCountsOnlyInItsTerm(t *testing.T) {
	for _, tt := range []struct {
		name   string
		term   uint64
		served bool
	}{{"an earlier term", 1, false}, {"this term", 2, true}, {"a later term", 3, false}} {
		t.Run(tt.name, func(t *testing.T) {
			l := startMember(t, stored{log: []uint64{1, 2}})
			l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 2, Epoch: 1})
			id := l.startRead()
			request := l.allSent[len(l.allSent)-1]
			assert.EqualValues(t, 2, request.Index, "the request names the last entry")
			l.receive(&raftpb.Message{Type: raftpb.MsgReadIndexResp, From: 2, Term: tt.term, Index: 2, Entries: request.Entries})
			assert.Equal(t, tt.served, slices.Contains(l.takeReadStates(), raft.ReadState{ID: id, Index: 2}))
		})
	}
}
