package engine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// newHeir returns member 1, which has just heard leader 2 in term 5. Its log has an entry of term 1 for each voter.
func newHeir(t *testing.T, voters uint64) *engineMember {
	members := map[uint64]string{}
	for id := range voters {
		members[id+1] = fmt.Sprint("a:", id+1)
	}
	m := startEngineMember(t, members, founded(members))
	m.settle()
	for _, term := range []uint64{4, 5} { // each term draws a timeout, and the first is too short for these tests
		heartbeat := &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: term}
		m.in.Frames = append(m.in.Frames, wire.Frame{From: 2, Kind: wire.FrameMessage, Message: heartbeat})
	}
	m.settle()
	return m
}

// orphan is the report of a member. It arrives after a tick, and shows so many entries more than member 1 has.
type orphan struct{ from, tick, more uint64 }

func (m *engineMember) hearOrphan(o orphan) {
	numbers := wire.Numbers{5, 1, m.g.rn.BasicStatus().LastIndex + o.more}
	m.in.Frames = append(m.in.Frames, wire.Frame{From: o.from, Kind: wire.FrameOrphaned, Numbers: numbers})
	m.step()
}

func (m *engineMember) campaigns() bool {
	return m.g.rn.BasicStatus().RaftState == raft.StatePreCandidate
}

func TestSuccessionOfASilentLeader(t *testing.T) {
	const timeout = 15 // the random one is 14 with the seed of these tests, and a group skips its first tick
	for name, test := range map[string]struct {
		voters      uint64
		reports     []orphan
		largeFrames bool
		heartbeatAt uint64
		campaignsAt uint64
	}{
		"the other notices first": {voters: 3, reports: []orphan{{from: 3, tick: 8}}, campaignsAt: 10},
		"the other notices later": {voters: 3, reports: []orphan{{from: 3, tick: 12}}, campaignsAt: 12},
		"no report":               {voters: 3, campaignsAt: timeout},
		"an old report":           {voters: 3, reports: []orphan{{from: 3, tick: 2}}, campaignsAt: timeout},
		"a longer log":            {voters: 3, reports: []orphan{{from: 3, tick: 10, more: 1}}, campaignsAt: timeout},
		"large frames arrive":     {voters: 3, reports: []orphan{{from: 3, tick: 10}}, largeFrames: true, campaignsAt: timeout},
		"the leader returns":      {voters: 3, reports: []orphan{{from: 3, tick: 11}}, heartbeatAt: 11, campaignsAt: 11 + 14},
		"all of five":             {voters: 5, reports: []orphan{{from: 3, tick: 9}, {from: 4, tick: 10}, {from: 5, tick: 10}}, campaignsAt: 10},
		"a majority of five":      {voters: 5, reports: []orphan{{from: 3, tick: 9}, {from: 4, tick: 10}}, campaignsAt: 12},
		"a minority of five":      {voters: 5, reports: []orphan{{from: 3, tick: 10}}, campaignsAt: timeout},
	} {
		t.Run(name, func(t *testing.T) {
			m := newHeir(t, test.voters)
			if test.largeFrames {
				m.engine.cfg.Received = func(uint64) uint64 { return m.engine.now }
			}
			for !m.campaigns() && m.engine.now < 100 {
				m.in.Ticked = true
				m.step()
				if m.engine.now == test.heartbeatAt {
					m.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat})
				}
				for _, o := range test.reports {
					if o.tick == m.engine.now {
						m.hearOrphan(o)
					}
				}
			}
			require.Equal(t, int(test.campaignsAt), int(m.engine.now))
		})
	}
}

func TestSuccessionWithCrossingPreVotes(t *testing.T) {
	for rivalsLast, goesOn := range map[uint64]bool{2: true, 3: true, 4: false} {
		m := newHeir(t, 3)
		m.engine.Gone(2)
		m.hearOrphan(orphan{from: 3})
		require.True(t, m.campaigns())
		request := &raftpb.Message{Type: raftpb.MsgPreVote, From: 3, To: 1, Term: 6, LogTerm: 1, Index: rivalsLast}
		m.in.Frames = []wire.Frame{{From: 3, Kind: wire.FrameMessage, Message: request}}
		m.step()
		for range reportTicks {
			require.Equal(t, goesOn, m.campaigns(), "the rival's log ends at %d", rivalsLast)
			m.in.Ticked = true
			m.hearOrphan(orphan{from: 3})
		}
		require.True(t, m.campaigns(), "the rival has had its time")
	}
}

func TestSuccessionWhenTheLeaderReturnsBeforeTheVote(t *testing.T) {
	for name, test := range map[string]struct {
		candidatesLast, after uint64
		vote                  uint64
		campaigns             bool
	}{
		"an equal log":  {candidatesLast: 3, vote: 3},
		"a shorter log": {candidatesLast: 2, campaigns: true},
		"much later":    {candidatesLast: 3, after: reportTicks + 1},
	} {
		m := newHeir(t, 3)
		m.engine.Gone(2)
		m.hearOrphan(orphan{from: 3, more: 1})
		m.engine.now += test.after
		m.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat})
		m.step()
		request := &raftpb.Message{Type: raftpb.MsgVote, From: 3, To: 1, Term: 6, LogTerm: 1, Index: test.candidatesLast}
		m.in.Frames = []wire.Frame{{From: 3, Kind: wire.FrameMessage, Message: request}}
		for range successionTicks {
			m.in.Ticked = true
			m.settle()
		}
		require.Equal(t, test.vote, m.g.rn.BasicStatus().Vote, name)
		require.Equal(t, test.campaigns, m.campaigns(), name)
	}
}
