package protocoltests

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// proposeSingly makes n proposals, each with a Ready of its own.
func (l *testMember) proposeSingly(n int) {
	for range n {
		require.NoError(l.t, l.Propose(make([]byte, 100)))
		l.handle()
	}
}

func (l *testMember) unsentTo(id uint64) int {
	return int(l.BasicStatus().LastIndex + 1 - progressOf(l.t, l.RawNode, id).Next)
}

// The unit of time is the interval between two writes. No ticks pass.
func TestWindowCarriesSteadyWritesInOneRoundTrip(t *testing.T) {
	for _, roundTrip := range []int{200, 500, 2000} {
		t.Run(fmt.Sprint(roundTrip, " writes in a round trip"), func(t *testing.T) {
			l := startLeader(t, stored{})
			writes, first := 3*roundTrip, l.BasicStatus().LastIndex+1
			acks := map[int]uint64{}
			var waits []int
			for now := range writes + roundTrip {
				if index, due := acks[now]; due {
					require.NoError(t, l.Step(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2, To: 1, Term: 1, Index: index}))
				}
				if now < writes {
					require.NoError(t, l.Propose([]byte("x")))
				}
				rd, err := l.Ready()
				require.NoError(t, err)
				l.save(rd)
				l.Advance()
				for _, m := range rd.Messages {
					for _, e := range m.Entries {
						if m.To == 2 {
							acks[now+roundTrip] = e.Index
							waits = append(waits, now-int(e.Index-first))
						}
					}
				}
			}
			require.Len(t, waits, writes)
			assert.Less(t, slices.Max(waits), roundTrip/8)
			assert.Less(t, slices.Max(waits[roundTrip:2*roundTrip]), roundTrip/20, "only the start and the end cost more")
		})
	}
}

func TestWindowHoldsBackLittleOfABurst(t *testing.T) {
	for _, tc := range []struct {
		name            string
		config          func(*raft.Config)
		writes, waiting int
	}{
		{"two thirds of the window", nil, 171, 0},
		{"as many writes as the window has places", nil, 256, 3},
		{"a small window", func(c *raft.Config) { c.MaxInflightMsgs = 17 }, 17, 0},
		{"entries that cannot share an append", func(c *raft.Config) { c.MaxSizePerMsg = 200 }, 256, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			l := startLeader(t, stored{config: tc.config})
			most := 0
			for range tc.writes {
				l.proposeSingly(1)
				most = max(most, l.unsentTo(2))
			}
			assert.Equal(t, tc.waiting, most)
		})
	}
}

func TestWindowHoldsBackNothingAfterALargeBatch(t *testing.T) {
	for _, tc := range []struct {
		name    string
		maxSize uint64
		singles int
	}{
		{"single writes follow one append", 0, 128},
		{"its last append is small", 1100, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			l := startLeader(t, stored{config: func(c *raft.Config) { c.MaxSizePerMsg = tc.maxSize }})
			for range 2001 {
				require.NoError(t, l.Propose(make([]byte, 100)))
			}
			l.handle()
			l.proposeSingly(tc.singles)
			assert.Zero(t, l.unsentTo(2))
		})
	}
}

func TestWindowReleasesTheEndOfABurst(t *testing.T) {
	for _, tc := range []struct {
		name  string
		to    uint64
		event func(*testMember)
	}{
		{"another write", 2, func(l *testMember) { l.proposeSingly(1) }},
		{"an acknowledgement", 2, func(l *testMember) { l.ackAppends(2, 2) }},
		{"an acknowledgement of a learner", 4, func(l *testMember) { l.ackAppends(2, 4) }},
		{"a commit by the others", 4, func(l *testMember) {
			l.ackAppends(172, 2)
			l.ackAppends(173, 2)
		}},
		{"a transfer", 2, func(l *testMember) { require.NoError(l.t, l.TransferLeader(2)) }},
		{"a heartbeat, if all acknowledgements are lost", 2, func(l *testMember) {
			l.ticks(1)
			l.ackHeartbeats(2)
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			l := startLeader(t, stored{learners: []uint64{4}})
			l.ackAppends(1, 4)
			l.proposeSingly(172)
			require.Equal(t, 1, l.unsentTo(tc.to))
			tc.event(l)
			l.handle()
			assert.Zero(t, l.unsentTo(tc.to))
		})
	}
}

func TestWindowDoesNotHoldBackTheCommitOfARemoval(t *testing.T) {
	l := startLeader(t, stored{})
	l.proposeSingly(170)
	require.NoError(t, l.ProposeConfChange(changeOf(single(raftpb.ConfChangeRemoveNode, 3))))
	l.handle()
	removal := l.BasicStatus().LastIndex
	l.proposeSingly(1)
	require.Equal(t, 1, l.unsentTo(3))
	l.ackAppends(removal, 2)
	assert.True(t, slices.ContainsFunc(l.allSent, func(m *raftpb.Message) bool { return m.To == 3 && m.Commit == removal }))
}
