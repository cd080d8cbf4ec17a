package protocoltests

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// rivals are Nodes in term 2, by id. They get no ticks.
type rivals struct {
	t     *testing.T
	nodes map[uint64]*clockedNode
	// deaf receives nothing.
	deaf uint64
}

// startRivals gives the member longer one more entry.
func startRivals(t *testing.T, voters []uint64, longer uint64) *rivals {
	c := &rivals{t: t, nodes: map[uint64]*clockedNode{}}
	for _, id := range voters {
		disk := storageOf(t, &raftpb.HardState{Term: 2, Commit: 10}, voters)
		if id == longer {
			require.NoError(t, disk.Append(entries(11, 2)))
		}
		node, err := raft.RestartNode(&raft.Config{ID: id, Storage: disk})
		require.NoError(t, err)
		t.Cleanup(node.Stop)
		c.nodes[id] = &clockedNode{Node: node, t: t, disk: disk}
	}
	return c
}

// cross lets these members campaign at one moment, and delivers all messages in their order.
func (c *rivals) cross(ids ...uint64) {
	var queue []*raftpb.Message
	collect := func(n *clockedNode) {
		n.settle()
		queue = append(queue, n.sent...)
		n.sent = nil
	}
	for _, id := range ids {
		require.NoError(c.t, c.nodes[id].Campaign(c.t.Context()))
		collect(c.nodes[id])
	}
	for ; len(queue) > 0; queue = queue[1:] {
		if m := queue[0]; m.To != c.deaf {
			require.NoError(c.t, c.nodes[m.To].Step(c.t.Context(), m))
			collect(c.nodes[m.To])
		}
	}
}

func TestNodeElectionWithCrossingPreVotes(t *testing.T) {
	three, five := []uint64{1, 2, 3}, []uint64{1, 2, 3, 4, 5}
	for _, tc := range []struct {
		name         string
		voters       []uint64
		deaf, longer uint64
		rounds       [][]uint64
		leader       uint64
	}{
		{name: "the lower id wins", voters: three, deaf: 1, rounds: [][]uint64{{3, 2}}, leader: 2},
		{name: "the longer log wins", voters: three, longer: 3, rounds: [][]uint64{{2, 3}}, leader: 3},
		{name: "all campaign", voters: three, rounds: [][]uint64{{3, 2, 1}}, leader: 1},
		{name: "four of five campaign", voters: five, deaf: 1, rounds: [][]uint64{{5, 4, 3, 2}}, leader: 2},
		{name: "a deaf rival with a higher id", voters: three, deaf: 3, rounds: [][]uint64{{3, 2}}, leader: 2},
		{name: "a deaf rival with a lower id", voters: three, deaf: 1, rounds: [][]uint64{{1, 2}, {1, 2}}, leader: 2},
		{name: "a deaf rival with a longer log", voters: three, deaf: 3, longer: 3, rounds: [][]uint64{{3, 2}, {3, 2}}, leader: 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startRivals(t, tc.voters, tc.longer)
				c.deaf = tc.deaf
				for _, ids := range tc.rounds {
					c.cross(ids...)
				}
				s := c.nodes[2].Status()
				assert.Equal(t, tc.leader, s.Lead)
				assert.Equal(t, uint64(3), s.Term)
			})
		})
	}
}

// Member 3 campaigns before each of the messages.
func TestNodeElectionYieldsOnceToAVoter(t *testing.T) {
	request := func(from, term uint64) *raftpb.Message {
		return &raftpb.Message{Type: raftpb.MsgPreVote, From: from, To: 3, Term: term, LogTerm: 2, Index: 10}
	}
	heartbeat := &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 4, To: 3, Term: 2}
	newTerm := &raftpb.Message{Type: raftpb.MsgPreVoteResp, From: 4, To: 3, Term: 3, Reject: true}
	for _, tc := range []struct {
		name     string
		messages []*raftpb.Message
		role     raft.StateType
	}{
		{"a rival", []*raftpb.Message{request(2, 3)}, raft.StateFollower},
		{"a removed member", []*raftpb.Message{request(1, 3)}, raft.StatePreCandidate},
		{"an old request", []*raftpb.Message{request(2, 2)}, raft.StatePreCandidate},
		{"a rival again", []*raftpb.Message{request(2, 3), request(2, 3)}, raft.StatePreCandidate},
		{"again after a leader", []*raftpb.Message{request(2, 3), heartbeat, request(2, 3)}, raft.StateFollower},
		{"again in a new term", []*raftpb.Message{request(2, 3), newTerm, request(2, 4)}, raft.StateFollower},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startRivals(t, []uint64{2, 3, 4}, raft.None).nodes[3]
				for _, m := range tc.messages {
					require.NoError(t, n.Campaign(t.Context()))
					require.NoError(t, n.Step(t.Context(), m))
				}
				assert.Equal(t, tc.role, n.Status().RaftState)
			})
		})
	}
}
