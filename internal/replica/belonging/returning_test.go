package belonging

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

func TestReturningMemberIgnoresWhatIsMeantForTheFormer(t *testing.T) {
	s := State{stay: 10}
	for name, tt := range map[string]struct {
		kind               raftpb.MessageType
		says, commit, last uint64
		ignored            bool
	}{
		"a vote before its addition":     {raftpb.MsgVote, 0, 9, 12, true},
		"a pre-vote":                     {raftpb.MsgPreVote, 0, 0, 0, true},
		"a vote afterwards":              {raftpb.MsgVote, 0, 10, 10, false},
		"a heartbeat of the former stay": {raftpb.MsgHeartbeat, 8, 3, 3, true},
		"one while it catches up":        {raftpb.MsgHeartbeat, 3, 2, 3, false},
		"one that proves a loss":         {raftpb.MsgHeartbeat, 10, 3, 3, false},
	} {
		assert.Equal(t, tt.ignored, s.Ignores(&raftpb.Message{Type: tt.kind, Commit: tt.says}, tt.commit, tt.last), name)
	}
}

func TestReturningMemberResumesItsTerm(t *testing.T) {
	trace := Trace{}.After(&raftpb.HardState{Term: 5, Vote: 2, Incarnation: 3, Commit: 7}, &Record{}).After(nil, nil)
	for term, want := range map[uint64][2]uint64{4: {5, 2}, 5: {5, 2}, 6: {6, 0}} {
		hs := trace.resumed(&answer{welcome: welcome{Offered: 10, Term: term}})
		assert.Equal(t, &raftpb.HardState{Term: want[0], Vote: want[1], Incarnation: 3, CatchUp: 10}, hs)
	}
}

func TestReturningMemberNeedsANewStay(t *testing.T) {
	trace := Trace{}.After(nil, &Record{Lineage: membership.Lineage{Cluster: 1}, Stay: 10})
	assert.True(t, trace.forbids(&welcome{Lineage: membership.Lineage{Cluster: 1}, Offered: 10}))
	assert.False(t, trace.forbids(&welcome{Lineage: membership.Lineage{Cluster: 1}, Offered: 12}))
	assert.False(t, trace.forbids(&welcome{Lineage: membership.Lineage{Cluster: 2}, Offered: 8}), "after a recovery")
	trace = trace.After(nil, &Record{Lineage: membership.Lineage{Cluster: 2}, Stay: 8})
	assert.True(t, trace.forbids(&welcome{Lineage: membership.Lineage{Cluster: 1}, Offered: 10}), "the former cluster may still answer")
}

func TestTraceHasOnlyTheFormerClustersOfARecoveredMember(t *testing.T) {
	for _, recovered := range []bool{false, true} {
		trace := Trace{}.After(nil, &Record{Lineage: membership.Lineage{Cluster: 2, Formers: []wire.ClusterID{1}}, Stay: 10, Recovered: recovered})
		assert.Equal(t, recovered, trace.forbids(&welcome{Lineage: membership.Lineage{Cluster: 1}, Offered: 10}))
	}
}

func TestFormersComeFromTheRecord(t *testing.T) {
	w := newTestWorld(t)
	assert.Empty(t, w.Formers())
	w.record = &Record{Lineage: membership.Lineage{Formers: []wire.ClusterID{0, 1}}}
	assert.Equal(t, []string{wire.ClusterID(1).String()}, w.Formers())
}

func TestTraceForgetsNoStay(t *testing.T) {
	for name, tt := range map[string]struct {
		had     []Stay
		offered Stay
	}{
		"a later stay in another cluster": {[]Stay{{1, 10}, {2, 12}}, Stay{1, 10}},
		"a lower number follows":          {[]Stay{{1, 10}, {1, 8}}, Stay{1, 10}},
		"the cluster had no id then":      {[]Stay{{0, 10}}, Stay{1, 10}},
		"the answer lacks the id":         {[]Stay{{1, 10}}, Stay{0, 10}},
	} {
		var trace Trace
		for _, stay := range tt.had {
			trace = trace.After(nil, &Record{Lineage: membership.Lineage{Cluster: stay.Cluster}, Stay: stay.Number})
		}
		assert.True(t, trace.forbids(&welcome{Lineage: membership.Lineage{Cluster: tt.offered.Cluster}, Offered: tt.offered.Number}), name)
	}
}
