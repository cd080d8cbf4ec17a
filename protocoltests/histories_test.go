package protocoltests

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// contradiction is an append of a leader that has another entry 2 than a log of term 1.
func contradiction() *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgApp, From: 2, To: 1, Term: 3, Index: 2, LogTerm: 3}
}

// saveMark handles the last Ready of a member that has found a loss of data.
func (l *testMember) saveMark() {
	l.t.Helper()
	require.True(l.t, l.HasReady())
	rd, err := l.Ready()
	require.NoError(l.t, err)
	require.NotEqual(l.t, rd.HardState.GetTwoHistories(), rd.HardState.GetDataLoss(), "it has one of the marks")
	require.Equal(l.t, raft.Ready{HardState: rd.HardState, MustSync: true, Mark: rd.Mark}, rd, "it holds nothing but the mark")
	l.save(rd)
	l.Advance()
}

func (l *testMember) clearMark() {
	l.t.Helper()
	require.NoError(l.t, raft.ClearTwoHistories(l.disk, func(hs *raftpb.HardState) error { return l.disk.Save(nil, nil, hs) }))
}

func (l *testMember) requireNoStart() {
	l.t.Helper()
	_, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: l.disk.Clone()})
	require.ErrorIs(l.t, err, raft.ErrTwoHistories)
	require.ErrorContains(l.t, err, "ClearTwoHistories")
}

func TestTwoHistoriesSurviveRestart(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1, 1, 1}, commit: 2})
	l.receive(&raftpb.Message{Type: raftpb.MsgVote, From: 2, Term: 3, Index: 9, LogTerm: 2})
	l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 3, Index: 9, LogTerm: 2, Commit: 9}) // sets CatchUp
	require.ErrorIs(t, l.Step(contradiction()), raft.ErrTwoHistories)
	l.saveMark()
	l.requireNoStart()

	failure := errors.New("the disk fails")
	require.Equal(t, failure, raft.ClearTwoHistories(l.disk, func(*raftpb.HardState) error { return failure }))
	l.clearMark()
	require.NoError(t, raft.ClearTwoHistories(l.disk, func(*raftpb.HardState) error { return failure }), "it saves nothing without a mark")
	l.restart()
	s := l.Status()
	assert.Equal(t, []uint64{3, 2, 2, 3}, []uint64{s.Term, s.Vote, s.Commit, s.LastIndex})
	l.handle()
	require.NoError(t, l.Campaign(), "it does not wait for the entries of the rejected history")
}

// Figure 8: the leader of term 3 lacks entry 2, which a leader of term 4 has committed. The member learns of that
// commit from a request that does not raise its term.
func TestTwoHistoriesAreNotSuspectedOfDeposedLeader(t *testing.T) {
	for name, tt := range map[string]struct {
		request        raftpb.MessageType
		term, leader   uint64
		isTwoHistories bool
	}{
		"a pre-vote":                    {raftpb.MsgPreVote, 5, 3, false},
		"an ignored vote request":       {raftpb.MsgVote, 5, 3, false},
		"a leader of the sender's term": {raftpb.MsgPreVote, 5, 4, true},
		"no later term has begun":       {raftpb.MsgPreVote, 4, 3, true},
	} {
		t.Run(name, func(t *testing.T) {
			l := startMember(t, stored{log: []uint64{1, 2}, commit: 1})
			l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: tt.leader})
			l.receive(&raftpb.Message{Type: tt.request, From: 3, Term: tt.term, Index: 3, LogTerm: 3, Commit: 2, RejectHint: 2})
			require.Equal(t, []uint64{tt.leader, 2}, []uint64{l.Status().Term, l.Status().Commit})

			m := &raftpb.Message{Type: raftpb.MsgApp, From: 2, To: 1, Term: tt.leader, Index: 2, LogTerm: tt.leader}
			if !tt.isTwoHistories {
				require.Len(t, l.receive(m), 1)
				answer := l.allSent[len(l.allSent)-1]
				require.True(t, answer.Reject && answer.Term > tt.leader, "the leader must step down")
				m = &raftpb.Message{Type: raftpb.MsgApp, From: 2, To: 1, Term: answer.Term + 1, Index: 2, LogTerm: tt.leader}
			}
			require.ErrorIs(t, l.Step(m), raft.ErrTwoHistories)
		})
	}
}

// The last Ready lacks the entries that were not handed out yet, so it must not commit them.
func TestTwoHistoriesMarkCommitsNoUnsavedEntry(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1, 1, 1}, commit: 2})
	l.handle()
	require.NoError(t, l.Step(&raftpb.Message{Type: raftpb.MsgApp, From: 3, Term: 1, Index: 3, LogTerm: 1, Entries: entries(4, 1), Commit: 4}))
	require.ErrorIs(t, l.Step(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 3, Index: 4, LogTerm: 3}), raft.ErrTwoHistories)
	l.saveMark()
	l.clearMark()
	l.restart()
	assert.EqualValues(t, 2, l.Status().Commit)
}

// A loop that works in parallel ends at its first error. So it must get none before it has saved the mark.
func TestTwoHistoriesLetLoopReachTheMark(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1, 1, 1}, commit: 2})
	require.NoError(t, l.Step(&raftpb.Message{Type: raftpb.MsgApp, From: 3, Term: 1, Index: 3, LogTerm: 1, Entries: entries(4, 1)}))
	earlier, err := l.Ready()
	require.NoError(t, err)
	require.ErrorIs(t, l.Step(contradiction()), raft.ErrTwoHistories)
	last, err := l.Ready()
	require.NoError(t, err)

	require.NoError(t, l.AckAppend(earlier.Mark))
	conf, err := l.ApplyConfChange(changeOf(single(addVoter, 4)))
	require.NoError(t, err)
	assert.Equal(t, []uint64{1, 2, 3, 4}, conf.Voters)
	require.NoError(t, l.AckApply(2))
	require.NoError(t, l.Fetched(raft.FetchResult{}))
	l.TickN(100)
	l.Tick()
	require.False(t, l.HasReady())
	rd, err := l.Ready()
	require.NoError(t, err)
	assert.Equal(t, raft.Ready{Mark: last.Mark}, rd, "it sends no acknowledgement either")
	require.ErrorIs(t, l.Propose(nil), raft.ErrTwoHistories)

	require.NoError(t, l.AckAppend(last.Mark))
	requireStopped(t, l.RawNode, "two histories exist")
}

func TestTwoHistoriesStopNodeAfterTheMark(t *testing.T) {
	for name, saves := range map[string]bool{"it is saved": true, "Stop comes first": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startMember(t, stored{log: []uint64{1, 1, 1}, commit: 2})
				node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: l.disk})
				require.NoError(t, err)
				defer node.Stop()
				require.NoError(t, node.Step(t.Context(), contradiction()))
				synctest.Wait()
				rd := <-node.Ready()
				synctest.Wait()
				require.NoError(t, node.Err(), "the caller would stop its writer")
				if !saves {
					node.Stop()
					require.ErrorIs(t, node.Err(), raft.ErrTwoHistories)
					require.ErrorContains(t, node.Err(), "do not restart")
					return
				}
				l.save(rd)
				node.AckAppend(rd.Mark)
				<-node.Done()
				require.ErrorIs(t, node.Err(), raft.ErrTwoHistories)
				require.NotContains(t, node.Err().Error(), "do not restart")
				l.requireNoStart()
			})
		})
	}
}

func TestTwoLeadersOfOneTermStopMember(t *testing.T) {
	follower := func(t *testing.T) *testMember {
		l := startMember(t, stored{log: []uint64{1}, term: 2})
		l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 3, Term: 2})
		return l
	}
	leader := func(t *testing.T) *testMember { return startLeader(t, stored{log: []uint64{1}}) }
	afterSilence := func(start func(*testing.T) *testMember) func(*testing.T) *testMember {
		return func(t *testing.T) *testMember {
			l := start(t)
			l.ticks(40)
			require.Equal(t, raft.None, l.Status().Lead)
			return l
		}
	}
	for name, start := range map[string]func(*testing.T) *testMember{
		"a leader": leader, "a follower": follower,
		"a leader that has stepped down": afterSilence(leader), "a follower that has lost its leader": afterSilence(follower),
	} {
		for _, m := range []*raftpb.Message{
			{Type: raftpb.MsgHeartbeat},
			{Type: raftpb.MsgApp, Index: 1, LogTerm: 1, Entries: entries(2, 2)},
			{Type: raftpb.MsgSnap, Snapshot: snapshotOf(2, 9)},
		} {
			t.Run(name+"/"+m.Type.String(), func(t *testing.T) {
				l := start(t)
				require.EqualValues(t, 2, l.Status().Term)
				m.From, m.To = 2, 1
				for _, m.Term = range []uint64{1, 3} {
					require.NotErrorIs(t, l.Clone(l.disk.Clone(), nil).Step(m), raft.ErrDataLoss, "the leader of term %d", m.Term)
				}
				m.Term = 2
				require.ErrorIs(t, l.Step(m), raft.ErrTwoHistories)
				l.saveMark()
				requireStopped(t, l.RawNode, "two leaders in one term")
				l.requireNoStart()
			})
		}
	}
}

// A candidate that has lost follows the only leader of its term, also after a silence.
func TestTwoLeadersAreNotSuspectedByCandidate(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1}}).become(raft.StateCandidate)
	l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 2})
	l.ticks(40)
	l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 2})
	assert.EqualValues(t, 2, l.Status().Lead)
}

// Each member was bootstrapped as the only voter, with the other as a learner. The operator keeps the history of member 1.
func TestTwoLeadersStopAllMembersUntilOneIsCleared(t *testing.T) {
	var members []*testMember
	for _, id := range []uint64{1, 2} {
		members = append(members, startMember(t, stored{
			voters: []uint64{id}, learners: []uint64{3 - id}, log: []uint64{1}, config: func(c *raft.Config) { c.ID = id },
		}))
		members[id-1].ticks(20)
	}
	for i, l := range members {
		require.ErrorIs(t, l.Step(members[1-i].allSent[0]), raft.ErrTwoHistories)
		l.saveMark()
		l.requireNoStart()
	}
	kept := members[0]
	kept.clearMark()
	kept.restart()
	kept.ticks(20)
	require.NoError(t, kept.Propose([]byte("x")))
	kept.handle()
	assert.Equal(t, "x", string(kept.applied[len(kept.applied)-1].Data))
}

func TestLeaderReportsFollowerAheadOfIt(t *testing.T) {
	var log errorLog
	for _, config := range []func(*raft.Config){log.config, nil} {
		l := startLeader(t, stored{log: []uint64{1, 1}, config: config})
		pass := func(ticks int, index uint64, reject bool) {
			for range ticks {
				_ = l.step(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2, Term: 2, Index: index, Reject: reject})
				l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 3, Term: 2})
				l.ticks(1)
			}
		}
		pass(5, 3, false)
		pass(5, 200, true)
		require.Empty(t, l.Status().FollowerAhead, "the follower has all entries, or has rejected some")
		pass(1, 200, false)
		assert.Contains(t, l.Status().FollowerAhead, "member 2: the follower has committed index 200, but the leader's log ends at index 3")
		pass(1500, 200, false)
		assert.NotEmpty(t, l.Status().FollowerAhead)
		pass(30, 3, false)
		assert.Empty(t, l.Status().FollowerAhead)
	}
	assert.Equal(t, 2, log.count("a follower has committed more entries than this leader holds"))
	assert.Equal(t, 2, log.count("\n"))
}

// The leader's log has grown to the follower's commit index, but its append ends before that.
func TestLeaderDoesNotCountTheCommitOfAnotherHistory(t *testing.T) {
	for name, tt := range map[string]struct {
		follower []uint64
		commit   uint64
	}{
		"another history":    {follower: []uint64{1, 1, 1, 1}, commit: 3},
		"the same, the twin": {follower: []uint64{1, 1, 2, 2}, commit: 4},
	} {
		t.Run(name, func(t *testing.T) {
			l := startLeader(t, stored{log: []uint64{1, 1}})
			require.NoError(t, l.Propose([]byte("x")))
			l.handle()
			f := startMember(t, stored{log: tt.follower, commit: 4})
			require.NoError(t, f.Step(&raftpb.Message{Type: raftpb.MsgApp, From: 2, To: 1, Term: 2, Index: 2, LogTerm: 1}))
			rd, err := f.Ready()
			require.NoError(t, err)
			f.save(rd)
			f.Advance()
			next, err := f.Ready()
			require.NoError(t, err)
			responses := append(rd.Messages, next.Messages...)
			require.Len(t, responses, 1)

			responses[0].From, responses[0].To = 2, 1
			err = l.step(responses[0])
			assert.Equal(t, tt.commit, l.Status().Commit)
			assert.Equal(t, tt.commit < 4, err != nil)
			assert.Equal(t, tt.commit < 4, l.Status().FollowerAhead != "")
		})
	}
}
