package protocoltests

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// These tests check leadership transfers (thesis §3.10). The scripts transfer.txt and
// transfer_fails.txt show the messages.

func TestTransferResendsTimeoutNow(t *testing.T) {
	l := startLeader(t, stored{})
	require.NoError(t, l.TransferLeader(2))
	l.takeSent()
	l.ticks(1)
	assert.Contains(t, l.ackHeartbeats(2), "1->2 MsgTimeoutNow term:1 epoch:1")
}

func TestTransferToLaggingMember(t *testing.T) {
	for _, compact := range []bool{false, true} {
		t.Run(fmt.Sprintf("compacted %v", compact), func(t *testing.T) {
			c := newCluster(t, 3)
			c.elect(1)
			c.isolate(3)
			for range 20 {
				require.NoError(t, c.members[1].Propose([]byte("x")))
				c.settle()
			}
			if compact {
				c.members[1].compact()
			}
			c.heal()
			require.NoError(t, c.members[1].TransferLeader(3))
			c.settle()
			c.tick(3)
			assert.Equal(t, "leader of term 3, led by 3", role(c.members[3].Status()))
			assert.Equal(t, []raft.TransferResult{{Target: 3}}, c.members[1].transfers)
			assert.Len(t, c.members[3].log, 20)
		})
	}
}

func TestTransferBetweenAllMembers(t *testing.T) {
	for name, change := range map[string]func(*raft.Config){
		"by default": func(*raft.Config) {}, "without pre-vote": noPreVote, "without check-quorum": noCheckQuorum, "with leases": leases,
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 5, change)
			c.elect(1)
			c.tick(1)
			for _, target := range []uint64{2, 3, 4, 5, 1, 3, 5, 2, 4, 1} {
				old := c.leader()
				require.NoError(t, old.Propose([]byte("x")))
				require.NoError(t, old.TransferLeader(target))
				c.settle()
				require.Equal(t, target, c.leader().id)
				require.Equal(t, []raft.TransferResult{{Target: target}}, old.transfers)
				old.transfers = nil
			}
		})
	}
}

func TestTransferResult(t *testing.T) {
	for _, tt := range []struct {
		name   string
		before func(l *testMember) // called before the transfer to 2 begins
		event  func(l *testMember)
		want   string // the reason of the failure
		leads  bool
	}{
		{"another member leads", nil, func(l *testMember) {
			l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 3, Term: 2})
		}, "member 3 became the leader instead", false},
		{"another member leads after the quorum check has failed", func(l *testMember) { l.ticks(15) }, func(l *testMember) {
			l.ticks(5)
			require.Equal(l.t, raft.StateFollower, l.Status().RaftState)
			assert.Empty(l.t, l.takeTransferResults(), "the target may still win")
			l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 3, Term: 2})
		}, "member 3 became the leader instead", false},
		{"the old leader leads again", nil, func(l *testMember) {
			l.receive(&raftpb.Message{Type: raftpb.MsgAppResp, From: 3, Term: 2, Reject: true})
			l.become(raft.StateLeader)
		}, "member 1 became the leader instead", true},
		{"the target is demoted", func(l *testMember) {
			require.NoError(l.t, l.ProposeConfChange(changeOf(single(addLearner, 2))))
		}, func(l *testMember) { l.ackAppends(2, 3) }, "no longer a voter", true},
		{"a transfer to the leader itself cancels it, as in etcd's raft", nil, func(l *testMember) {
			require.NoError(l.t, l.TransferLeader(1))
		}, "target member 2: cancelled by a transfer to the current leader, member 1", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startLeader(t, stored{})
			if tt.before != nil {
				tt.before(l)
			}
			require.NoError(t, l.TransferLeader(2))
			l.handle()
			tt.event(l)
			got := l.takeTransferResults()
			require.Len(t, got, 1)
			assert.Equal(t, uint64(2), got[0].Target)
			require.ErrorIs(t, got[0].Err, raft.ErrTransferFailed)
			require.ErrorContains(t, got[0].Err, tt.want)
			assert.Equal(t, tt.leads, l.Status().RaftState == raft.StateLeader)
			require.NoError(t, l.Propose([]byte("x")), "proposals are accepted again")
			assert.Empty(t, l.takeTransferResults(), "there is one result")
		})
	}
}

// The failure of a transfer must not end a later call of TransferLeadership. Here the later call
// has the same target, and begins before the first caller has learned of the failure.
func TestTransferResultOfEarlierTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var late atomic.Bool
		var node *raft.Node
		disk := storageOf(t, nil, []uint64{1, 2})
		yield := func() {
			if late.CompareAndSwap(true, false) {
				node.TickN(15)
			}
		}
		node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: disk, Yield: yield, DisablePreVote: true, DisableCheckQuorum: true})
		require.NoError(t, err)
		t.Cleanup(node.Stop)
		go func() {
			for rd := range node.Ready() {
				assert.NoError(t, disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
				node.Advance()
			}
		}()
		require.NoError(t, node.Campaign(t.Context()))
		require.NoError(t, node.Step(t.Context(), &raftpb.Message{Type: raftpb.MsgVoteResp, To: 1, From: 2, Term: 3}))
		synctest.Wait()
		require.Equal(t, raft.StateLeader, node.Status().RaftState)
		ctx, cancel := context.WithCancel(t.Context())
		first, second := make(chan error, 1), make(chan error, 1)
		go func() { first <- node.TransferLeadership(ctx, 2) }()
		synctest.Wait()
		late.Store(true)
		go func() { second <- node.TransferLeadership(ctx, 2) }()
		synctest.Wait()
		require.ErrorIs(t, <-first, raft.ErrTransferFailed)
		require.Empty(t, second)
		require.Equal(t, uint64(2), node.Status().LeadTransferee)
		cancel()
		require.ErrorIs(t, <-second, context.Canceled)
	})
}

// A member must not send MsgTimeoutNowRefused to a leader that runs etcd's raft, which does not know
// this type. The member recognizes such a leader because its messages have no epoch.
func TestTransferRefusalIsNotSentToEtcd(t *testing.T) {
	l := startMember(t, stored{voters: []uint64{2, 3}, learners: []uint64{1}, term: 1})
	assert.Empty(t, l.receive(&raftpb.Message{Type: raftpb.MsgTimeoutNow, From: 2, Term: 1}))
}
