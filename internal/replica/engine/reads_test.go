package engine

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

func TestReadWaitsForIndex(t *testing.T) {
	a, b := &Call{Kind: CallRead}, &Call{Kind: CallRead}
	r := reads{asked: []readRound{{id: 1, calls: []*Call{a}}, {id: 2, calls: []*Call{b}}}}
	r.answer([]raft.ReadState{{ID: 2, Index: 7}, {ID: 1, Err: raft.ErrReadDropped}}, nil)
	assert.Equal(t, []*Call{a}, r.waiting, "the dropped read is requested again")
	assert.True(t, r.held)
	assert.Empty(t, r.ready(6))
	assert.Equal(t, []*Call{b}, r.ready(7))
	assert.Empty(t, r.ready(7))
}

// A late answer to a follower's read must not cause an error on the leader. Here the answer is so
// late that the leader's log no longer has the entry at the read index.
func TestReadOnFollowerIsAnsweredLate(t *testing.T) {
	m := newEngineMember(t)
	m.append(3)
	m.offer(1000)
	m.settle()
	m.lead()
	m.g.notices.knownBy = m.engine.now + heartbeatTicks
	require.NoError(t, m.g.send(&raftpb.Message{Type: raftpb.MsgReadIndexResp, To: 2, Index: 500}), "an error would stop the group")
}
