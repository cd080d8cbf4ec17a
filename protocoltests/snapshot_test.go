package protocoltests

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
)

// These tests cover compaction (§7): when leaders send snapshots, and how followers install them.

func TestSnapshotInstall(t *testing.T) {
	// Figure 13, InstallSnapshot, receiver: "6. If existing log entry has same index
	// and term as snapshot's last included entry, retain log entries following it and
	// reply. 7. Discard the entire log. 8. Reset state machine using snapshot contents
	// (and load snapshot's cluster configuration)".
	for _, tt := range []struct {
		name      string
		log       []uint64
		commit    uint64
		snap      *raftpb.Snapshot
		installed bool
	}{
		{"the log is shorter", []uint64{1, 1}, 1, snapshotOf(3, 9), true},
		{"the log is empty", nil, 0, snapshotOf(3, 9), true},
		{"the log conflicts and is longer", []uint64{1, 1, 2, 2, 2}, 1, snapshotOf(3, 4), true},
		{"the last entry conflicts", []uint64{1, 1, 2, 2}, 1, snapshotOf(3, 4), true},
		{"the log has the entry and is longer", []uint64{1, 1, 3, 3, 3}, 1, snapshotOf(3, 4), false},
		{"the log ends with the entry", []uint64{1, 1, 3, 3}, 1, snapshotOf(3, 4), false},
		{"the entry is committed", []uint64{1, 1, 3, 3}, 4, snapshotOf(3, 4), false},
		{"a later entry is committed", []uint64{1, 1, 3, 3}, 4, snapshotOf(1, 2), false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startMember(t, stored{log: tt.log, commit: tt.commit, term: 3})
			l.handle()
			tt.snap.Metadata.ConfState.Voters = []uint64{1, 2, 3, 4}
			committed := max(tt.commit, tt.snap.Metadata.Index)
			response := fmt.Sprintf("1->2 MsgAppResp term:3 index:%d", committed)
			if committed > tt.snap.Metadata.Index {
				response += " logterm:3" // the term of the committed entry
			}
			assert.Equal(t, []string{response},
				l.receive(&raftpb.Message{Type: raftpb.MsgSnap, From: 2, Term: 3, Snapshot: tt.snap}))
			s := l.Status()
			assert.Equal(t, committed, s.Commit)
			assert.Equal(t, committed, s.Applied)
			if tt.installed {
				assert.Equal(t, []*raftpb.Snapshot{tt.snap}, l.snaps)
				assert.Equal(t, []uint64{1, 2, 3, 4}, s.Config.Voters)
				assert.Equal(t, committed+1, s.FirstIndex)
				assert.Empty(t, l.terms())
			} else {
				assert.Empty(t, l.snaps)
				assert.Equal(t, []uint64{1, 2, 3}, s.Config.Voters)
				assert.Equal(t, uint64(1), s.FirstIndex)
				assert.Equal(t, tt.log, l.terms())
			}
		})
	}
}

func TestSnapshotKeepsTermAndVote(t *testing.T) {
	l := startMember(t, stored{term: 8})
	l.receive(&raftpb.Message{Type: raftpb.MsgVote, From: 2, Term: 8})
	l.receive(&raftpb.Message{Type: raftpb.MsgSnap, From: 2, Term: 8, Snapshot: snapshotOf(3, 9)})
	assert.Equal(t, "term:8 vote:2 commit:9", raftpb.DescribeHardState(l.hard))
	l.restart()
	s := l.Status()
	assert.Equal(t, uint64(8), s.Term)
	assert.Equal(t, uint64(2), s.Vote)
	assert.Equal(t, uint64(9), s.Commit)
}

func TestSnapshotIsAppliedBeforeLaterEntries(t *testing.T) {
	l := startMember(t, stored{term: 3})
	l.slow = true
	l.receive(&raftpb.Message{Type: raftpb.MsgSnap, From: 2, Term: 3, Snapshot: snapshotOf(3, 9)},
		&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 3, Index: 9, LogTerm: 3, Entries: entries(10, 3, 3), Commit: 11})
	require.Len(t, l.writes, 1)
	assert.Equal(t, uint64(9), l.writes[0].Snapshot.Metadata.Index)
	assert.Len(t, l.writes[0].Entries, 2)
	l.finishWrites(1)
	assert.Empty(t, l.writes, "the snapshot is not applied yet")
	require.ErrorIs(t, l.Campaign(), raft.ErrCampaignRefused)
	require.NoError(t, l.AckApply(9))
	l.handle()
	require.Len(t, l.writes, 1)
	require.Len(t, l.writes[0].CommittedEntries, 2)
	assert.Equal(t, uint64(10), l.writes[0].CommittedEntries[0].Index)
	require.NoError(t, l.Campaign())
}

func TestSnapshotReplacesPendingSnapshot(t *testing.T) {
	first, second := snapshotOf(3, 9), snapshotOf(3, 20)
	second.Metadata.ConfState.Voters = []uint64{1, 2, 3, 4}
	for _, tt := range []struct {
		name string
		// These fields give the state of the first snapshot when the second one arrives.
		handed, written, applied bool
	}{
		{"not handed out", false, false, false},
		{"being written", true, false, false},
		{"written, being applied", true, true, false},
		{"applied, being written", true, false, true},
		{"written and applied", true, true, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := startMember(t, stored{log: []uint64{1, 1, 2}, term: 3, commit: 1})
			l.handle()
			l.slow = true
			require.NoError(t, l.step(&raftpb.Message{Type: raftpb.MsgSnap, From: 2, Term: 3, Snapshot: first}))
			if tt.handed {
				l.handle()
			}
			if tt.written {
				l.finishWrites(1)
			}
			if tt.applied {
				require.NoError(t, l.AckApply(9))
			}
			l.takeSent()
			l.receive(&raftpb.Message{Type: raftpb.MsgSnap, From: 2, Term: 3, Snapshot: second})
			for len(l.writes) > 0 {
				l.finishWrites(1)
			}
			sent := l.takeSent()
			require.NotEmpty(t, sent)
			assert.Equal(t, "1->2 MsgAppResp term:3 index:20", sent[len(sent)-1])
			if !tt.applied && tt.handed {
				require.NoError(t, l.AckApply(9))
				assert.NotEqual(t, []uint64{1, 2, 3, 4}, l.Status().Config.Voters, "the second snapshot is not applied yet")
			}
			require.NoError(t, l.AckApply(20))
			s := l.Status()
			assert.Equal(t, uint64(20), s.Applied)
			assert.Equal(t, uint64(21), s.FirstIndex)
			assert.Equal(t, []uint64{1, 2, 3, 4}, s.Config.Voters)
			require.NoError(t, l.CheckInvariants())
		})
	}
}

// leaderWithSnapshot returns a leader of term 3. Its log begins after a snapshot at index 5.
func leaderWithSnapshot(t *testing.T) *testMember {
	l := startMember(t, stored{log: []uint64{1, 1, 1, 2, 2, 2}, compacted: 5}).become(raft.StateLeader)
	l.ackAppends(7, 3)
	return l
}

// snapshotSent is the message that sends the snapshot of leaderWithSnapshot to member 2.
const snapshotSent = `1->2 MsgSnap term:3 commit:7 snapshot:{2/5 voters:[1 2 3] data:"past"} epoch:1`

func TestSnapshotProgressEnds(t *testing.T) {
	heartbeatResp := &raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2, Term: 3}
	for _, tt := range []struct {
		name  string
		event func(l *testMember) []string
		want  []string
		state progress.State
	}{
		{"reported as received: the next entries follow the next answer", func(l *testMember) []string {
			l.ReportSnapshot(2, raft.SnapshotFinish)
			return append(l.takeSent(), l.receive(heartbeatResp)...)
		}, []string{"1->2 MsgApp term:3 log:2/5 commit:7 entries:[2/6 empty, 3/7 empty] epoch:1"}, progress.Probe},
		{"reported as lost: it is sent again after the next answer", func(l *testMember) []string {
			l.ReportSnapshot(2, raft.SnapshotFailure)
			return append(l.takeSent(), l.receive(heartbeatResp)...)
		}, []string{snapshotSent}, progress.Snapshot},
		{"acknowledged without a report", func(l *testMember) []string { return l.ackAppends(5, 2) },
			[]string{"1->2 MsgApp term:3 log:2/5 commit:7 entries:[2/6 empty, 3/7 empty] epoch:1"}, progress.Replicate},
		{"a later entry is acknowledged", func(l *testMember) []string { return l.ackAppends(6, 2) },
			[]string{"1->2 MsgApp term:3 log:2/6 commit:7 entries:[3/7 empty] epoch:1"}, progress.Replicate},
		{"still in Snapshot: a compacted entry is acknowledged", func(l *testMember) []string { return l.ackAppends(4, 2) },
			nil, progress.Snapshot},
		{"still in Snapshot: an append is rejected", func(l *testMember) []string {
			return l.receive(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2, Term: 3, Index: 6, Reject: true})
		}, nil, progress.Snapshot},
		{"still in Snapshot: a report about another member", func(l *testMember) []string {
			l.ReportSnapshot(3, raft.SnapshotFinish)
			l.ReportSnapshot(9, raft.SnapshotFinish)
			return l.takeSent()
		}, nil, progress.Snapshot},
		{"still in Snapshot: the member is reported as unreachable", func(l *testMember) []string {
			l.ReportUnreachable(2)
			return l.takeSent()
		}, nil, progress.Snapshot},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := leaderWithSnapshot(t)
			l.receive(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2, Term: 3, Index: 6, Reject: true})
			require.Equal(t, progress.Snapshot, progressOf(t, l.RawNode, 2).State)
			assert.Equal(t, tt.want, tt.event(l))
			assert.Equal(t, tt.state, progressOf(t, l.RawNode, 2).State)
		})
	}
}

// A follower that was sent a snapshot must catch up, whatever happens to the call of ReportSnapshot.
// The report may be missing, come before or after the follower's answer, or contradict that answer.
func TestSnapshotReportInAnyOrder(t *testing.T) {
	for _, report := range []raft.SnapshotStatus{0, raft.SnapshotFinish, raft.SnapshotFailure} {
		for _, before := range []bool{true, false} {
			l := leaderWithSnapshot(t)
			l.receive(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2, Term: 3, Index: 6, Reject: true})
			require.Equal(t, progress.Snapshot, progressOf(t, l.RawNode, 2).State)
			if before && report != 0 {
				l.ReportSnapshot(2, report)
			}
			l.ackAppends(5, 2)
			if !before && report != 0 {
				l.ReportSnapshot(2, report)
			}
			l.ticks(1)
			l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2, Term: 3})
			l.ackAppends(7, 2)
			pr := progressOf(t, l.RawNode, 2)
			assert.Equal(t, progress.Replicate, pr.State, "report %v, before the answer: %v", report, before)
			assert.Equal(t, uint64(7), pr.Match)
		}
	}
}

// If a storage has no snapshot yet, the leader asks again after the next tick.
func TestSnapshotIsNotAvailableYet(t *testing.T) {
	for name, err := range map[string]error{
		"an error": raft.ErrSnapshotTemporarilyUnavailable, "neither snapshot nor error": nil,
	} {
		t.Run(name, func(t *testing.T) {
			l := startMember(t, stored{log: []uint64{1, 1, 1, 2, 2, 2}, compacted: 5})
			asked := 0
			s := fake(l.disk)
			s.OnSnapshot = func() (*raftpb.Snapshot, error) { asked++; return nil, err }
			l.conf.Storage = s
			l.restart()
			asked = 0
			l.become(raft.StateLeader)
			l.ackAppends(7, 3)
			for range 3 {
				assert.Empty(t, l.receive(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2, Term: 3, Index: 6, Reject: true}))
				assert.Equal(t, progress.Probe, progressOf(t, l.RawNode, 2).State)
				l.ticks(1)
				assert.Empty(t, l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2, Term: 3}))
			}
			for range 10 {
				require.NoError(t, l.Propose([]byte("x")))
			}
			assert.LessOrEqual(t, asked, 4, "the leader asks for a snapshot at most once per tick")
			s.OnSnapshot = l.disk.Snapshot
			sent := append(l.ticks(1), l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2, Term: 3})...)
			assert.Contains(t, strings.Join(sent, "\n"), "1->2 MsgSnap term:3")
		})
	}
}

func TestSnapshotIsNotSentToSilentMember(t *testing.T) {
	l := leaderWithSnapshot(t)
	for range 2 {
		l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 3, Term: 3})
		l.ticks(10)
	}
	require.False(t, progressOf(t, l.RawNode, 2).RecentActive)
	require.NoError(t, l.Propose([]byte("x")))
	for _, sent := range l.takeSent() {
		assert.NotContains(t, sent, "MsgSnap")
	}
	sent := append(l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2, Term: 3}),
		l.receive(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2, Term: 3, Index: 6, Reject: true})...)
	assert.Contains(t, sent, snapshotSent, "the snapshot is sent when the member answers again")
}

// The caller sends these messages after the writes that it knows of. So it must know of the snapshot first.
func TestSnapshotIsAcknowledgedEarlyOnlyAfterItsReady(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1, 1, 1, 1, 1, 1}})
	l.slow = true
	l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 2})
	require.NoError(t, l.step(&raftpb.Message{Type: raftpb.MsgSnap, From: 2, Term: 2, Snapshot: snapshotOf(2, 5)}))
	require.Empty(t, l.TakeAcks())
	l.handle()
	acks := l.TakeAcks()
	require.Len(t, acks, 1)
	require.Equal(t, "1->2 MsgAppResp term:2 index:5", raftpb.DescribeMessage(acks[0]))
}
