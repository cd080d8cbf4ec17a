package protocoltests

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftpb"
)

// errorLog collects what a member logs at level Error.
type errorLog struct{ strings.Builder }

func (e *errorLog) config(c *raft.Config) {
	c.Logger = slog.New(slog.NewTextHandler(e, &slog.HandlerOptions{Level: slog.LevelError}))
}

func (e *errorLog) count(text string) int { return strings.Count(e.String(), text) }

func TestStallOfVoterThatMayNotCampaign(t *testing.T) {
	var log errorLog
	l := lagging(t, stored{config: log.config})
	l.ticks(40)
	assert.Empty(t, log.String()+l.Status().CannotCampaign, "an election may take that long")
	clone := l.Clone(nil, nil)
	l.ticks(1500)
	assert.Equal(t, 2, log.count("may not campaign"))
	assert.Contains(t, log.String(), "CatchUp 0")
	assert.Contains(t, l.Status().CannotCampaign, "this member must first catch up")
	assert.Empty(t, clone.Status().CannotCampaign)
	l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 3})
	assert.Empty(t, l.Status().CannotCampaign, "a leader will send the entries")
}

func TestStallWithoutLeaderIsLoggedOnce(t *testing.T) {
	var log errorLog
	l := startMember(t, stored{term: 1, config: func(c *raft.Config) {
		c.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}})
	for outages := range 2 {
		l.Skip(10000)
		l.TickN(10000)
		l.ticks(80)
		require.Equal(t, outages, log.count("\n"), "neither a pause nor a slow election is a long outage")
		l.ticks(5000)
		require.Equal(t, outages+1, log.count("wins no election"))
		l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 1})
	}
}

func TestOutageLogsItsBeginningAndItsEnd(t *testing.T) {
	for name, tt := range map[string]struct {
		config  func(*raft.Config)
		timeout func(l *testMember)
	}{
		"no response":       {func(*raft.Config) {}, func(l *testMember) { l.ticks(20) }},
		"without pre-votes": {noPreVote, func(l *testMember) { l.ticks(20) }},
		"rejected pre-votes": {func(*raft.Config) {}, func(l *testMember) {
			l.ticks(20)
			l.receive(&raftpb.Message{Type: raftpb.MsgPreVoteResp, From: 2, Term: l.Status().Term, Reject: true})
			l.receive(&raftpb.Message{Type: raftpb.MsgPreVoteResp, From: 3, Term: l.Status().Term, Reject: true})
		}},
		"a candidate that hears no votes": {noCheckQuorum, func(l *testMember) {
			l.receive(&raftpb.Message{Type: raftpb.MsgVote, From: 2, Term: l.Status().Term + 1})
		}},
		"rare proposals": {func(*raft.Config) {}, func(l *testMember) {
			l.ticks(40)
			require.ErrorIs(t, l.Propose([]byte("x")), raft.ErrProposalDropped)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var log errorLog
			l := startMember(t, stored{term: 1, config: func(c *raft.Config) {
				tt.config(c)
				c.Logger = slog.New(slog.NewTextHandler(&log, nil))
			}})
			for outage := range 2 {
				before := log.count("\n")
				for range 200 {
					tt.timeout(l)
				}
				assert.InDelta(t, 10, log.count("\n")-before, 1, "ten lines, and perhaps the warning")
				l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: l.Status().Term + 1})
				assert.Equal(t, outage+1, log.count("following a leader"))
			}
		})
	}
}

func TestStallForMissingEntriesIsReportedWhileApplying(t *testing.T) {
	l := lagging(t, stored{})
	for range 100 {
		hooks.Of(l.RawNode).ExcuseApply()
		l.ticks(1)
	}
	assert.Contains(t, l.Status().CannotCampaign, "this member must first catch up")
}

func TestStallEndsWithCampaign(t *testing.T) {
	l := startMember(t, stored{log: []uint64{1, 1}})
	l.slow = true
	l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: 1, Index: 2, LogTerm: 1, Entries: removalsOf(t, 1, 3), Commit: 3})
	l.ticks(100)
	require.Contains(t, l.Status().CannotCampaign, "the committed configuration change at index 3 must first be applied")
	l.slow = false
	l.finishWrites(len(l.writes))
	l.Advance()
	require.NoError(t, l.Campaign())
	assert.Empty(t, l.Status().CannotCampaign)
}

func TestStallIsNotReportedWithoutCause(t *testing.T) {
	for name, p := range map[string]stored{
		"a learner never campaigns": {voters: []uint64{2, 3}, learners: []uint64{1}},
		"a voter that is cut off":   {},
	} {
		var log errorLog
		p.config = log.config
		l := startMember(t, p)
		l.ticks(200)
		assert.Empty(t, log.String()+l.Status().CannotCampaign, name)
	}
}

func TestStallOfMemberThatRefusesItsLeader(t *testing.T) {
	for want, m := range map[string]*raftpb.Message{
		"removed and added again":   {Type: raftpb.MsgApp, From: 2, Epoch: 1},
		"entry 5 follows entry 0":   {Type: raftpb.MsgApp, From: 2, Entries: entries(5, 1)},
		"the snapshot's index (0)":  {Type: raftpb.MsgSnap, From: 2},
		"addressed to member 7":     {Type: raftpb.MsgApp, From: 2, To: 7},
		"this member has lost data": {Type: raftpb.MsgHeartbeat, From: 2, Commit: 9},
	} {
		t.Run(want, func(t *testing.T) {
			var log errorLog
			l := startMember(t, stored{config: log.config})
			m.Term = 1
			pass := func(ticks int, refused bool) {
				for range ticks {
					l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 1, Epoch: 2})
					if refused {
						require.ErrorIs(t, l.step(m), raft.ErrMalformed)
					}
					l.ticks(1)
				}
			}
			pass(5, true)
			pass(100, false)
			assert.Empty(t, l.Status().RefusesLeader, "a few late messages are no stall")
			assert.Zero(t, log.count("keeps refusing"))
			pass(1500, true)
			assert.Contains(t, l.Status().RefusesLeader, want)
			assert.Equal(t, 2, log.count("keeps refusing"))
			assert.LessOrEqual(t, log.count("\n"), 5)
			pass(30, false)
			assert.Empty(t, l.Status().RefusesLeader)
		})
	}
}

func TestProposalsWithoutLeaderAreLoggedSparingly(t *testing.T) {
	var log errorLog
	node, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: logOfChanges(t, 0), Logger: slog.New(slog.NewTextHandler(&log, nil))})
	require.NoError(t, err)
	proposeFor := func(ticks int) (logged int) {
		for range ticks {
			droppedFor(t, raft.DropNoLeader, node.Propose([]byte("x")))
			node.Skip(1) // starts no election
		}
		return log.count("dropping proposals, because no leader is known")
	}
	assert.Equal(t, 1, proposeFor(1), "the first drop")
	assert.Equal(t, 1, proposeFor(900), "further drops")
	assert.Equal(t, 2, proposeFor(200), "after 100 election timeouts")
	node.Skip(30)
	assert.Equal(t, 3, proposeFor(1), "after a pause")
	require.NoError(t, node.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 2}))
	node.Skip(30)
	require.NoError(t, node.Propose([]byte("x")))
	assert.Equal(t, 3, log.count("dropping"), "with a leader")
}
