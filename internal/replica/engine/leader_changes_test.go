package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A new leader must check a change before the change gets into the log. This includes the moment
// when package raft has already made the member the leader, but g.leader.isSelf is still false.
func TestMembershipChangeIsCheckedByNewLeader(t *testing.T) {
	m := startEngineMember(t, map[uint64]string{1: "a:1"}, nil)
	change := NewChange(membership.Change(raftpb.ConfChangeAddLearnerNode, 1, membership.Candidate(1, "a:1", 0)))
	var judged []refusal
	for range 20 {
		m.write()
		m.event(func(*Engine) {
			require.NoError(t, m.g.acknowledge()) // makes the member lead, while m.g.leader.isSelf is still false
			judged = append(judged, m.g.judge(change.change))
		})
		m.in.Ticked = true
		m.step()
	}
	require.True(t, m.g.leader.isSelf)
	assert.Contains(t, judged, tryAgain)
	assert.Equal(t, RefusedKnown, m.g.judge(change.change))
}

func TestMembershipLeaderRefusesInvalidChanges(t *testing.T) {
	m := startEngineMember(t, map[uint64]string{1: "a:1"}, nil)
	for range 20 {
		m.in.Ticked = true
		m.step()
		m.write()
	}
	require.True(t, m.g.leader.isSelf)
	const add = raftpb.ConfChangeAddLearnerNode
	for name, tt := range map[string]struct {
		kind    raftpb.ConfChangeType
		id      uint64
		details membership.ChangeDetails
		want    refusal
	}{
		"add a member":                   {add, 2, membership.Candidate(2, "a:2", 0), accepted},
		"add a known one":                {add, 1, membership.Candidate(1, "a:2", 0), RefusedKnown},
		"add one at the same address":    {add, 2, membership.Candidate(2, "a:1", 0), refusedAddress},
		"replace one at its address":     {add, 2, membership.Candidate(2, "a:1", 1), accepted},
		"remove an unknown one":          {raftpb.ConfChangeRemoveNode, 2, membership.ChangeDetails{}, RefusedUnknown},
		"remove the last voter":          {raftpb.ConfChangeRemoveNode, 1, membership.ChangeDetails{}, refusedLast},
		"remove the last voter by force": {raftpb.ConfChangeRemoveNode, 1, membership.ChangeDetails{Force: true}, refusedLast},
	} {
		t.Run(name, func(t *testing.T) {
			change := NewChange(membership.Change(tt.kind, tt.id, tt.details))
			assert.Equal(t, tt.want, m.g.judge(change.change))
		})
	}
	unreadable := membership.Change(add, 2, membership.ChangeDetails{})
	unreadable.Context = append(make([]byte, wire.TagSize), '[')
	assert.Equal(t, refusedIllegal, m.g.judge(unreadable), "in the log, it would stop all members")
}

// A follower may apply a change before the leader does, and its caller may then ask for the next one.
func TestMembershipLeaderRefusesNothingByOutdatedMembers(t *testing.T) {
	m := startEngineMember(t, map[uint64]string{1: "a:1"}, nil)
	for range 20 {
		m.in.Ticked = true
		m.step()
		m.write()
	}
	add := NewChange(membership.Change(raftpb.ConfChangeAddLearnerNode, 2, membership.Candidate(2, "a:2", 0)))
	move := NewChange(membership.Change(raftpb.ConfChangeUpdateNode, 2, membership.ChangeDetails{Addresses: map[uint64]string{2: "b:2"}}))
	require.Equal(t, RefusedUnknown, m.g.judge(move.change))

	m.event(func(e *Engine) {
		require.Equal(t, accepted, m.g.proposeOwn(add.change))
		e.touch(m.g)
	})
	m.step()
	m.write()
	m.step()
	require.Greater(t, m.g.rn.BasicStatus().Commit, m.g.Handed(), "the change waits until the commit index is durable")
	assert.Equal(t, tryAgain, m.g.judge(move.change))
	m.settle()
	assert.Equal(t, accepted, m.g.judge(move.change))
	assert.Equal(t, RefusedKnown, m.g.judge(add.change))
}

func TestLeaderJudgesForwardedProposals(t *testing.T) {
	command, unreadable := &raftpb.Entry{}, &raftpb.Entry{Type: raftpb.EntryConfChangeV2, Data: []byte{0xff}}
	for name, tt := range map[string]struct {
		from  uint64
		entry *raftpb.Entry
		full  error // on the leader, which is one of two voters
		want  error
	}{
		"a command":            {2, command, nil, nil},
		"of a removed member":  {3, command, nil, refusedSender},
		"with a full disk":     {2, command, base.ErrFull, refusedFull},
		"an unreadable change": {2, unreadable, nil, refusedIllegal},
	} {
		g := newRetainingLeader(t).g
		g.members = &membership.Membership{Conf: &raftpb.ConfState{Voters: []uint64{1, 2}}, Removed: map[uint64]string{3: "a:3"}}
		g.engine.SetFull(tt.full)
		assert.Equal(t, tt.want, g.judgeForwarded(&raftpb.Message{From: tt.from, Entries: []*raftpb.Entry{tt.entry}}), name)
	}
}

// The handover would time out, and the leader would accept no commands until then.
func TestLeaderIgnoresForwardedHandoverToSilentMember(t *testing.T) {
	for silence, transferee := range map[uint64]uint64{0: 3, ElectionTicks: 0} {
		m := newRetainingLeader(t)
		m.engine.now += silence
		m.g.step(&wire.Frame{From: 2, Kind: wire.FrameMessage, Message: &raftpb.Message{Type: raftpb.MsgTransferLeader, From: 3, To: 1, Term: 6}})
		assert.Equal(t, transferee, m.g.rn.BasicStatus().LeadTransferee)
	}
}

// A member that replays its log may know of a removal, but not of the return after it.
func TestMembershipOnlyALeaderCallsAProposerRemoved(t *testing.T) {
	m := newEngineMember(t)
	m.g.members = &membership.Membership{Removed: map[uint64]string{2: "a:2"}}
	assert.Equal(t, tryAgain, m.g.judgeForwarded(&raftpb.Message{From: 2}))
	m.g.leader.isSelf = true
	assert.Equal(t, refusedSender, m.g.judgeForwarded(&raftpb.Message{From: 2}))
}

func TestFollowerKeepsTheLastIntactStateUnderALeaderOfTheLastRelease(t *testing.T) {
	for name, tt := range map[string]struct {
		current, flawed, force bool // of the leader, and of the change
		want                   refusal
	}{
		"the leader is flawed": {flawed: true, want: refusedLastCopy},
		"it is intact":         {want: accepted},
		"by force":             {flawed: true, force: true, want: accepted},
		"it makes the check":   {flawed: true, current: true, want: accepted},
	} {
		m := newEngineMember(t)
		m.engine.greeted(&wire.Remote{ID: 2, DirID: testDirOf(2), Current: tt.current})
		require.NoError(t, m.g.rn.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 5}))
		removal := membership.Change(raftpb.ConfChangeRemoveNode, 1, membership.ChangeDetails{Force: tt.force})
		got := m.g.judge(removal)
		if got == tryAgain {
			status := Status{ID: 2, Flawed: tt.flawed, Answer: &health.Answer{}}
			m.g.census.told(statusAnswer{Survey: m.g.census.id + 1, Status: status})
			require.Equal(t, tryAgain, m.g.judge(removal), "an earlier response proves nothing")
			m.g.census.told(statusAnswer{Survey: m.g.census.id, Status: status})
			got = m.g.judge(removal)
		}
		assert.Equal(t, tt.want, got, name)
	}
}

func TestKindOfCopy(t *testing.T) {
	for name, tt := range map[string]struct {
		said Status
		want copyKind
	}{
		"no response": {Status{}, copyUnknown},
		"intact":      {Status{Answer: &health.Answer{Signs: health.SlowDisk}}, copyIntact},
		"flawed":      {Status{Answer: &health.Answer{}, Flawed: true}, copyCorrupt},
		"damaged":     {Status{Answer: &health.Answer{Signs: health.Damaged | health.NoState}}, copyCorrupt},
		"no state":    {Status{Answer: &health.Answer{Signs: health.NoState}}, copyLacking},
		"diverged":    {Status{Answer: &health.Answer{}, Members: []MemberStatus{{ID: 2, Diverged: true}}}, copyLacking},
	} {
		g := newEngineMember(t).g
		g.census = &census{answers: map[uint64]Status{2: tt.said}}
		v := g.facts()
		assert.Equal(t, tt.want, g.copyOf(v, v.Member(2)), name)
	}
}

// A follower of 0.14 knows nothing of a split, and would acknowledge the command.
func TestLeaderOfAFormerClusterTakesNoForwardedCommand(t *testing.T) {
	g := newRetainingLeader(t).g
	proposal := &raftpb.Message{From: 2, Entries: []*raftpb.Entry{{}}}
	require.NoError(t, g.judgeForwarded(proposal))
	g.engine.cfg.Tick = time.Second
	g.engine.MetAfterRecovery(3, false)
	require.Equal(t, tryAgain, g.judgeForwarded(proposal))
}
