package engine

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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

func dirsOf(ids ...uint64) map[uint64]string {
	dirs := map[uint64]string{}
	for _, id := range ids {
		dirs[id] = testDirOf(id)
	}
	return dirs
}

func lineageOf(founders ...uint64) Lineage {
	return Lineage{Founders: listOf(founders...), Cluster: foundedID(0, listOf(founders...), dirsOf(founders...))}
}

// In these cases, the new member has the id 1.
func TestAdmissionOfNewMembers(t *testing.T) {
	type answers = map[uint64]welcome
	three, five, others := lineageOf(1, 2, 3), lineageOf(1, 2, 3, 4, 5), lineageOf(2, 3, 4)
	withoutID := Lineage{Founders: three.Founders}
	keyed := Lineage{Founders: three.Founders, Cluster: three.Cluster, Key: 7}
	lost := Lineage{Founders: three.Founders, Cluster: 99}
	begun := func(l Lineage, voters []uint64, learners []uint64, stored ...uint64) welcome {
		return welcome{Begun: true, Lineage: l, Voters: voters, Members: listOf(slices.Concat(voters, learners)...), Dirs: dirsOf(stored...)}
	}
	added, unaware := begun(others, []uint64{2, 3, 4}, []uint64{1, 5}, 1, 2, 3, 4), begun(others, []uint64{2, 3, 4}, nil, 2, 3, 4)
	for _, tt := range []struct {
		name      string
		members   map[uint64]string
		join      bool
		answers   answers
		admitted  *Lineage
		refusedBy uint64
		why       string
	}{
		{name: "alone", members: listOf(1), admitted: new(lineageOf(1))},
		{name: "alone with Join", members: listOf(1), join: true, why: "has not been added"},
		{name: "no answers", members: three.Founders, why: "no answer from member 2 at a:2, member 3 at a:3. Start them, too"},
		{name: "all propose the same id", members: three.Founders, answers: answers{2: {Lineage: three}, 3: {Lineage: three}}, admitted: &three},
		{name: "all are new, but Join is set", members: three.Founders, join: true, answers: answers{2: {Lineage: three}, 3: {Lineage: three}}, why: "Join is set"},
		{name: "one proposes nothing yet", members: three.Founders, answers: answers{2: {Lineage: three}, 3: {Lineage: withoutID}}, why: "member 3 has not heard"},
		{name: "one has drawn a larger key", members: three.Founders, answers: answers{2: {Lineage: keyed}, 3: {Lineage: three}}, why: "member 3 has not heard"},
		{name: "all propose that key", members: three.Founders, answers: answers{2: {Lineage: keyed}, 3: {Lineage: keyed}}, admitted: &keyed},
		{name: "one has seen another directory", members: three.Founders, answers: answers{2: {Lineage: lost}, 3: {Lineage: three}}, why: "member 2 has not heard"},
		{name: "a majority is not enough", members: five.Founders, answers: answers{2: {Lineage: five}, 3: {Lineage: five}, 4: {Lineage: five}}, why: "no answer from member 5 at a:5"},
		{name: "another list", members: three.Founders, answers: answers{2: {Lineage: five}, 3: {Lineage: three}}, why: "member 2 has other Members"},
		{name: "one waits to be named", members: three.Founders, answers: answers{2: {Lineage: three}, 3: {Join: true, Lineage: Lineage{Founders: listOf(3)}}}, admitted: &three},
		{name: "one waits for another cluster", members: three.Founders, answers: answers{2: {Lineage: three}, 3: {Join: true, Lineage: Lineage{Founders: listOf(3, 7)}}}, why: "member 3 has other Members"},
		{name: "one runs already", members: three.Founders, answers: answers{2: {Lineage: three}, 3: begun(lineageOf(3), []uint64{3}, nil, 3)}, why: "The cluster began with members [3]"},
		{name: "a late founder", members: three.Founders, answers: answers{2: begun(three, []uint64{1, 2, 3}, nil, 1, 2, 3)}, admitted: &three},
		{name: "a founder with another directory", members: three.Founders, answers: answers{2: begun(lost, []uint64{1, 2, 3}, nil, 2, 3)}, refusedBy: 2},
		{name: "a late founder without an id", members: three.Founders, answers: answers{2: begun(withoutID, []uint64{1, 2, 3}, nil)}, why: "no answer from member 3"},
		{name: "added, and stored by a minority", members: listOf(1, 2), answers: answers{2: added, 3: unaware, 5: added}, why: "no answer from member 4"},
		{name: "added, and stored by a majority", members: listOf(1, 2), answers: answers{2: added, 3: added}, admitted: &others},
		{name: "stored by another cluster", members: listOf(1, 2), answers: answers{2: added, 3: begun(lineageOf(3), []uint64{3}, []uint64{1}, 1, 3)}, why: "no answer from member 4"},
		{name: "a voter without a log", members: listOf(1, 2), answers: answers{2: begun(others, []uint64{1, 2, 3, 4}, nil, 2, 3, 4)}, refusedBy: 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := &admission{self: 1, dirID: testDirOf(1), members: tt.members, join: tt.join, answers: map[uint64]*answer{}}
			for id, w := range tt.answers {
				a.answers[id] = &answer{welcome: w, from: testRemote(id)}
			}
			v := a.evaluate()
			assert.Equal(t, tt.admitted, v.admitted)
			assert.Equal(t, tt.refusedBy, v.refusedBy)
			assert.Contains(t, v.why, tt.why)
			assert.Equal(t, tt.why == "", v.why == "", v.why)
		})
	}
}

// A member may tell others that it takes part only when its groupRecord is durable. Because of that
// answer, the others may wait for this member to start the log. If a crash then erased the record,
// this member could wait for them in turn, and the log would never start.
func TestAdmissionAnswerIsDurable(t *testing.T) {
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
func TestAdmissionIgnoresLateAnswers(t *testing.T) {
	m := startEngineMember(t, listOf(1, 2), nil)
	l := lineageOf(1, 2)
	l.Key = m.g.belonging.key
	for _, dirID := range []string{"former", testDirOf(1)} {
		assert.False(t, m.g.belonging.started)
		m.in.Frames = []wire.Frame{welcomeFrame(t, 2, welcome{Lineage: l, DirID: dirID})}
		m.step()
	}
	assert.True(t, m.g.belonging.started)
}

// Member 1 of {1, 2} follows member 2. In each case, it then gets a heartbeat of a later term, and the
// news of its removal.
func TestMemberBelievesOnlyItsCluster(t *testing.T) {
	const own, other, key = 1, 2, 3
	ours, theirs := Lineage{Founders: listOf(1, 2)}, Lineage{Founders: listOf(2)}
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
		{name: "a new member with the key", from: 9, cluster: own, welcomes: map[uint64]welcome{9: {Lineage: Lineage{Cluster: own, Key: key}, Members: listOf(9)}}, follows: true, removed: true},
		{name: "a stranger, while there is no leader", from: 9, cluster: own, silence: 5 * ElectionTicks, welcomes: map[uint64]welcome{9: {Lineage: Lineage{Cluster: own}, Members: listOf(9)}}},
		{name: "a stranger with our founders, while there is neither an id nor a leader", from: 9, unnamed: true, silence: 5 * ElectionTicks, welcomes: map[uint64]welcome{9: {Lineage: ours, Members: listOf(9)}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newEngineMember(t)
			m.g.belonging.key = key
			m.append(3)
			if tt.unnamed {
				m.g.belonging.cluster = 0
			}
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
			assert.Equal(t, tt.removed, m.g.isRemoved())
		})
	}
}

func TestWelcomeHasKeyOnlyForMembers(t *testing.T) {
	m := newEngineMember(t)
	for host, want := range map[uint64]uint64{2: m.g.belonging.key, 9: 0} {
		f := m.sent(&Input{Frames: []wire.Frame{known(wire.Frame{From: host, Kind: wire.FrameIntroduction}, 0)}}, host)
		var w welcome
		require.NoError(t, json.Unmarshal(f.Data, &w))
		assert.Equal(t, want, w.Key)
	}
}
