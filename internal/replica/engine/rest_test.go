package engine

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// newLeaderAtRest returns a leader whose group rests, and a function that lets one tick pass.
func newLeaderAtRest(t *testing.T) (m *engineMember, tick func()) {
	m = newEngineMember(t)
	m.engine.cfg.Rests = true
	m.append(3)
	m.lead()
	m.in.Frames = append(m.in.Frames, wire.Frame{From: 2, Kind: wire.FrameMessage, Message: &raftpb.Message{
		Type: raftpb.MsgAppResp, From: 2, To: 1, Term: 6, Index: m.g.rn.BasicStatus().LastIndex,
	}})
	tick = func() {
		m.in.Ticked = true
		m.in.Frames = append(m.in.Frames, wire.Frame{From: 2, Kind: wire.FrameAlive, Numbers: wire.Numbers{2: aliveShares}})
		m.settle()
	}
	for range 5 * ElectionTicks {
		tick()
	}
	require.True(t, m.g.rest.resting)
	return m, tick
}

// After a long rest, a handover must still get a whole election timeout. The ticks that passed
// during the rest must not count towards that timeout.
func TestLeaderAtRestHandsOver(t *testing.T) {
	m, tick := newLeaderAtRest(t)
	m.event(func(e *Engine) { e.Transfer(m.g, 2) })
	for range ElectionTicks - 1 {
		tick()
		require.EqualValues(t, 2, m.g.rn.BasicStatus().LeadTransferee)
	}
}

// A handover needs ticks to time out. Otherwise the next command would have to wait for that.
func TestLeaderDoesNotRestDuringAHandover(t *testing.T) {
	m, tick := newLeaderAtRest(t)
	m.event(func(e *Engine) { e.Transfer(m.g, 2) })
	for range 4 * ElectionTicks {
		if !m.g.rest.resting {
			answer := &raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2, To: 1, Term: 6}
			m.in.Frames = append(m.in.Frames, wire.Frame{From: 2, Kind: wire.FrameMessage, Message: answer})
		}
		tick()
	}
	require.Zero(t, m.g.rn.BasicStatus().LeadTransferee)
	require.True(t, m.g.rest.resting)
}

// The message that commits an entry may also ask the member to rest. A removed member needs ticks in order to end,
// and a restore needs them to repeat a failed write of its file.
func TestLastEntryMayEndTheRest(t *testing.T) {
	removal, err := proto.Marshal(membership.Change(raftpb.ConfChangeRemoveNode, 1, membership.ChangeDetails{}))
	require.NoError(t, err)
	for name, tt := range map[string]struct {
		entry *raftpb.Entry
		rests bool
	}{
		"an empty entry": {&raftpb.Entry{Term: 5, Index: 4}, true},
		"its removal":    {&raftpb.Entry{Term: 5, Index: 4, Type: raftpb.EntryConfChangeV2, Data: removal}, false},
		"a restore":      {&raftpb.Entry{Term: 5, Index: 4, Data: wire.Piece{ID: 7}.Encode()}, false},
	} {
		t.Run(name, func(t *testing.T) {
			m := newEngineMember(t)
			m.engine.cfg.Rests = true
			m.append(3)
			m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 3, LogTerm: 5, Commit: 3, Entries: []*raftpb.Entry{tt.entry}})
			m.settle()
			m.g.health.LeaderReached(3, m.engine.now)
			m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 4, LogTerm: 5, Commit: 4, NoAck: true})
			m.in.Frames[0].Kind = wire.FrameRest
			m.settle()
			require.EqualValues(t, 4, m.g.applying.index)
			require.Equal(t, tt.rests, m.g.rest.resting)
		})
	}
}

// A leader that has just been deposed must not let its group rest. A resting member gets no ticks,
// so it could not campaign if the candidate fails. Here the vote request and a tick arrive in the
// same step.
func TestLeaderThatIsDeposedDoesNotRest(t *testing.T) {
	m, tick := newLeaderAtRest(t)
	m.in.Frames = append(m.in.Frames, wire.Frame{From: 2, Kind: wire.FrameMessage, Message: &raftpb.Message{
		Type: raftpb.MsgVote, From: 2, To: 1, Term: 7, Index: m.g.rn.BasicStatus().LastIndex, LogTerm: 6, Context: []byte("CampaignTransfer"),
	}})
	tick()
	require.EqualValues(t, 7, m.g.rn.BasicStatus().Term)
	require.False(t, m.g.rest.resting)
}

// A member must not forget its new leader when the old leader's host falls silent. Here the new
// leader's first heartbeat arrives in the same step in which the old leader's host becomes silent.
func TestLeaderIsKeptWhenTheLastOneIsSilent(t *testing.T) {
	members := map[uint64]string{1: "a:1", 2: "a:2", 3: "a:3"}
	m := startEngineMember(t, members, founded(members))
	m.settle()
	m.engine.cfg.Rests = true
	m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 3, LogTerm: 1, Commit: 4, Entries: []*raftpb.Entry{{Term: 5, Index: 4}}})
	m.settle()
	m.g.health.LeaderReached(4, m.engine.now)
	m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 4, LogTerm: 5, Commit: 4, NoAck: true})
	m.in.Frames[0].Kind = wire.FrameRest
	m.settle()
	require.True(t, m.g.rest.resting)
	for range silentAfter - 1 {
		m.in.Ticked = true
		m.settle()
	}
	require.False(t, m.engine.neighbour[2].Silent())
	m.in.Ticked = true
	m.in.Frames = []wire.Frame{{From: 3, Kind: wire.FrameMessage, Message: &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 3, To: 1, Term: 6}}}
	m.settle()
	require.True(t, m.engine.neighbour[2].Silent())
	require.EqualValues(t, 3, m.g.leader.id)
}

// If two hosts are paused together again and again, the idle one counts more ticks than the busy one.
// The busy one must then send extra signs of life, or the idle one would take it for silent.
func TestTicksAfterAPause(t *testing.T) {
	for _, tt := range []struct {
		name        string
		awake       bool
		silentIn    uint64 // the ticks until the neighbour counts as silent, which wakes the group
		pause, want uint64
		saysAlive   bool
	}{
		{name: "awake, within a tick", awake: true, silentIn: silentAfter},
		{name: "awake, on time", awake: true, silentIn: silentAfter, pause: 1, want: 1},
		{name: "awake, late", awake: true, silentIn: silentAfter, pause: 2, want: 1, saysAlive: true},
		{name: "resting, on time", silentIn: silentAfter, pause: AliveTicks, want: AliveTicks},
		{name: "resting, late", silentIn: silentAfter, pause: 100, want: AliveTicks, saysAlive: true},
		{name: "a tick wakes the group", silentIn: 2, pause: AliveTicks, want: 2, saysAlive: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m, tick := newLeaderAtRest(t)
			e := m.engine
			for e.now%AliveTicks != 0 { // so that the next tick sends no regular sign of life
				tick()
			}
			e.neighbour[2].Heard(e.now + tt.silentIn - silentAfter)
			if tt.awake {
				m.g.wake()
			}
			var in Input
			before := e.now
			e.CatchUp(&in, tt.pause, func(*Output) {})
			assert.Equal(t, tt.want, e.now-before+oneIf(in.Ticked))
			sent := 0
			for _, f := range e.Step(&Input{Events: in.Events}).Frames {
				sent += len(f.Bytes)
			}
			assert.Equal(t, tt.saysAlive, sent > 0)
		})
	}
}
