package protocoltests

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// These tests cover how a leader sends entries (§5.3), and when they are committed (§5.4.2). The
// scripts figure8.txt and figure8_committed.txt show the paper's figure 8.

func TestReplicationCommitRule(t *testing.T) {
	// Figure 2, leaders: "If there exists an N such that N > commitIndex, a majority of
	// matchIndex[i] >= N, and log[N].term == currentTerm: set commitIndex = N". §5.4.2:
	// "Raft never commits log entries from previous terms by counting replicas".
	for _, tt := range []struct {
		name    string
		log     []uint64 // the terms of the entries before the first one of term 4
		commit  uint64
		matches []uint64 // the match indexes of members 2 and above
		want    uint64
	}{
		{"one of two others", nil, 0, []uint64{1, 0}, 1},
		{"none of two others", nil, 0, []uint64{0, 0}, 0},
		{"two of three others", nil, 0, []uint64{1, 1, 0}, 1},
		{"one of three others", nil, 0, []uint64{1, 0, 0}, 0},
		{"two of four others", nil, 0, []uint64{1, 0, 1, 0}, 1},
		{"one of four others", nil, 0, []uint64{1, 0, 0, 0}, 0},
		{"entries of older terms on all members", []uint64{1, 2}, 0, []uint64{2, 2, 2, 2}, 0},
		{"entries of older terms, one is committed", []uint64{1, 2, 2}, 1, []uint64{3, 3, 3, 3}, 1},
		{"entries of older terms before one of this term", []uint64{1, 2}, 0, []uint64{3, 3, 1, 0}, 3},
		{"an entry of this term on one other member", []uint64{1, 2}, 0, []uint64{3, 2, 2, 2}, 0},
		{"the committed entry is acknowledged again", []uint64{1}, 1, []uint64{1, 1, 1, 1}, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startMember(t, stored{
				voters: terms(1, 1, uint64(len(tt.matches))+2), log: tt.log, term: 3, commit: tt.commit,
			}).become(raft.StateLeader)
			require.Equal(t, uint64(4), l.Status().Term)
			for i, match := range tt.matches {
				l.ackAppends(match, uint64(i)+2)
			}
			assert.Equal(t, tt.want, l.Status().Commit)
			assert.Len(t, l.applied, int(tt.want))
		})
	}
}

func TestReplicationCommitsWhatIsKnownOfEarlierTerms(t *testing.T) {
	for _, tt := range []struct {
		name        string
		role        raft.StateType
		known, want uint64
	}{
		{"an entry of an earlier term", raft.StateLeader, 3, 3},
		{"an entry that is committed", raft.StateLeader, 1, 2},
		{"the leader's own entry", raft.StateLeader, 4, 2},
		{"a follower may have other entries", raft.StateFollower, 3, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := startMember(t, stored{log: []uint64{1, 2, 2}, term: 3, commit: 2}).become(tt.role)
			hooks.Of(m.RawNode).CommitKnown(tt.known)
			m.handle()
			assert.Equal(t, tt.want, m.Status().Commit)
			assert.Len(t, m.applied, int(tt.want))
		})
	}
}

// On a leader, NeedsAckAppend must be false until enough other members have stored the new entry.
// Before that, the leader's own write cannot commit the entry, so AckAppend is not urgent.
func TestReplicationNeedsAckAppend(t *testing.T) {
	for _, tt := range []struct {
		name   string
		voters []uint64
		acks   []uint64 // the members that have acknowledged the new entry
		want   bool
	}{
		{"the only voter", []uint64{1}, nil, true},
		{"no other member has the entry", []uint64{1, 2, 3}, nil, false},
		{"one other member has it", []uint64{1, 2, 3}, []uint64{2}, true},
		{"two others have it, which commits it", []uint64{1, 2, 3}, []uint64{2, 3}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startLeader(t, stored{voters: tt.voters})
			l.slow = true
			require.NoError(t, l.Propose([]byte("x")))
			l.handle()
			l.ackAppends(l.Status().LastIndex, tt.acks...)
			assert.Equal(t, tt.want, l.NeedsAckAppend())
		})
	}
}

func TestReplicationLeaderAppendOnly(t *testing.T) {
	// Figure 3, Leader Append-Only: a leader never overwrites or deletes entries in its log.
	l := startMember(t, stored{log: []uint64{1, 2, 2}}).become(raft.StateLeader)
	for _, m := range []*raftpb.Message{
		{Type: raftpb.MsgAppResp, From: 2, Term: 3, Index: 3, Reject: true},
		{Type: raftpb.MsgAppResp, From: 2, Term: 3, Index: 3, Reject: true, RejectHint: 9, LogTerm: 9},
		{Type: raftpb.MsgVoteResp, From: 2, Term: 3},
		{Type: raftpb.MsgHeartbeatResp, From: 3, Term: 3},
	} {
		l.receive(m)
		assert.Equal(t, []uint64{1, 2, 2, 3}, l.terms())
	}
	// A leader must reject responses about entries that are not in its log.
	for _, m := range []*raftpb.Message{
		{Type: raftpb.MsgAppResp, From: 2, Term: 3, Index: 99},
		{Type: raftpb.MsgAppResp, From: 2, Term: 3, Index: 99, Reject: true},
	} {
		require.ErrorIs(t, l.step(m), raft.ErrMalformed)
		assert.Equal(t, []uint64{1, 2, 2, 3}, l.terms())
		assert.Equal(t, raft.StateLeader, l.Status().RaftState)
	}
}

// A lost append is sent again, even if no other append follows it. A follower in state Probe
// returns to state Replicate when it has caught up.
func TestReplicationResendsLostAppend(t *testing.T) {
	for _, tt := range []struct {
		name  string
		probe bool
		lost  func(m *raftpb.Message) bool
	}{
		{"to a follower in Replicate", false, func(m *raftpb.Message) bool { return m.Type == raftpb.MsgApp && len(m.Entries) > 0 }},
		{"to a follower in Probe", true, func(m *raftpb.Message) bool { return m.Type == raftpb.MsgApp }},
		{"the answer is lost", false, func(m *raftpb.Message) bool { return m.Type == raftpb.MsgAppResp }},
		{"only the commit index is lost", false, func(m *raftpb.Message) bool { return m.NoAck }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCluster(t, 3)
			c.elect(1)
			if tt.probe {
				c.members[1].ReportUnreachable(2)
				c.members[1].ReportUnreachable(3)
			}
			lost := 0
			c.cut = func(m *raftpb.Message) bool {
				if !tt.lost(m) {
					return false
				}
				lost++
				return true
			}
			require.NoError(t, c.members[1].Propose([]byte("x")))
			c.settle()
			require.Positive(t, lost)
			c.heal()
			c.tick(2)
			for _, m := range c.members {
				assert.Equal(t, []string{"x"}, m.log)
			}
		})
	}
	t.Run("a follower that has caught up leaves Probe", func(t *testing.T) {
		l := startLeader(t, stored{})
		l.ReportUnreachable(2)
		require.Equal(t, progress.Probe, progressOf(t, l.RawNode, 2).State)
		assert.Contains(t, l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2, Term: 1}),
			"1->2 MsgApp term:1 log:1/1 commit:1 epoch:1")
		l.ackAppends(1, 2)
		assert.Equal(t, progress.Replicate, progressOf(t, l.RawNode, 2).State)
	})
}

// If a leader knows that the logs match, an append without entries only tells the follower the
// commit index. Then the leader sets NoAck, and the follower need not answer.
func TestReplicationNoAckOnLeader(t *testing.T) {
	for _, tt := range []struct {
		name string
		do   func(l *testMember) []string
		want []string
	}{
		{"set if the follower has acknowledged all entries", func(l *testMember) []string {
			return l.ackAppends(2, 2)
		}, []string{
			"1->2 MsgApp term:1 log:1/2 commit:2 epoch:1 no-ack",
			"1->3 MsgApp term:1 log:1/2 commit:2 epoch:1",
		}},
		{"not set with entries", func(l *testMember) []string {
			l.ackAppends(2, 2, 3)
			require.NoError(l.t, l.Propose([]byte("y")))
			return l.takeSent()
		}, []string{
			`1->2 MsgApp term:1 log:1/2 commit:2 entries:[1/3 "y"] epoch:1`,
			`1->3 MsgApp term:1 log:1/2 commit:2 entries:[1/3 "y"] epoch:1`,
		}},
		{"not set if an acknowledgement may be lost", func(l *testMember) []string {
			l.ackAppends(2, 2)
			l.ticks(1)
			return l.ackHeartbeats(3)
		}, []string{"1->3 MsgApp term:1 log:1/2 commit:2 epoch:1"}},
		{"not set if the follower was unreachable", func(l *testMember) []string {
			l.ackAppends(2, 2)
			l.ReportUnreachable(2)
			l.ticks(1)
			return l.ackHeartbeats(2)
		}, []string{"1->2 MsgApp term:1 log:1/2 commit:2 epoch:1"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startLeader(t, stored{})
			require.NoError(t, l.Propose([]byte("x")))
			l.takeSent()
			assert.Equal(t, tt.want, tt.do(l))
		})
	}
}

func TestReplicationNoAckOnFollower(t *testing.T) {
	for _, tt := range []struct {
		name   string
		msg    *raftpb.Message
		want   []string
		commit uint64
	}{
		{"not answered if the entry is durable", &raftpb.Message{Term: 2, Index: 3, LogTerm: 2, Commit: 3}, nil, 3},
		{"not answered if more is committed", &raftpb.Message{Term: 2, Index: 1, LogTerm: 1, Commit: 1}, nil, 2},
		{"not answered if the log is longer", &raftpb.Message{Term: 2, Index: 2, LogTerm: 2, Commit: 2}, nil, 2},
		{"answered if the entry is missing", &raftpb.Message{Term: 2, Index: 4, LogTerm: 2, Commit: 4},
			[]string{"1->2 MsgAppResp term:2 index:4 reject hint:2/3"}, 2},
		{"answered if the entry has another term", &raftpb.Message{Term: 3, Index: 3, LogTerm: 3, Commit: 3},
			[]string{"1->2 MsgAppResp term:3 index:3 reject hint:2/3"}, 2},
		{"answered if the leader is outdated", &raftpb.Message{Term: 1, Index: 1, LogTerm: 1, Commit: 1},
			[]string{"1->2 MsgAppResp term:2 index:0 reject hint:0/0"}, 2},
		{"answered if there are entries", &raftpb.Message{Term: 2, Index: 3, LogTerm: 2, Commit: 3, Entries: entries(4, 2)},
			[]string{"1->2 MsgAppResp term:2 index:4"}, 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startMember(t, stored{log: []uint64{1, 2, 2}, commit: 2})
			tt.msg.Type, tt.msg.From, tt.msg.NoAck = raftpb.MsgApp, 2, true
			assert.Equal(t, tt.want, l.receive(tt.msg))
			assert.Equal(t, tt.commit, l.Status().Commit)
		})
	}
	t.Run("answered if the entry was not durable", func(t *testing.T) {
		l := startMember(t, stored{log: []uint64{1}, term: 1})
		l.slow = true
		l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 1, Index: 1, LogTerm: 1, Entries: entries(2, 1)})
		l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 1, Index: 2, LogTerm: 1, Commit: 2, NoAck: true})
		l.finishWrites(len(l.writes))
		assert.Contains(t, l.takeSent(), "1->2 MsgAppResp term:1 index:2")
	})
	t.Run("resets the election timer, and makes a candidate a follower", func(t *testing.T) {
		m := &raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 2, Index: 2, LogTerm: 1, Commit: 2, NoAck: true}
		l := startMember(t, stored{log: []uint64{1, 1}, term: 1}).become(raft.StateCandidate)
		for range 2 {
			assert.Empty(t, l.receive(m))
			assert.Empty(t, l.ticks(9))
		}
		assert.Equal(t, "follower of term 2, led by 2", role(l.Status()))
		assert.Equal(t, uint64(2), l.Status().Commit)
	})
}

// The tests below cover proposals that are bound to a term (see RawNode.ProposeIn), and proposals
// that are too large. The script proposals_dropped.txt shows other reasons to drop a proposal.

func droppedFor(t *testing.T, reason raft.DropReason, err error) {
	t.Helper()
	assert.Equal(t, &raft.ProposalDroppedError{Reason: reason}, err)
}

func TestProposalInTerm(t *testing.T) {
	change := changeOf(single(addLearner, 4))
	for name, propose := range map[string]func(l *testMember, term uint64) error{
		"a command": func(l *testMember, term uint64) error { return l.ProposeIn(term, []byte("x")) },
		"a change":  func(l *testMember, term uint64) error { return l.ProposeConfChangeIn(term, change) },
		"forwarded by a follower": func(l *testMember, term uint64) error {
			if term == 0 {
				term = 9 // in a message, term 0 means "any term", so use another wrong term
			}
			return l.step(&raftpb.Message{Type: raftpb.MsgProp, From: 2, Term: term, Entries: []*raftpb.Entry{{Data: []byte("x")}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := startLeader(t, stored{term: 1}) // the leader of term 2
			for _, term := range []uint64{0, 1, 3} {
				droppedFor(t, raft.DropOtherTerm, propose(l, term))
			}
			assert.Equal(t, []uint64{2}, l.terms())
			require.NoError(t, propose(l, 2))
			assert.Equal(t, []uint64{2, 2}, l.terms())
			assert.Equal(t, uint64(2), l.Status().Term)
		})
	}
}

func TestProposalInTermIsForwarded(t *testing.T) {
	l := startMember(t, stored{term: 2})
	droppedFor(t, raft.DropNoLeader, l.ProposeIn(2, []byte("x")))
	l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 2})
	droppedFor(t, raft.DropOtherTerm, l.ProposeIn(1, []byte("x")))
	droppedFor(t, raft.DropOtherTerm, l.ProposeIn(3, []byte("x")))
	assert.Empty(t, l.takeSent())
	require.NoError(t, l.ProposeIn(2, []byte("x")))
	require.NoError(t, l.Propose([]byte("y")))
	require.NoError(t, l.ProposeConfChangeIn(2, &raftpb.ConfChange{Type: removeMember, NodeId: 3}))
	assert.Equal(t, []string{
		`1->2 MsgProp term:2 entries:[0/0 "x"]`,
		`1->2 MsgProp entries:[0/0 "y"]`,
		"1->2 MsgProp term:2 entries:[0/0 conf [-3]]",
	}, l.takeSent())
}

func TestProposalInTermIsDroppedAfterLeaderChange(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(c *cluster)
	}{
		{"another member leads", func(c *cluster) { c.replaceLeader(3) }},
		{"the same member leads a later term", func(c *cluster) { c.replaceLeader(3); c.replaceLeader(1) }},
		{"the leader was restarted, and leads again", func(c *cluster) {
			c.restart(1)
			c.settle()
			c.replaceLeader(1)
		}},
		{"leadership was transferred", func(c *cluster) {
			require.NoError(c.t, c.members[1].TransferLeader(2))
			c.settle()
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCluster(t, 3)
			c.elect(1)
			term := c.members[1].Status().Term
			require.NoError(t, c.members[2].ProposeIn(term, []byte("late")))
			c.members[2].handle()
			late := c.network
			c.network = nil
			require.Len(t, late, 1)
			tt.change(c)
			c.network = late
			c.settle()
			c.tick(2)
			for _, m := range c.members {
				assert.Empty(t, m.log)
				assert.Greater(t, m.Status().Term, term)
			}
			// Member 2 has applied an entry of a later term, but not its own proposal. So the
			// proposal is lost, and member 2 may repeat it.
			require.NoError(t, c.members[2].ProposeIn(c.leader().Status().Term, []byte("again")))
			c.settle()
			assert.Equal(t, []string{"again"}, c.members[2].log)
		})
	}
}

func TestProposalIsTooLarge(t *testing.T) {
	for option, limit := range map[uint64]uint64{100: 100, 0: raft.DefaultMaxProposalSize} {
		t.Run(fmt.Sprintf("MaxProposalSize %d", option), func(t *testing.T) {
			c := newCluster(t, 2, func(cfg *raft.Config) { cfg.MaxProposalSize = option })
			c.elect(1)
			for _, m := range c.members { // the leader and a follower
				droppedFor(t, raft.DropTooLarge, m.Propose(make([]byte, limit+1)))
				require.NoError(t, m.Propose(make([]byte, limit)))
				c.settle()
			}
		})
	}
}
