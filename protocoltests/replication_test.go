package protocoltests

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// The tests in this file cover log replication (§5.3): AppendEntries on the follower, and the
// repair of logs that differ. commit_test.go tests how a leader sends and commits entries. In
// the simulator, messages are also lost, repeated and reordered (§5.5).

func TestReplicationConsistencyCheck(t *testing.T) {
	// Figure 2, AppendEntries, receiver:
	// 2. Reply false if the log has no entry at prevLogIndex whose term matches prevLogTerm.
	// 3. If an existing entry conflicts with a new one, delete it and all that follow it.
	// 4. Append any new entries not already in the log.
	// 5. The commit index is the lesser of leaderCommit and the index of the last new entry.
	for _, tt := range []struct {
		name       string
		log        []uint64
		commit     uint64
		msg        *raftpb.Message
		want       string
		wantLog    []uint64
		wantCommit uint64
	}{
		{"new entries are appended", []uint64{1, 2}, 0,
			&raftpb.Message{Index: 2, LogTerm: 2, Entries: entries(3, 4, 4)},
			"index:4", []uint64{1, 2, 4, 4}, 0},
		{"an empty log takes the first entries", nil, 0,
			&raftpb.Message{Entries: entries(1, 1, 4)}, "index:2", []uint64{1, 4}, 0},
		{"a gap is rejected", []uint64{1, 2}, 0,
			&raftpb.Message{Index: 5, LogTerm: 2, Entries: entries(6, 4)},
			"index:5 reject hint:2/2", []uint64{1, 2}, 0},
		{"another term of the previous entry is rejected", []uint64{1, 2, 2}, 0,
			&raftpb.Message{Index: 3, LogTerm: 3, Entries: entries(4, 4)},
			"index:3 reject hint:2/3", []uint64{1, 2, 2}, 0},
		{"a rejection names the last entry that the logs may share", []uint64{1, 3, 3, 3}, 0,
			&raftpb.Message{Index: 4, LogTerm: 2, Entries: entries(5, 4)},
			"index:4 reject hint:1/1", []uint64{1, 3, 3, 3}, 0},
		{"a conflicting entry and all later ones are deleted", []uint64{1, 2, 2, 2}, 0,
			&raftpb.Message{Index: 1, LogTerm: 1, Entries: entries(2, 4)},
			"index:2", []uint64{1, 4}, 0},
		{"entries before the first conflict stay", []uint64{1, 2, 3, 3}, 0,
			&raftpb.Message{Index: 1, LogTerm: 1, Entries: entries(2, 2, 4, 4)},
			"index:4", []uint64{1, 2, 4, 4}, 0},
		{"without a conflict, later entries stay", []uint64{1, 2, 2, 2}, 0,
			&raftpb.Message{Index: 1, LogTerm: 1, Entries: entries(2, 2)},
			"index:2", []uint64{1, 2, 2, 2}, 0},
		{"an empty append deletes nothing", []uint64{1, 2, 2}, 0,
			&raftpb.Message{Index: 1, LogTerm: 1}, "index:1", []uint64{1, 2, 2}, 0},
		{"the leader's commit index is adopted", []uint64{1, 2, 2}, 1,
			&raftpb.Message{Index: 3, LogTerm: 2, Commit: 2}, "index:3", []uint64{1, 2, 2}, 2},
		{"the commit index ends at the last new entry", []uint64{1, 2, 2, 2}, 0,
			&raftpb.Message{Index: 1, LogTerm: 1, Entries: entries(2, 2), Commit: 4},
			"index:2", []uint64{1, 2, 2, 2}, 2},
		{"the commit index ends at the previous entry of an empty append", []uint64{1, 2, 2, 2}, 0,
			&raftpb.Message{Index: 2, LogTerm: 2, Commit: 4}, "index:2", []uint64{1, 2, 2, 2}, 2},
		{"the commit index does not decrease", []uint64{1, 2, 2}, 2,
			&raftpb.Message{Index: 2, LogTerm: 2, Entries: entries(3, 2), Commit: 1},
			"index:3", []uint64{1, 2, 2}, 2},
		{"a rejected append commits nothing", []uint64{1, 2, 2}, 0,
			&raftpb.Message{Index: 3, LogTerm: 4, Commit: 3}, "index:3 reject hint:2/3", []uint64{1, 2, 2}, 0},
		{"committed entries are acknowledged without a comparison", []uint64{1, 2, 2}, 2,
			&raftpb.Message{Index: 0, LogTerm: 0, Entries: entries(1, 1)}, "index:2 logterm:2", []uint64{1, 2, 2}, 2},
		{"only uncommitted entries are compared", []uint64{1, 2, 2}, 2,
			&raftpb.Message{Index: 0, Entries: entries(1, 1, 2, 4)}, "index:3", []uint64{1, 2, 4}, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startMember(t, stored{log: tt.log, term: 4, commit: tt.commit})
			tt.msg.Type, tt.msg.From, tt.msg.Term = raftpb.MsgApp, 2, 4
			assert.Equal(t, []string{"1->2 MsgAppResp term:4 " + tt.want}, l.receive(tt.msg))
			assert.Equal(t, tt.wantLog, l.terms())
			assert.Equal(t, tt.wantCommit, l.Status().Commit)
		})
	}
}

// The term of a compacted entry is unknown. It must not be treated as term 0.
func TestReplicationCompactedEntryMatchesNoTerm(t *testing.T) {
	t.Run("on a follower", func(t *testing.T) {
		l := startMember(t, stored{log: []uint64{1, 1, 1, 2, 2}, compacted: 3})
		l.handle()
		assert.Equal(t, []string{"1->2 MsgAppResp term:2 index:3 logterm:1"},
			l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 2, Index: 1, Entries: entries(2, 1)}))
		assert.Equal(t, []uint64{2, 2}, l.terms())
	})
	t.Run("on a leader", func(t *testing.T) {
		l := leaderWithSnapshot(t)
		l.allSent = nil
		for hint := range uint64(6) {
			l.receive(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2, Term: 3, Index: 6, Reject: true, RejectHint: hint})
			l.ReportSnapshot(2, raft.SnapshotFailure)
			l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2, Term: 3})
		}
		for _, m := range l.allSent {
			if m.Type == raftpb.MsgApp {
				assert.NotZero(t, m.LogTerm, "%v", m)
			}
		}
	})
}

// A heartbeat may commit only entries that were compared with the leader's log.
func TestReplicationHeartbeatCommitsComparedEntries(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1, 2, 2, 2}})
	l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 3, Commit: 3})
	assert.Zero(t, l.Status().Commit, "the leader may have other entries")
	l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 3, Index: 4, LogTerm: 2, Entries: entries(5, 3)},
		&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 3, Commit: 3})
	assert.Equal(t, uint64(3), l.Status().Commit)
}

// When a write is acknowledged, only the entries in that write become durable. Entries that have
// replaced them in the meantime must wait for their own write.
func TestReplicationLateWriteDoesNotCoverNewEntries(t *testing.T) {
	first := &raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 2, Index: 1, LogTerm: 1, Entries: entries(2, 2, 2, 2)}
	newTerm := &raftpb.Message{Type: raftpb.MsgVoteResp, From: 3, Term: 3, Reject: true} // only raises the term
	for _, tt := range []struct {
		name string
		msgs []*raftpb.Message // each causes one write
		want string
	}{
		{"replaced by other entries", []*raftpb.Message{
			{Type: raftpb.MsgApp, From: 3, Term: 3, Index: 1, LogTerm: 1, Entries: entries(2, 3, 3), Commit: 3},
		}, "1->3 MsgAppResp term:3 index:3"},
		// The ABA problem: the entries of the first write are replaced, and then written again.
		{"replaced, and received again", []*raftpb.Message{
			{Type: raftpb.MsgApp, From: 3, Term: 3, Index: 1, LogTerm: 1, Entries: entries(2, 3)},
			{Type: raftpb.MsgApp, From: 2, Term: 4, Index: 1, LogTerm: 1, Entries: entries(2, 2, 2), Commit: 3},
		}, "1->2 MsgAppResp term:4 index:3"},
		{"replaced by a snapshot", []*raftpb.Message{
			{Type: raftpb.MsgSnap, From: 3, Term: 3, Snapshot: snapshotOf(3, 4)},
		}, "1->3 MsgAppResp term:3 index:4"},
		// In these cases, the term has a write of its own, which ends before the write of the new
		// entries. The answer must still wait for the entries.
		{"replaced by other entries after the term", []*raftpb.Message{
			newTerm, {Type: raftpb.MsgApp, From: 3, Term: 3, Index: 1, LogTerm: 1, Entries: entries(2, 3, 3), Commit: 3},
		}, "1->3 MsgAppResp term:3 index:3"},
		{"replaced by a snapshot after the term", []*raftpb.Message{
			newTerm, {Type: raftpb.MsgSnap, From: 3, Term: 3, Snapshot: snapshotOf(3, 4)},
		}, "1->3 MsgAppResp term:3 index:4"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startMember(t, stored{log: []uint64{1}, commit: 1})
			l.handle()
			l.slow = true
			l.receive(first)
			for _, m := range tt.msgs {
				l.receive(m)
			}
			require.Len(t, l.writes, 1+len(tt.msgs))
			for range tt.msgs {
				l.finishWrites(1)
				assert.Empty(t, l.takeSent())
				for _, rd := range l.writes {
					assert.Empty(t, rd.CommittedEntries)
				}
			}
			l.finishWrites(1)
			assert.Equal(t, []string{tt.want}, l.takeSent())
		})
	}
	t.Run("entries of a former leader", func(t *testing.T) {
		l := startMember(t, stored{log: []uint64{1}}).become(raft.StateLeader) // it appends entry 2 of term 2
		l.ackAppends(2, 2, 3)
		l.slow = true
		require.NoError(t, l.Propose([]byte("x")))
		require.NoError(t, l.Propose([]byte("y")))
		l.handle()
		l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 3, Index: 2, LogTerm: 2, Entries: entries(3, 3), Commit: 3})
		require.NoError(t, l.AckAppend(l.writes[0].Mark))
		l.handle()
		for _, rd := range l.writes {
			for _, e := range rd.CommittedEntries {
				assert.LessOrEqual(t, e.Index, uint64(2), "entry 3 of term 3 is not durable")
			}
		}
	})
}

func TestReplicationRepairsFigure7(t *testing.T) {
	// §5.3: "a leader forces the followers' logs to duplicate its own".
	leader := []uint64{1, 1, 1, 4, 4, 5, 5, 6, 6, 6}
	c := clusterOf(t, map[uint64][]uint64{
		1: leader,
		2: {1, 1, 1, 4, 4, 5, 5, 6, 6},          // figure 7 (a)
		3: {1, 1, 1, 4},                         // figure 7 (b)
		4: {1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6},    // figure 7 (c)
		5: {1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7}, // figure 7 (d)
		6: {1, 1, 1, 4, 4, 4, 4},                // figure 7 (e)
		7: {1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3},    // figure 7 (f)
	}, 7)
	c.elect(1) // members 4 and 5 refuse their votes, but the others are a majority
	c.tick(2)
	for _, m := range c.members {
		assert.Equal(t, append(slices.Clone(leader), 8), termsOf(t, m.storage))
		assert.Equal(t, uint64(11), m.index, "all entries are applied")
	}
}

// repair is a cluster in which the log of member 3 ends differently from the log of the leader,
// member 1.
type repair struct {
	*cluster
	// rejected has the indexes at which member 3 rejected an append.
	rejected  map[uint64]bool
	snapshots int
	// repeated is the number of entries that the leader sent although member 3 had them.
	repeated int
	// disturb is called for every message of member 3, before its delivery.
	disturb func(m *raftpb.Message)
}

// newRepair returns a cluster in which member 3 needs its log repaired. The slices hold terms of
// entries. Members 1 and 2 have the log shared+leader, and member 3 has shared+follower.
func newRepair(t *testing.T, shared, leader, follower []uint64, term uint64) *repair {
	t.Helper()
	own, other := slices.Concat(shared, leader), slices.Concat(shared, follower)
	r := &repair{
		cluster:  clusterOf(t, map[uint64][]uint64{1: own, 2: own, 3: other}, term),
		rejected: map[uint64]bool{},
		disturb:  func(*raftpb.Message) {},
	}
	r.isolate(3)
	r.elect(1)
	var probe *raftpb.Message
	r.cut = func(m *raftpb.Message) bool {
		switch {
		case m.To == 3 && m.Type == raftpb.MsgApp:
			probe = m
		case m.To == 3 && m.Type == raftpb.MsgSnap:
			r.snapshots++
		case m.From == 3 && m.Type == raftpb.MsgAppResp && m.Reject:
			r.rejected[m.Index] = true
		case m.From == 3 && m.Type == raftpb.MsgAppResp && r.repeated == 0:
			r.repeated = max(0, len(shared)-int(probe.Index))
		}
		if m.From == 3 {
			r.disturb(m)
		}
		return false
	}
	return r
}

// run gives the leader three ticks to repair the log of member 3, and checks the result.
func (r *repair) run() {
	r.tick(3)
	require.Equal(r.t, raft.StateLeader, r.members[1].Status().RaftState)
	require.Equal(r.t, termsOf(r.t, r.members[2].storage), termsOf(r.t, r.members[3].storage))
	require.Equal(r.t, r.members[1].index, r.members[3].index, "all entries are applied")
}

func TestReplicationFindsConflictInFewRounds(t *testing.T) {
	// §5.3: "If desired, the protocol can be optimized to reduce the number of
	// rejected AppendEntries RPCs": hints skip whole terms, on both sides.
	var evens, odds []uint64
	for term := uint64(2); term < 202; term += 2 {
		evens = append(evens, terms(term, 100, term+1)...)
		odds = append(odds, terms(term+1, 100, term+2)...)
	}
	for _, tt := range []struct {
		name             string
		leader, follower []uint64 // the terms after 100 common entries
		most             int      // the largest number of rejections that is allowed
	}{
		{"the follower has many older terms", terms(1000, 10, 2000), terms(2, 10, 1000), 1},
		{"the follower has many newer terms", terms(2, 10, 1000), terms(1000, 10, 2000), 2},
		{"the follower has one newer term", terms(2, 10, 100), terms(1000, 1000, 1001), 2},
		{"the follower has one older term", terms(500, 10, 600), terms(2, 1000, 3), 2},
		{"the follower has no further entries", terms(2, 10, 100), nil, 1},
		{"the follower has twice as many entries", terms(2, 10, 100), terms(1000, 20, 1100), 2},
		{"the terms alternate, the follower's are older", odds, evens, 6},
		{"the terms alternate, the follower's are newer", evens, odds, 6},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRepair(t, terms(1, 100, 2), tt.leader, tt.follower, 3000)
			r.run()
			assert.LessOrEqual(t, len(r.rejected), tt.most)
		})
	}
}

// drawTails returns the terms of the last entries of two logs, a and b. No term occurs in both. The
// third result is higher than all terms in a and b.
func drawTails(t *rapid.T) (a, b []uint64, term uint64) {
	longest := rapid.SampledFrom([]int{1, 4, 200}).Draw(t, "longest")
	end := 10 + rapid.Uint64Range(0, 150).Draw(t, "terms")
	for term = 10; term < end; term++ {
		run := terms(term, rapid.IntRange(1, longest).Draw(t, "run"), term+1)
		if rapid.Bool().Draw(t, "is the leader's") {
			a = append(a, run...)
		} else {
			b = append(b, run...)
		}
	}
	return a, b, term
}

// The number of rejected appends is at most logarithmic in the number of conflicting entries,
// whatever their terms. This must also be true if the leader has compacted a part of its log, or
// gets repeated and late answers.
func TestReplicationRepairCostIsBounded(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		shared := terms(1, rapid.SampledFrom([]int{0, 1, 500}).Draw(rt, "run"), 1+rapid.Uint64Range(0, 8).Draw(rt, "shared"))
		leader, follower, term := drawTails(rt)
		r := newRepair(t, shared, leader, follower, term)
		if n := len(shared); n > 0 && rapid.Bool().Draw(rt, "compact") {
			m, upTo := r.members[1], rapid.Uint64Range(1, uint64(n)).Draw(rt, "up to")
			_, err := m.storage.CreateSnapshot(upTo, m.conf, nil)
			require.NoError(t, err)
			require.NoError(t, m.storage.Compact(upTo))
		}
		var sent []*raftpb.Message
		r.disturb = func(m *raftpb.Message) {
			sent = append(sent, m)
			if again := rapid.IntRange(0, 2*len(sent)).Draw(rt, "again"); again < len(sent) {
				require.NoError(t, r.members[1].Step(sent[again]))
				r.members[1].check()
			}
		}
		r.run()
		differ := float64(min(len(leader), len(follower)) + 1)
		require.Zero(t, r.snapshots)
		require.LessOrEqual(t, float64(len(r.rejected)), 2+math.Ceil(math.Log(differ)/math.Log(4)))
		require.LessOrEqual(t, float64(r.repeated), 3*differ+1)
	})
}

// A leader must not repeat an unanswered append once for every read.
//
// Each read causes a heartbeat. A slow follower answers all these heartbeats while it is still
// writing the append. To the leader, each such answer could look as if the append was lost.
func TestReplicationReadsDoNotRepeatAppends(t *testing.T) {
	l := startLeader(t, stored{})
	l.ReportUnreachable(2) // from now on, the leader probes member 2
	require.NoError(t, l.Propose([]byte("x")))
	l.takeSent()
	l.allSent = nil
	for range 100 {
		_, err := l.ReadIndex()
		require.NoError(t, err)
		l.ackHeartbeats(2)
	}
	repeated := 0
	for _, m := range l.allSent {
		if m.To == 2 && len(m.Entries) > 0 {
			repeated++
		}
	}
	assert.LessOrEqual(t, repeated, 1)
}

// On a slow link, many heartbeats are answered while one append is on its way.
func TestReplicationRepeatsProbeWithoutEntries(t *testing.T) {
	for _, tt := range []struct {
		name   string
		answer *raftpb.Message
		resent int
	}{
		{"the probe arrives", &raftpb.Message{Index: 4}, 0},
		{"only a repetition arrives", &raftpb.Message{Index: 2}, 2},
		{"the logs differ", &raftpb.Message{Index: 2, Reject: true}, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startMember(t, stored{log: []uint64{1, 1}}).become(raft.StateLeader)
			require.NoError(t, l.Propose(make([]byte, 1000)))
			takeAppends := func() (sizes []int) {
				for _, m := range l.allSent {
					if m.Type == raftpb.MsgApp && m.To == 2 {
						sizes = append(sizes, len(m.Entries))
					}
				}
				l.allSent = nil
				return sizes
			}
			for range 4 {
				l.ticks(1)
				l.ackHeartbeats(2)
			}
			require.Equal(t, []int{1, 2, 0, 0, 0}, takeAppends(), "only the empty entry of the term is sent twice")

			tt.answer.Type, tt.answer.From, tt.answer.Term = raftpb.MsgAppResp, 2, 2
			l.receive(tt.answer)
			require.Equal(t, []int{tt.resent}, takeAppends())
		})
	}
}

func TestReplicationAnswerToRepeatedProbeCoversItsEntries(t *testing.T) {
	for _, tt := range []struct {
		name        string
		term, acked uint64
	}{{"entries of this leader", 2, 3}, {"entries of an earlier leader may differ", 3, 1}} {
		t.Run(tt.name, func(t *testing.T) {
			f := startMember(t, stored{log: []uint64{1}, term: 2})
			f.slow = true
			f.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 2, Index: 1, LogTerm: 1, Entries: entries(2, 2, 2)})
			f.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: tt.term, Index: 1, LogTerm: 1})
			f.finishWrites(len(f.writes))
			require.Len(t, f.allSent, 1)
			require.Equal(t, tt.acked, f.allSent[0].Index)
		})
	}
}
