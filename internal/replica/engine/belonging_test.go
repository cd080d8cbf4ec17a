package engine

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

func listOf(ids ...uint64) map[uint64]string {
	list := map[uint64]string{}
	for _, id := range ids {
		list[id] = fmt.Sprint("a:", id)
	}
	return list
}

// welcome has some fields of the answer to an introduction.
type welcome struct {
	Begun bool
	membership.Lineage
	Members map[uint64]string
	DirID   string `json:"Life"`
}

// A member may tell others that it takes part only when its record is durable. Because of that
// answer, the others may wait for this member to start the log. If a crash then erased the record,
// this member could wait for them in turn, and the log would never start.
func TestEnrolmentAnswerIsDurable(t *testing.T) {
	m := startEngineMember(t, listOf(1), nil)
	m.step()
	begun := func() bool {
		f := m.sent(&Input{Frames: []wire.Frame{known(wire.Frame{From: 2, Kind: wire.FrameIntroduction}, 0)}}, 2)
		var w welcome
		require.NoError(t, json.Unmarshal(f.Data, &w))
		return w.Begun
	}
	assert.False(t, begun())
	m.write()
	assert.True(t, begun())
}

func welcomeFrame(t *testing.T, from uint64, w welcome) wire.Frame {
	data, err := json.Marshal(w)
	require.NoError(t, err)
	return known(wire.Frame{From: from, Kind: wire.FrameWelcome, Data: data}, 0)
}

// A new member must ignore answers that were meant for an earlier directory of its host. Such
// answers can arrive late, after the host has lost its disk.
func TestEnrolmentIgnoresLateAnswers(t *testing.T) {
	m := startEngineMember(t, listOf(1, 2), nil)
	m.step()
	m.in.Frames = []wire.Frame{welcomeFrame(t, 2, welcome{Lineage: membership.Lineage{Founders: listOf(1, 2)}, DirID: testDirOf(1)})}
	m.step()
	var proposed welcome
	require.NoError(t, json.Unmarshal(m.sent(&Input{Frames: []wire.Frame{known(wire.Frame{From: 2, Kind: wire.FrameIntroduction}, 0)}}, 2).Data, &proposed))
	l := proposed.Lineage
	for _, dirID := range []string{"former", testDirOf(1)} {
		assert.False(t, m.g.belonging.TakesPart())
		m.in.Frames = []wire.Frame{welcomeFrame(t, 2, welcome{Lineage: l, DirID: dirID})}
		m.step()
	}
	assert.True(t, m.g.belonging.TakesPart())
}

// Member 2 has not applied its log, and so names no voters. Member 3 may be a learner from another cluster.
func TestEnrolmentEndsOnlyIfANeededMemberRejectsIt(t *testing.T) {
	for by, ends := range map[uint64]bool{2: true, 3: false} {
		m := startEngineMember(t, listOf(1, 2), nil)
		m.step()
		running := welcome{Begun: true, Lineage: *founded(listOf(2)), Members: listOf(2, 3), DirID: testDirOf(1)}
		m.in.Frames = []wire.Frame{welcomeFrame(t, 2, running)}
		m.step()
		m.event(func(*Engine) {
			m.g.belong(belonging.Rejected{By: by, Address: running.Members[by], Why: assert.AnError})
		})
		m.step()
		assert.Equal(t, ends, m.g.err != nil, "rejected by member %d", by)
	}
}

// Member 1 of {1, 2} follows member 2. In each case, it then gets a heartbeat of a later term, and the
// news of its removal.
func TestMemberBelievesOnlyItsCluster(t *testing.T) {
	const own, other, key = 1, 2, testKey
	ours, theirs := membership.Lineage{Founders: listOf(1, 2)}, membership.Lineage{Founders: listOf(2)}
	for _, tt := range []struct {
		name     string
		from     uint64
		cluster  wire.ClusterID
		welcomes map[uint64]welcome
		unnamed  bool // member 1 knows no id
		silence  int  // ticks without the leader
		follows  bool
		removed  bool
	}{
		{name: "a member", from: 2, cluster: own, follows: true, removed: true},
		{name: "a member's id in another cluster", from: 2, cluster: other},
		{name: "a voter that knows no id", from: 2, removed: true},
		{name: "the same, with our founders", from: 2, welcomes: map[uint64]welcome{2: {Lineage: ours}}, follows: true, removed: true},
		{name: "a stranger", from: 9},
		{name: "a stranger with the id", from: 9, cluster: own},
		{name: "a stranger that names itself", from: 9, cluster: own, welcomes: map[uint64]welcome{9: {Lineage: ours, Members: listOf(1, 2, 9)}}},
		{name: "a new member that a member names", from: 9, cluster: own, welcomes: map[uint64]welcome{2: {Lineage: ours, Members: listOf(1, 2, 9)}}, follows: true, removed: true},
		{name: "named by another cluster", from: 9, cluster: own, welcomes: map[uint64]welcome{2: {Lineage: theirs, Members: listOf(1, 2, 9)}}},
		{name: "a new member with the key", from: 9, cluster: own, welcomes: map[uint64]welcome{9: {Lineage: membership.Lineage{Cluster: own, Key: key}, Members: listOf(9)}}, follows: true, removed: true},
		{name: "a stranger, while there is no leader", from: 9, cluster: own, silence: 5 * ElectionTicks, welcomes: map[uint64]welcome{9: {Lineage: membership.Lineage{Cluster: own}, Members: listOf(9)}}},
		{name: "a stranger with our founders, while there is neither an id nor a leader", from: 9, unnamed: true, silence: 5 * ElectionTicks, welcomes: map[uint64]welcome{9: {Lineage: ours, Members: listOf(9)}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := membership.Lineage{Founders: ours.Founders, Cluster: own, Key: key}
			if tt.unnamed {
				l = ours
			}
			m := startEngineMember(t, l.Founders, &l)
			m.settle()
			m.in.Frames = []wire.Frame{welcomeFrame(t, 2, welcome{Begun: tt.unnamed, Lineage: l, DirID: testDirOf(1)})}
			m.append(3)
			for range tt.silence {
				m.in.Ticked = true
				m.settle()
			}
			for _, id := range slices.Sorted(maps.Keys(tt.welcomes)) {
				w := tt.welcomes[id]
				w.Begun, w.DirID = true, testDirOf(1)
				m.in.Frames = append(m.in.Frames, welcomeFrame(t, id, w))
			}
			m.in.Frames = append(m.in.Frames,
				known(wire.Frame{From: tt.from, Kind: wire.FrameMessage, Message: &raftpb.Message{Type: raftpb.MsgHeartbeat, From: tt.from, To: 1, Term: 9}}, tt.cluster),
				known(wire.Frame{From: tt.from, Kind: wire.FrameRemoved}, tt.cluster))
			m.step()
			assert.Equal(t, tt.follows, m.g.rn.BasicStatus().Term == 9)
			assert.Equal(t, tt.removed, m.g.in(modeLeaving))
		})
	}
}

func TestWelcomeHasKeyOnlyForMembers(t *testing.T) {
	m := newEngineMember(t)
	for host, want := range map[uint64]uint64{2: testKey, 9: 0} {
		f := m.sent(&Input{Frames: []wire.Frame{known(wire.Frame{From: host, Kind: wire.FrameIntroduction}, 0)}}, host)
		var w welcome
		require.NoError(t, json.Unmarshal(f.Data, &w))
		assert.Equal(t, want, w.Key)
	}
}
