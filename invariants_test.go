package raft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// leadingMember returns member 1 of three, the leader of term 2. Entries 2 and 3 are committed.
// Entry 4 is not durable yet, and was sent to member 2. One read is pending.
func leadingMember(t *testing.T) *raft {
	rn, storage := memberOf(t)
	settle := func() {
		for rn.HasReady() {
			rd := mustReady(t, rn)
			require.NoError(t, storage.Save(rd.Snapshot, rd.Entries, rd.HardState))
			rn.Advance()
		}
	}
	step := func(m *raftpb.Message) {
		m.To = 1
		require.NoError(t, rn.Step(m))
		settle()
	}
	step(&raftpb.Message{Type: raftpb.MsgTimeoutNow, From: 2, Term: 1})
	step(&raftpb.Message{Type: raftpb.MsgVoteResp, From: 2, Term: 2})
	step(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2, Term: 2, Index: 2})
	require.NoError(t, rn.Propose([]byte("three")))
	settle()
	step(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2, Term: 2, Index: 3})
	require.NoError(t, rn.Propose([]byte("four")))
	_ = mustReady(t, rn)
	_, err := rn.ReadIndex()
	require.NoError(t, err)
	require.NoError(t, rn.CheckInvariants())
	r := rn.raft
	require.Equal(t, StateLeader, r.state)
	require.Equal(t, uint64(3), r.log.committed)
	require.Equal(t, uint64(4), r.log.last())
	require.Equal(t, 1, r.leader.table.Get(2).Inflights.Count())
	return r
}

// Many tests rely on CheckInvariants. Each case here breaks one invariant, and CheckInvariants must
// name it.
func TestInvariantsAreNamed(t *testing.T) {
	const (
		indexes  = "applied <= applying <= committed <= last"
		tail     = "the tail is contiguous"
		writes   = "unfinished writes follow each other"
		held     = "held messages are of this term"
		needless = "a held message waits for a write that is not durable yet"
		leads    = "a leader is its own leader"
		window   = "match < next, match <= last, and unanswered appends end between match and next"
		size     = "the uncommitted size is the sum"
		count    = "the counter of pending reads is correct"
	)
	follower := func(r *raft) { r.becomeFollower(r.term, 2) }
	for _, tt := range []struct {
		name string
		do   func(r *raft)
		rule string
	}{
		{"the applied index is beyond applyingIndex", func(r *raft) { r.log.applied = 4 }, indexes},
		{"applyingIndex is beyond the commit index", func(r *raft) { r.log.applyingIndex, r.log.durable = 4, 4 }, indexes},
		{"the commit index is beyond the log", func(r *raft) { r.log.committed = 9 }, indexes},
		{"writingIndex is beyond the log", func(r *raft) { r.log.writingIndex = 9 }, indexes},
		{"the tail lacks an entry that was not handed out to be written", func(r *raft) { r.log.writingIndex = r.log.offset - 2 }, indexes},
		{"the durable index is beyond the log", func(r *raft) { r.log.durable = 9 }, indexes},
		{"applyingIndex is beyond the durable index", func(r *raft) { r.log.durable = 2 }, indexes},

		{"a gap in the tail", func(r *raft) {
			r.log.entries = []*raftpb.Entry{{Index: r.log.offset + 1, Term: 2}}
			r.log.writingIndex = r.log.offset
		}, tail},
		{"a wrong size", func(r *raft) { r.log.bytes++ }, tail},
		{"a wrong term", func(r *raft) { r.log.terms = termRuns{last: entryID{term: 1, index: 1}} }, tail},
		{"decreasing terms", func(r *raft) { r.log.terms = termRuns{older: []entryID{{3, 1}}, last: entryID{2, 2}} }, tail},
		{"runs out of order", func(r *raft) { r.log.terms = termRuns{older: []entryID{{1, 2}}, last: entryID{2, 2}} }, tail},
		{"an entry of a later term", func(r *raft) { r.term-- }, tail},

		{"a write of more entries than the log has", func(r *raft) { r.out.writes[0].last = 9 }, writes},
		{"a mark is skipped", func(r *raft) { r.out.writes[0].mark++ }, writes},
		{"a mark that was not handed out", func(r *raft) { r.out.mark-- }, writes},
		{"a version that was not handed out", func(r *raft) { r.out.handedVersion = r.out.version + 1 }, writes},
		{"a write of an older version", func(r *raft) { r.out.durableVersion = 99 }, writes},

		{"a held message of an older term", func(r *raft) {
			r.out.ensureWaiting().held = []heldMessage{{Message: &raftpb.Message{Type: raftpb.MsgVoteResp, Term: 1}, version: 99}}
		}, held},
		{"a held message that could be sent", func(r *raft) {
			r.out.ensureWaiting().held = []heldMessage{{Message: &raftpb.Message{Type: raftpb.MsgVoteResp, Term: 2}}}
		}, needless},

		{"a leader that follows another member", func(r *raft) { r.lead = 2 }, leads},
		{"a leader that voted for another one", func(r *raft) { r.vote = 2 }, leads},
		{"a leader whose vote is not durable", func(r *raft) { r.out.version++ }, leads},
		{"a candidate with a leader", func(r *raft) { r.state = StateCandidate }, "a candidate knows no leader"},
		{"a candidate that voted for another one", func(r *raft) {
			r.state, r.lead, r.vote = StateCandidate, None, 2
		}, "a candidate knows no leader"},
		{"a pre-candidate with a leader", func(r *raft) { r.state = StatePreCandidate }, "a pre-candidate knows no leader"},
		{"a follower that is its own leader", func(r *raft) { follower(r); r.lead = r.id }, "a follower is not its own leader"},
		{"a follower that tracks progress", func(r *raft) {
			l := r.leader
			follower(r)
			r.leader = l
		}, "only a leader tracks progress"},
		{"a leader that tracks no progress", func(r *raft) { r.leader = nil }, "only a leader tracks progress"},
		{"a follower that counts votes", func(r *raft) {
			follower(r)
			r.tally = &tally{}
		}, "only a leader tracks progress, and only a candidate counts votes"},

		{"match is not below next", func(r *raft) { r.leader.table.Get(3).Match = r.leader.table.Get(3).Next }, window},
		{"match is beyond the log", func(r *raft) { pr := r.leader.table.Get(2); pr.Match, pr.Next = 9, 10 }, window},
		{"an unanswered append does not end before next", func(r *raft) { r.leader.table.Get(2).Next = 4 }, window},
		{"an unanswered append in state Probe", func(r *raft) {
			r.leader.table.Get(2).State = progress.Probe
		}, window},

		{"an entry of this term on a quorum is not committed", func(r *raft) {
			r.leader.table.Get(2).Acked(r.log.last())
			r.leader.table.Get(3).Acked(r.log.last())
		}, "an entry of the leader's term is committed if a quorum has it"},

		{"a wrong uncommitted size", func(r *raft) { r.leader.uncommitted++ }, size},
		{"the counter of reads is too low", func(r *raft) { r.reads.pending-- }, count},
		{"the counter of reads is too high", func(r *raft) { r.reads.arrived = nil }, count},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := leadingMember(t)
			tt.do(r)
			err := r.checkInvariants()
			require.ErrorContains(t, err, "raft: broken invariant: "+tt.rule)
			require.ErrorContains(t, err, "id=1", "the error shows the state")
		})
	}
}

func TestInvariantsOfStoppedMember(t *testing.T) {
	r := leadingMember(t)
	r.log.bytes++
	_ = r.fail(errDisk)
	require.NoError(t, r.checkInvariants())
}

func TestInvariantsTermOnlyGrows(t *testing.T) {
	r := leadingMember(t)
	require.PanicsWithValue(t, "raft: term falls from 2 to 1: "+r.describe(), func() { r.becomeFollower(1, None) })
}
