package protocoltests

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftpb"
)

// lastSentTo returns the index of the last entry that the member has sent to a follower.
func (l *testMember) lastSentTo(id uint64) (last uint64) {
	l.handle()
	for _, m := range l.allSent {
		if m.Type == raftpb.MsgApp && m.To == id && len(m.Entries) > 0 {
			last = m.Index + uint64(len(m.Entries))
		}
	}
	return last
}

// A former leader refuses its vote to each shorter log. So it must keep no entry to itself.
func TestElectionLeaderSendsItsLastEntriesBeforeItStepsDown(t *testing.T) {
	// Each reason gets the leader just before it steps down, and then makes it do so without a Ready.
	reasons := map[string]func(l *testMember, propose func()){
		"no quorum": func(l *testMember, propose func()) {
			l.ticks(19)
			propose()
			l.Tick()
		},
		"a stalled disk": func(l *testMember, propose func()) {
			l.slow = true
			l.proposeSingly(1)
			for first := true; l.BasicStatus().RaftState == raft.StateLeader; first = false {
				l.ticks(9)
				l.ackHeartbeats(2, 3)
				if first {
					propose()
				}
				require.NoError(l.t, l.Propose([]byte("x")))
				l.Tick()
			}
		},
		"a higher term": func(l *testMember, propose func()) {
			propose()
			require.NoError(l.t, l.step(&raftpb.Message{Type: raftpb.MsgAppResp, From: 3, Term: 9, Reject: true}))
		},
		"package replica": func(l *testMember, propose func()) {
			propose()
			hooks.Of(l.RawNode).StepDown()
		},
	}
	backlogs := map[string]func(*testMember){
		"before the next Ready": func(*testMember) {},
		"gathered": func(l *testMember) {
			for l.unsentTo(2) == 0 {
				l.proposeSingly(1)
			}
		},
	}
	for reason, stepDown := range reasons {
		for backlog, prepare := range backlogs {
			for _, fetches := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s, %s, BackgroundFetch %v", reason, backlog, fetches), func(t *testing.T) {
					l := startLeader(t, stored{config: func(c *raft.Config) { c.BackgroundFetch = fetches }})
					stepDown(l, func() {
						prepare(l)
						require.NoError(t, l.Propose([]byte("x")))
					})
					require.Equal(t, raft.StateFollower, l.BasicStatus().RaftState)
					assert.Equal(t, l.BasicStatus().LastIndex, l.lastSentTo(2))
				})
			}
		}
	}
}

func TestElectionLastEntriesAreNotSentInVain(t *testing.T) {
	t.Run("a successor leads already", func(t *testing.T) {
		l := startLeader(t, stored{})
		require.NoError(t, l.Propose([]byte("x")))
		l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 3, Term: 9})
		assert.EqualValues(t, 1, l.lastSentTo(2))
	})
	t.Run("they would have to be read", func(t *testing.T) {
		l := startLeader(t, stored{log: []uint64{1, 1, 1}, commit: 3, learners: []uint64{4}, voters: []uint64{1, 2, 3}})
		term := l.Status().Term
		require.NoError(t, l.RawNode.Step(&raftpb.Message{Type: raftpb.MsgAppResp, From: 4, To: 1, Term: term, Index: 3, Reject: true}))
		require.EqualValues(t, 1, progressOf(t, l.RawNode, 4).Next)
		require.NoError(t, l.Propose([]byte("x")))
		l.allSent = nil
		hooks.Of(l.RawNode).StepDown()
		assert.Zero(t, l.lastSentTo(4), "the vote of this member would wait for its disk")
		assert.Equal(t, l.BasicStatus().LastIndex, l.lastSentTo(2))
	})
	t.Run("the window is full", func(t *testing.T) {
		l := startLeader(t, stored{config: func(c *raft.Config) { c.MaxInflightMsgs = 2 }})
		l.proposeSingly(5)
		hooks.Of(l.RawNode).StepDown()
		assert.EqualValues(t, 3, l.lastSentTo(2))
	})
}
