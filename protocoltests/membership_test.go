package protocoltests

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftpb"
)

// The tests in this file cover cluster membership changes (§6, thesis chapter 4). The scripts
// join*.txt and joint*.txt show whole changes.

// The script conf_change_refused.txt and the tests of internal/core/confchange cover more refused
// changes.
func TestMembershipRefusedChanges(t *testing.T) {
	for _, tt := range []struct {
		name   string
		p      stored
		change raftpb.ConfChangeI
		want   string
	}{
		{"demote the last voter", stored{voters: []uint64{1}}, changeOf(single(addLearner, 1)), "it would leave no voters"},
		{"an unknown type in a ConfChange", stored{}, &raftpb.ConfChange{Type: 9, NodeId: 2}, "unknown ConfChangeType 9"},
		{"an unknown transition", stored{}, &raftpb.ConfChangeV2{Transition: 9}, "unknown ConfChangeTransition 9"},
		{"a change in a joint configuration", stored{outgoing: []uint64{1, 2, 4}}, changeOf(single(addVoter, 5)),
			"the configuration is joint; wait until that ends, or end an explicit one with an empty ConfChangeV2"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startLeader(t, tt.p)
			before := l.Status()
			err := l.ProposeConfChange(tt.change)
			require.ErrorIs(t, err, raft.ErrConfChangeRefused)
			require.ErrorContains(t, err, tt.want)
			assert.Equal(t, before, l.Status(), "a refused change appends no entry")
			// Another Raft library may commit such a change. Applying it must have no effect.
			cs, err := l.ApplyConfChange(tt.change)
			require.ErrorIs(t, err, raft.ErrConfChangeRefused)
			assert.Equal(t, before.Config.Voters, cs.Voters)
		})
	}
	for name, entries := range map[string][]*raftpb.Entry{
		"invalid data":         {{Type: raftpb.EntryConfChangeV2, Data: []byte("nonsense")}},
		"among other entries":  {{Data: []byte("x")}, changeEntry(t, 0, 0, changeOf(single(addVoter, 4)))},
		"before other entries": {changeEntry(t, 0, 0, changeOf(single(addVoter, 4))), {Data: []byte("x")}},
	} {
		t.Run(name, func(t *testing.T) {
			l := startLeader(t, stored{})
			require.ErrorIs(t, l.step(&raftpb.Message{Type: raftpb.MsgProp, From: 2, Entries: entries}), raft.ErrConfChangeRefused)
			assert.Equal(t, uint64(1), l.Status().LastIndex, "a refused change appends no entry")
		})
	}
}

func TestMembershipOneChangeAtATime(t *testing.T) {
	// Thesis §4.1: a leader proposes a change only after the previous one is applied.
	l := startLeader(t, stored{})
	require.NoError(t, l.ProposeConfChange(changeOf(single(addVoter, 4))))
	requirePending := func(index uint64) {
		t.Helper()
		var refused *raft.ConfChangeError
		require.ErrorAs(t, l.ProposeConfChange(changeOf(single(addVoter, 5))), &refused)
		assert.Equal(t, index, refused.PendingIndex)
	}
	requirePending(2)
	l.slow = true
	l.handle()
	for len(l.writes) > 0 {
		l.finishWrites(1)
	}
	l.ackAppends(2, 2, 3)
	requirePending(2) // the change is committed, but not applied
	for len(l.writes) > 0 {
		l.apply(l.writes[0])
		l.finishWrites(1)
	}
	requirePending(2) // the change has taken effect, but is not acknowledged as applied
	require.NoError(t, l.AckApply(2))
	require.NoError(t, l.ProposeConfChange(changeOf(single(addVoter, 5))))
	requirePending(3)
}

func TestMembershipUncommittedChangeIsFound(t *testing.T) {
	l := startLeader(t, stored{})
	require.NoError(t, l.ProposeConfChange(changeOf(single(addVoter, 4))))
	require.NoError(t, l.Propose([]byte("x")))
	for index, want := range []bool{true, true, false, false} {
		assert.Equal(t, want, hooks.Of(l.RawNode).MayChangeAfter(uint64(index)), "after entry %d", index)
	}
}

func TestMembershipCompactedEntriesMayBeChanges(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1, 1, 1}, compacted: 2})
	for index, want := range []bool{true, true, false, false} {
		assert.Equal(t, want, hooks.Of(l.RawNode).MayChangeAfter(uint64(index)), "after entry %d", index)
	}
}

func TestMembershipJointNeedsBothMajorities(t *testing.T) {
	// §6: "Agreement (for elections and entry commitment) requires separate majorities
	// from both the old and new configurations."
	for _, tt := range []struct {
		name             string
		voters, outgoing []uint64
		agree            []uint64 // in addition to member 1
		want             bool
	}{
		{"both majorities", []uint64{1, 2, 3}, []uint64{1, 4, 5}, []uint64{2, 4}, true},
		{"only the new majority", []uint64{1, 2, 3}, []uint64{1, 4, 5}, []uint64{2, 3}, false},
		{"only the old majority", []uint64{1, 2, 3}, []uint64{1, 4, 5}, []uint64{4, 5}, false},
		{"one member of both majorities", []uint64{1, 2, 3}, []uint64{1, 2, 5}, []uint64{2}, true},
		{"member 1 is only an old voter, both majorities", []uint64{2, 3, 4}, []uint64{1}, []uint64{2, 3}, true},
		{"member 1 is only an old voter, only the old majority", []uint64{2, 3, 4}, []uint64{1}, []uint64{2}, false},
		{"member 1 is only a new voter, both majorities", []uint64{1}, []uint64{2, 3, 4}, []uint64{2, 3}, true},
		{"member 1 is only a new voter, only the new majority", []uint64{1}, []uint64{2, 3, 4}, nil, false},
	} {
		joint := stored{voters: tt.voters, outgoing: tt.outgoing}
		agree := func(l *testMember, answer raftpb.MessageType) {
			for _, id := range tt.agree {
				l.receive(&raftpb.Message{Type: answer, From: id, Term: 1})
			}
		}
		t.Run("vote: "+tt.name, func(t *testing.T) {
			l := startMember(t, joint).become(raft.StateCandidate)
			agree(l, raftpb.MsgVoteResp)
			assert.Equal(t, tt.want, l.Status().RaftState == raft.StateLeader)
		})
		t.Run("pre-vote: "+tt.name, func(t *testing.T) {
			l := startMember(t, joint).become(raft.StatePreCandidate)
			agree(l, raftpb.MsgPreVoteResp)
			assert.Equal(t, tt.want, l.Status().RaftState == raft.StateCandidate)
		})
		t.Run("commit: "+tt.name, func(t *testing.T) {
			l := startMember(t, joint).become(raft.StateLeader)
			l.ackAppends(1, tt.agree...)
			assert.Equal(t, tt.want, l.Status().Commit == 1)
		})
		t.Run("check-quorum: "+tt.name, func(t *testing.T) {
			l := startMember(t, joint).become(raft.StateLeader)
			for range 30 {
				agree(l, raftpb.MsgHeartbeatResp)
				l.ticks(1)
			}
			assert.Equal(t, tt.want, l.Status().RaftState == raft.StateLeader)
		})
	}
	for _, refuse := range [][]uint64{{2, 3}, {4, 5}, {2, 3, 4, 5}} {
		t.Run(fmt.Sprintf("the election is lost if %v refuse", refuse), func(t *testing.T) {
			l := startMember(t, stored{voters: []uint64{1, 2, 3}, outgoing: []uint64{1, 4, 5}}).become(raft.StateCandidate)
			for _, id := range refuse {
				l.receive(&raftpb.Message{Type: raftpb.MsgVoteResp, From: id, Term: 1, Reject: true})
			}
			assert.Equal(t, raft.StateFollower, l.Status().RaftState)
		})
	}
}

// If the application must end a joint configuration, a new leader must not end it by itself. The
// script joint_new_leader.txt shows a joint configuration that a new leader must end.
func TestMembershipExplicitJointStaysUnderNewLeader(t *testing.T) {
	c := newCluster(t, 3)
	c.elect(1)
	c.add(4)
	require.NoError(t, c.members[1].ProposeConfChange(explicit(changeOf(single(addVoter, 4), single(removeMember, 3)))))
	c.settle()
	c.isolate(1)
	c.tick(60)
	lead := c.leader()
	require.NotNil(t, lead)
	assert.Equal(t, "voters:[1 2 4] outgoing:[1 2 3]", raftpb.DescribeConfState(lead.Status().Config))
	require.NoError(t, lead.ProposeConfChange(&raftpb.ConfChangeV2{}))
	c.settle()
	assert.Equal(t, "voters:[1 2 4]", raftpb.DescribeConfState(lead.Status().Config))
}

func TestMembershipJointFromSnapshotEnds(t *testing.T) {
	l := startMember(t, stored{outgoing: []uint64{1, 2, 4}, autoLeave: true}).become(raft.StateLeader)
	l.ackAppends(1, 2)
	l.ticks(1)
	assert.Equal(t, uint64(2), l.Status().LastIndex)
	l.ackAppends(2, 2)
	assert.Equal(t, "voters:[1 2 3]", raftpb.DescribeConfState(l.Status().Config))
	l.ticks(3)
	assert.Equal(t, uint64(2), l.Status().LastIndex, "the leader proposes the end once")
}

func TestMembershipOverwrittenChangeHasNoEffect(t *testing.T) {
	c := newCluster(t, 3)
	c.elect(1)
	c.isolate(1)
	require.NoError(t, c.members[1].ProposeConfChange(changeOf(single(addVoter, 4))))
	c.settle()
	c.tick(25) // 2 or 3 becomes leader
	lead := c.leader()
	require.NotEqual(t, uint64(1), lead.id)
	require.NoError(t, lead.ProposeConfChange(changeOf(single(addLearner, 5))))
	c.settle()
	c.heal()
	c.tick(3)
	for id := uint64(1); id <= 3; id++ {
		assert.Equal(t, "voters:[1 2 3] learners:[5]", raftpb.DescribeConfState(c.members[id].Status().Config))
	}
}

// Status.ConfigSettled becomes true when a majority has stored the fact that the configuration is
// committed. From then on, removed members may be stopped.
func TestMembershipConfigSettled(t *testing.T) {
	settled := func(l *testMember, index uint64, ids ...uint64) bool {
		l.ackAppends(index, ids...)
		return l.Status().ConfigSettled
	}
	t.Run("simple", func(t *testing.T) {
		l := startLeader(t, stored{voters: []uint64{1, 2, 3, 4}})
		require.True(t, settled(l, 1, 2, 3))
		require.NoError(t, l.ProposeConfChange(changeOf(single(removeMember, 4))))
		require.False(t, l.Status().ConfigSettled, "a change is pending")
		require.Equal(t, uint64(2), l.Status().PendingConfIndex)
		require.False(t, settled(l, 2, 2, 3), "only the leader knows that the change is committed")
		require.NoError(t, l.Propose(nil))
		require.True(t, settled(l, 3, 2))
	})
	t.Run("joint", func(t *testing.T) {
		l := startLeader(t, stored{voters: []uint64{1, 2, 3}, outgoing: []uint64{1, 2, 4}})
		require.False(t, settled(l, 1, 2), "4 still has a vote")
		require.NoError(t, l.ProposeConfChange(&raftpb.ConfChangeV2{}))
		require.False(t, settled(l, 2, 2))
		require.NoError(t, l.Propose(nil))
		require.True(t, settled(l, 3, 2, 3))
	})
}

// The tests below are about the removal of members (thesis §4.2.2, §4.2.3).

// The scripts leader_removed.txt and joint_explicit.txt show how a removed leader steps down. A
// leader that becomes a learner must do the same.
func TestMembershipDemotedLeaderStepsDown(t *testing.T) {
	c := newCluster(t, 3)
	c.elect(1)
	require.NoError(t, c.members[1].ProposeConfChange(changeOf(single(addLearner, 1))))
	c.settle()
	assert.Equal(t, raft.StateFollower, c.members[1].Status().RaftState)
	require.ErrorIs(t, c.members[1].Campaign(), raft.ErrCampaignRefused)
	c.tick(40)
	lead := c.leader()
	require.NotNil(t, lead, "the others elect a leader")
	assert.Equal(t, "voters:[2 3] learners:[1]", raftpb.DescribeConfState(lead.Status().Config))
}

func TestMembershipRemovedLeaderDoesNotCountItself(t *testing.T) {
	// §6: until a removed leader steps down, it "is managing a cluster that does not include
	// itself; it replicates log entries but does not count itself in majorities".
	l := startLeader(t, stored{voters: []uint64{1, 2, 3}, config: func(c *raft.Config) { c.DisableStepDownOnRemoval = true }})
	require.NoError(t, l.ProposeConfChange(changeOf(single(removeMember, 1))))
	l.ackAppends(2, 2)
	require.Equal(t, []uint64{2, 3}, l.Status().Config.Voters)
	require.NoError(t, l.Propose([]byte("x")))
	l.ackAppends(3, 2)
	assert.Equal(t, uint64(2), l.Status().Commit)
	l.ackAppends(3, 3)
	assert.Equal(t, uint64(3), l.Status().Commit)
	assert.Equal(t, raft.StateLeader, l.Status().RaftState)
}

// The remaining members must be able to learn from a removed member that the removal is committed.
//
// Leader 1 removes member 4, tells only member 4 that the removal is committed, and fails. Members 2
// and 3 still use the old configuration, so they need three of four votes. If member 4 still runs,
// its answers to their vote requests say that the removal is committed. Members 2 and 3 then switch
// to the new configuration, in which their two votes are enough.
func TestMembershipRemovalIsLearnedFromRemovedMember(t *testing.T) {
	for _, tt := range []struct {
		name               string
		stopped, compacted bool
	}{{"it still runs", false, false}, {"it has compacted its log", false, true}, {"it has stopped", true, false}} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCluster(t, 4)
			c.elect(1)
			c.tick(2)
			removal := c.members[1].Status().LastIndex + 1
			c.cut = func(m *raftpb.Message) bool { return (m.To == 2 || m.To == 3) && m.Commit >= removal }
			require.NoError(t, c.members[1].ProposeConfChange(changeOf(single(removeMember, 4))))
			c.settle()
			require.Equal(t, []uint64{1, 2, 3}, c.members[1].Status().Config.Voters)
			require.False(t, c.members[1].Status().ConfigSettled)
			c.isolate(1)
			if tt.compacted {
				c.members[4].compact()
				c.restart(4)
			}
			if tt.stopped {
				c.isolate(1, 4)
			}
			c.tick(60)
			for _, id := range []uint64{2, 3} {
				assert.Equal(t, !tt.stopped, len(c.members[id].Status().Config.Voters) == 3, "member %d", id)
			}
			assert.Equal(t, !tt.stopped, c.leader() != nil)
		})
	}
}

// A member must learn from a refused vote that a change is committed, even if the refusal has an
// older term.
//
// Leader 4 removes itself, and only member 4 knows that the removal is committed. Member 2 reaches a
// later term and campaigns. Member 4 has the longer log, and refuses its vote.
func TestMembershipRemovalIsLearnedFromEarlierTerm(t *testing.T) {
	c := newCluster(t, 4)
	c.elect(4)
	c.tick(2)
	removal := c.members[4].Status().LastIndex + 1
	c.cut = func(m *raftpb.Message) bool {
		return m.From == 4 && (m.Commit >= removal || m.To == 3 && m.Type == raftpb.MsgApp)
	}
	require.NoError(t, c.members[4].ProposeConfChange(changeOf(single(removeMember, 4))))
	c.settle()
	require.Equal(t, []uint64{1, 2, 3}, c.members[4].Status().Config.Voters)
	c.isolate(4)
	for c.members[4].Status().RaftState == raft.StateLeader {
		c.members[4].Tick()
		c.settle()
	}

	// Members 1 and 3 grant member 2 a pre-vote. Then the vote requests to member 1 are lost.
	c.cut = func(m *raftpb.Message) bool {
		return m.To == 4 || m.From == 4 || m.To == 1 && m.Type == raftpb.MsgVote
	}
	require.NoError(t, c.members[1].ForgetLeader())
	require.NoError(t, c.members[3].ForgetLeader())
	require.NoError(t, c.members[2].Campaign())
	c.settle()
	require.Greater(t, c.members[2].Status().Term, c.members[4].Status().Term)

	c.isolate(1)
	c.tick(60)
	assert.Equal(t, []uint64{1, 2, 3}, c.members[2].Status().Config.Voters)
	assert.Equal(t, raft.StateLeader, c.members[2].Status().RaftState)
}

// A pre-candidate must become a follower when it learns that its own removal is committed.
//
// The removal is the member's last entry. Another member refuses the pre-vote, and names a committed
// entry at the same or a later index. If that entry and the removal have the same term, one leader
// appended both. Then the removal is committed too.
func TestMembershipRemovedCandidateStops(t *testing.T) {
	for _, tt := range []struct {
		name        string
		index, term uint64
		stops       bool
	}{
		{"its removal is committed", 2, 1, true},
		{"a later entry of the same leader is committed", 9, 1, true},
		{"a later entry of another leader is committed", 9, 2, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startMember(t, stored{voters: []uint64{1, 2, 3, 4, 5}, log: []uint64{1}})
			removal := changeEntry(t, 2, 1, changeOf(single(removeMember, 1)))
			l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 1, Index: 1, LogTerm: 1, Entries: []*raftpb.Entry{removal}})
			l.become(raft.StatePreCandidate)
			l.receive(&raftpb.Message{Type: raftpb.MsgPreVoteResp, From: 3, Term: 1, Reject: true, Commit: tt.index, RejectHint: tt.term})
			assert.Equal(t, tt.stops, !slices.Contains(l.Status().Config.Voters, 1))
			assert.Equal(t, tt.stops, l.Status().RaftState == raft.StateFollower)
		})
	}
}

// A member that lacks committed entries must not campaign, but must still announce that a
// configuration change is committed. It announces this in pre-vote requests, and ignores the
// answers.
//
// It may be the only member that knows of the commit. The other members may need its vote, and must
// learn the new configuration before they can count that vote.
func TestMembershipLaggingMemberAnnouncesChange(t *testing.T) {
	l := startMember(t, stored{voters: []uint64{2, 3}, log: []uint64{1}})
	added := changeEntry(t, 2, 1, changeOf(single(raftpb.ConfChangeAddNode, 1)))
	l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 1, Index: 1, LogTerm: 1, Commit: 4, Entries: []*raftpb.Entry{added}})
	require.Equal(t, []uint64{1, 2, 3}, l.Status().Config.Voters)
	l.takeSent()
	assert.Equal(t, []string{
		"1->2 MsgPreVote term:2 log:1/2 committed:1/2", "1->3 MsgPreVote term:2 log:1/2 committed:1/2",
	}, l.ticks(10))
	l.receive(&raftpb.Message{Type: raftpb.MsgPreVoteResp, From: 2, Term: 2})
	l.receive(&raftpb.Message{Type: raftpb.MsgPreVoteResp, From: 3, Term: 2})
	assert.Equal(t, raft.StateFollower, l.Status().RaftState)
}

func TestMembershipLearnerAnnouncesChangeOnRequest(t *testing.T) {
	l := startMember(t, stored{voters: []uint64{2, 3, 4}, learners: []uint64{1, 5}, log: []uint64{1}})
	removed := changeEntry(t, 2, 1, changeOf(single(removeMember, 4)))
	l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 1, Index: 1, LogTerm: 1, Commit: 2, Entries: []*raftpb.Entry{removed}})
	l.takeSent()
	hooks.Of(l.RawNode).AnnounceChange()
	assert.Equal(t, []string{
		"1->2 MsgPreVoteResp term:1 reject committed:1/2", "1->3 MsgPreVoteResp term:1 reject committed:1/2",
	}, l.ticks(1))
}

func TestMembershipRemovedMemberDoesNotDisturb(t *testing.T) {
	// §6: "removed servers (those not in C-new) can disrupt the cluster. These servers
	// will not receive heartbeats, so they will time out and start new elections."
	c := newCluster(t, 4)
	c.elect(1)
	c.cut = func(m *raftpb.Message) bool { return m.To == 4 && m.Type == raftpb.MsgApp } // member 4 does not learn of its removal
	require.NoError(t, c.members[1].ProposeConfChange(changeOf(single(removeMember, 4))))
	c.settle()
	require.Equal(t, []uint64{1, 2, 3}, c.members[1].Status().Config.Voters)
	require.Equal(t, []uint64{1, 2, 3, 4}, c.members[4].Status().Config.Voters)
	term, campaigns := c.members[1].Status().Term, 0
	c.cut = func(m *raftpb.Message) bool {
		if m.From == 4 && m.Type == raftpb.MsgPreVote {
			campaigns++
		}
		return false
	}
	c.tick(100)
	assert.Greater(t, campaigns, 10)
	assert.Equal(t, fmt.Sprintf("leader of term %d, led by 1", term), role(c.members[1].Status()))
	require.NoError(t, c.members[1].Propose([]byte("x")))
	c.settle()
	assert.Contains(t, c.members[2].log, "x")
}

func TestMembershipRemovedMemberIsIgnored(t *testing.T) {
	l := startLeader(t, stored{voters: []uint64{1, 2, 3, 4}})
	require.NoError(t, l.ProposeConfChange(changeOf(single(removeMember, 4))))
	require.NoError(t, l.Propose([]byte("x")))
	l.ackAppends(2, 3)
	l.ackAppends(3, 2)
	assert.Equal(t, uint64(3), l.Status().Commit, "after the removal, two of three are enough for x")
	for _, kind := range []raftpb.MessageType{raftpb.MsgAppResp, raftpb.MsgHeartbeatResp, raftpb.MsgVoteResp} {
		require.ErrorIs(t, l.step(&raftpb.Message{Type: kind, From: 4, Term: 1, Index: 2}), raft.ErrStepPeerNotFound)
	}
}

// A leader that was removed and is added again must count itself towards majorities as soon as it
// has applied the addition. This includes entries that it stored before it applied the addition.
func TestMembershipLeaderAddedAgainCountsItself(t *testing.T) {
	l := startLeader(t, stored{config: func(c *raft.Config) { c.DisableStepDownOnRemoval = true }})
	require.NoError(t, l.ProposeConfChange(changeOf(single(removeMember, 1))))
	l.ackAppends(2, 2, 3)
	require.Equal(t, []uint64{2, 3}, l.Status().Config.Voters)
	l.slow = true
	require.NoError(t, l.ProposeConfChange(changeOf(single(addVoter, 1))))
	require.NoError(t, l.Propose([]byte("x")))
	l.handle()
	l.finishWrites(len(l.writes))
	l.ackAppends(3, 2, 3)
	l.ackAppends(4, 2)
	l.apply(l.writes[0])
	require.NoError(t, l.AckApply(3))
	require.Equal(t, []uint64{1, 2, 3}, l.Status().Config.Voters)
	assert.Equal(t, uint64(4), l.Status().Commit, "x is durable on 1 and 2")
}
