package confchange

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/raft/raft/raftpb"
)

// These functions make configuration changes. raft.proto describes their transitions and types.

func auto(changes ...*raftpb.ConfChangeSingle) *raftpb.ConfChangeV2 {
	return &raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionAuto, Changes: changes}
}

func implicit(changes ...*raftpb.ConfChangeSingle) *raftpb.ConfChangeV2 {
	return &raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointImplicit, Changes: changes}
}

func explicit(changes ...*raftpb.ConfChangeSingle) *raftpb.ConfChangeV2 {
	return &raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit, Changes: changes}
}

func change(t raftpb.ConfChangeType, id uint64) *raftpb.ConfChangeSingle {
	return &raftpb.ConfChangeSingle{Type: t, NodeId: id}
}

func add(id uint64) *raftpb.ConfChangeSingle    { return change(raftpb.ConfChangeAddNode, id) }
func remove(id uint64) *raftpb.ConfChangeSingle { return change(raftpb.ConfChangeRemoveNode, id) }
func learn(id uint64) *raftpb.ConfChangeSingle  { return change(raftpb.ConfChangeAddLearnerNode, id) }
func update(id uint64) *raftpb.ConfChangeSingle { return change(raftpb.ConfChangeUpdateNode, id) }

var (
	three = Config{Voters: ids(1, 2, 3)}
	mixed = Config{Voters: ids(1, 2, 3), Learners: ids(4)}
	// joint replaces voter 3 by 4 and makes 2 a learner.
	joint = Config{
		Voters: ids(1, 4), Learners: ids(5), Outgoing: &Outgoing{Voters: ids(1, 2, 3), LearnersNext: ids(2), AutoLeave: true},
	}
)

func TestLegalTransitions(t *testing.T) {
	for _, tt := range []struct {
		name string
		from Config
		cc   *raftpb.ConfChangeV2
		want Config
	}{
		{"the first voter of an empty configuration is added", Config{}, auto(add(1)), Config{Voters: ids(1)}},
		{"one voter is added, and the voters stay sorted", three, auto(add(9)), Config{Voters: ids(1, 2, 3, 9)}},
		{"adding an existing voter changes nothing", three, auto(add(2)), three},
		{"one voter is removed", three, auto(remove(2)), Config{Voters: ids(1, 3)}},
		{"removing an unknown member changes nothing", three, auto(remove(9)), three},
		{"a learner is added", three, auto(learn(4)), mixed},
		{"adding an existing learner changes nothing", mixed, auto(learn(4)), mixed},
		{"a learner is promoted", mixed, auto(add(4)), Config{Voters: ids(1, 2, 3, 4)}},
		{"a learner is removed", mixed, auto(remove(4)), three},
		{"a voter becomes a learner in one step", three, auto(learn(3)), Config{Voters: ids(1, 2), Learners: ids(3)}},
		{"an update changes nothing", mixed, auto(update(1)), mixed},
		{"an update of an unknown member changes nothing", mixed, auto(update(9)), mixed},

		{"two changes begin a joint configuration with AutoLeave", three, auto(add(4), remove(3)),
			Config{Voters: ids(1, 2, 4), Outgoing: &Outgoing{Voters: ids(1, 2, 3), AutoLeave: true}}},
		{"two changes of learners begin a joint configuration, too", three, auto(learn(4), learn(5)),
			Config{Voters: ids(1, 2, 3), Learners: ids(4, 5), Outgoing: &Outgoing{Voters: ids(1, 2, 3), AutoLeave: true}}},
		{"one change with transition JointImplicit", three, implicit(add(4)),
			Config{Voters: ids(1, 2, 3, 4), Outgoing: &Outgoing{Voters: ids(1, 2, 3), AutoLeave: true}}},
		{"no change with transition JointImplicit", three, implicit(),
			Config{Voters: ids(1, 2, 3), Outgoing: &Outgoing{Voters: ids(1, 2, 3), AutoLeave: true}}},
		{"transition JointExplicit does not set AutoLeave", three, explicit(remove(3)),
			Config{Voters: ids(1, 2), Outgoing: &Outgoing{Voters: ids(1, 2, 3)}}},
		{"all voters are replaced at once", three, auto(remove(1), remove(2), remove(3), add(4), add(5)),
			Config{Voters: ids(4, 5), Outgoing: &Outgoing{Voters: ids(1, 2, 3), AutoLeave: true}}},
		{"an outgoing voter becomes a learner only on leaving", three, explicit(learn(2)),
			Config{Voters: ids(1, 3), Outgoing: &Outgoing{Voters: ids(1, 2, 3), LearnersNext: ids(2)}}},
		{"a learner is promoted in a joint step", mixed, explicit(add(4), learn(1)),
			Config{Voters: ids(2, 3, 4), Outgoing: &Outgoing{Voters: ids(1, 2, 3), LearnersNext: ids(1)}}},
		{"a learner is removed in a joint step", mixed, explicit(remove(4)),
			Config{Voters: ids(1, 2, 3), Outgoing: &Outgoing{Voters: ids(1, 2, 3)}}},

		{"the same voter twice is added once", three, auto(add(4), add(4)),
			Config{Voters: ids(1, 2, 3, 4), Outgoing: &Outgoing{Voters: ids(1, 2, 3), AutoLeave: true}}},
		{"added and then removed is removed", three, explicit(add(4), remove(4)),
			Config{Voters: ids(1, 2, 3), Outgoing: &Outgoing{Voters: ids(1, 2, 3)}}},
		{"removed and then added is added", three, explicit(remove(3), add(3)),
			Config{Voters: ids(1, 2, 3), Outgoing: &Outgoing{Voters: ids(1, 2, 3)}}},
		{"removed and then made a learner is a learner on leaving", three, explicit(remove(3), learn(3)),
			Config{Voters: ids(1, 2), Outgoing: &Outgoing{Voters: ids(1, 2, 3), LearnersNext: ids(3)}}},
		{"made a learner and then a voter is a voter", three, explicit(learn(3), add(3)),
			Config{Voters: ids(1, 2, 3), Outgoing: &Outgoing{Voters: ids(1, 2, 3)}}},
		{"made a learner and then removed is gone on leaving", three, explicit(learn(3), remove(3)),
			Config{Voters: ids(1, 2), Outgoing: &Outgoing{Voters: ids(1, 2, 3)}}},
		{"added as voter and then as learner is a learner at once", three, explicit(add(4), learn(4)),
			Config{Voters: ids(1, 2, 3), Learners: ids(4), Outgoing: &Outgoing{Voters: ids(1, 2, 3)}}},
		{"the last voter is removed before another one is added", Config{Voters: ids(1)}, auto(remove(1), add(2)),
			Config{Voters: ids(2), Outgoing: &Outgoing{Voters: ids(1), AutoLeave: true}}},

		{"leaving removes the outgoing half, and next learners become learners", joint, auto(),
			Config{Voters: ids(1, 4), Learners: ids(2, 5)}},
		{"member 0 is skipped, the rest applies", three, auto(add(4), remove(0)),
			Config{Voters: ids(1, 2, 3, 4), Outgoing: &Outgoing{Voters: ids(1, 2, 3), AutoLeave: true}}},
		{"adding member 0 changes nothing", three, auto(add(0)), three},
		{"removing member 0 changes nothing", three, auto(remove(0)), three},
		{"a nil part of a change has no effect", three, auto(nil), three},
		{"nil, the change in an entry without data, leaves", joint, nil,
			Config{Voters: ids(1, 4), Learners: ids(2, 5)}},
		{"a change with only a context leaves", joint, &raftpb.ConfChangeV2{Context: []byte("why")},
			Config{Voters: ids(1, 4), Learners: ids(2, 5)}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := tt.from.Next(tt.cc)
			require.NoError(t, err)
			assert.Equal(t, tt.want, got)
			assert.NoError(t, got.validate())
		})
	}
}

func TestMissingChanges(t *testing.T) {
	type changes = []*raftpb.ConfChangeV2
	one := Config{Voters: ids(1)}
	learns := Config{Voters: ids(1, 2), Learners: ids(3)}
	replaced := changes{auto(add(2), add(3)), auto()}
	for _, tt := range []struct {
		name    string
		conf    Config
		changes changes
		want    int
	}{
		{"added", three, changes{auto(add(3))}, -1},
		{"not added yet", three, changes{auto(add(4))}, 0},
		{"removed", three, changes{auto(remove(4))}, -1},
		{"not removed yet", three, changes{auto(remove(3))}, 0},
		{"made a learner", learns, changes{auto(learn(3))}, -1},
		{"not promoted yet", learns, changes{auto(add(3))}, 0},
		{"updated", three, changes{auto(update(3))}, -1},
		{"cancelled by the application", three, changes{auto(add(0))}, -1},
		{"refused: the last voter stays", Config{Voters: ids(1)}, changes{auto(remove(1))}, -1},
		{"joint", joint, changes{auto(add(4), remove(3))}, -1},
		{"not joint yet", three, changes{auto(add(4), remove(3))}, 0},
		{"left", three, changes{auto()}, -1},
		{"not left yet", joint, changes{auto()}, 0},
		{"still joint, and a later change is applied", joint, changes{auto(add(7))}, 0},

		{"no changes", one, nil, -1},
		{"neither a joint change nor its end is applied", one, replaced, 0},
		{"a joint change and its end are applied", three, replaced, -1},
		{"not added yet, and a later update", one, changes{auto(add(2)), auto(update(1))}, 0},
		{"not added yet, and a learner that was added and removed later", one, changes{auto(add(2)), auto(learn(3)), auto(remove(3))}, 0},
		{"not made a learner yet, and a later update", three, changes{auto(learn(3)), auto(update(1))}, 0},
		{"made a learner, after a missing change", learns, changes{auto(add(4)), auto(learn(3))}, 0},
		{"added and removed, and a later refused removal", one, changes{auto(add(2)), auto(remove(2)), auto(remove(1))}, -1},
		{"removed and added again", one, changes{
			auto(remove(1), add(4)), auto(), auto(remove(4)), auto(add(1)), auto(remove(5)),
		}, -1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			assert.Equal(t, tt.want, tt.conf.Missing(tt.changes))
		})
	}
}

// Missing must return -1 for the configuration that results from the changes.
func TestMissingFindsNoAppliedChange(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		conf := Config{Voters: ids(1, 2, 3)}
		var changes []*raftpb.ConfChangeV2
		for range rapid.IntRange(0, 12).Draw(rt, "changes") {
			cc := drawChange(rt)
			if next, err := conf.Next(cc); err == nil { // leaders append only legal changes
				conf, changes = next, append(changes, cc)
			}
		}
		require.Equal(rt, -1, conf.Missing(changes), "%+v", conf)
	})
}

func TestIllegalTransitions(t *testing.T) {
	for _, tt := range []struct {
		name string
		from Config
		cc   *raftpb.ConfChangeV2
		want string
	}{
		{"the last voter is not removed", Config{Voters: ids(1)}, auto(remove(1)),
			"cannot apply [-1]: it would leave no voters"},
		{"the last voter is not made a learner", Config{Voters: ids(1)}, auto(learn(1)),
			"cannot apply [+learner:1]: it would leave no voters"},
		{"not all voters are removed at once", three, auto(remove(1), remove(2), remove(3)),
			"cannot apply [-1 -2 -3]: it would leave no voters"},
		{"the first member is no learner", Config{}, auto(learn(1)),
			"cannot apply [+learner:1]: it would leave no voters"},
		{"an empty configuration has no voter to remove", Config{}, auto(remove(1)),
			"cannot apply [-1]: it would leave no voters"},
		{"an empty configuration does not become joint", Config{}, auto(add(1), add(2)),
			"cannot apply [+1 +2]: there are no voters yet; add the first one with a single change, not a joint one"},
		{"an empty configuration does not become joint with one change", Config{}, explicit(add(1)),
			"cannot apply joint-explicit [+1]: there are no voters yet; add the first one with a single change, not a joint one"},
		{"a simple configuration cannot be left", three, auto(),
			"cannot apply leave-joint: an empty change ends a joint configuration, but the configuration is not joint"},
		{"a simple configuration cannot be left with nil", three, nil,
			"cannot apply leave-joint: an empty change ends a joint configuration, but the configuration is not joint"},
		{"an empty configuration cannot be left", Config{}, auto(),
			"cannot apply leave-joint: an empty change ends a joint configuration, but the configuration is not joint"},
		{"a joint configuration takes no simple change", joint, auto(add(7)),
			"cannot apply [+7]: the configuration is joint; wait until that ends, or end an explicit one with an empty ConfChangeV2"},
		{"a joint configuration takes no update", joint, auto(update(1)),
			"cannot apply [update:1]: the configuration is joint; wait until that ends, or end an explicit one with an empty ConfChangeV2"},
		{"a joint configuration takes no further joint change", joint, auto(add(7), add(8)),
			"cannot apply [+7 +8]: the configuration is joint; wait until that ends, or end an explicit one with an empty ConfChangeV2"},
		{"a joint configuration takes no transition JointImplicit", joint, implicit(),
			"cannot apply joint []: the configuration is joint; wait until that ends, or end an explicit one with an empty ConfChangeV2"},
		{"a joint configuration takes no transition JointExplicit", joint, explicit(),
			"cannot apply joint-explicit []: the configuration is joint; wait until that ends, or end an explicit one with an empty ConfChangeV2"},
		{"an unknown type", three, auto(change(9, 4)), "cannot apply [unknown9:4]: unknown ConfChangeType 9"},
		{"a negative type", three, auto(change(-1, 4)), "cannot apply [unknown-1:4]: unknown ConfChangeType -1"},
		{"an unknown transition", three, &raftpb.ConfChangeV2{Transition: 3, Changes: auto(add(4)).Changes},
			"cannot apply unknown3 [+4]: unknown ConfChangeTransition 3"},
		{"an unknown transition without changes", joint, &raftpb.ConfChangeV2{Transition: -1},
			"cannot apply unknown-1 []: unknown ConfChangeTransition -1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := tt.from.Next(tt.cc)
			var typed *Error
			require.ErrorAs(t, err, &typed)
			assert.EqualError(t, err, tt.want)
			assert.Equal(t, raftpb.DescribeConfChange(tt.cc), typed.Change)
			assert.Zero(t, got)
		})
	}
}

// model does the same as Next, but is written independently, with sets. If a change names a member
// several times, the last mention decides the member's role.
type model struct {
	voters, outgoing, learners, learnersNext map[uint64]bool
	autoLeave                                bool
}

func set(ids []uint64) map[uint64]bool {
	res := map[uint64]bool{}
	for _, id := range ids {
		res[id] = true
	}
	return res
}

func list(set map[uint64]bool) []uint64 { return slices.Sorted(maps.Keys(set)) }

func modelOf(c Config) model {
	return model{set(c.Voters), set(c.VotersOutgoing()), set(c.Learners), set(c.LearnersNext()), c.AutoLeave()}
}

func (m model) config() Config {
	c := Config{Voters: list(m.voters), Learners: list(m.learners)}
	if len(m.outgoing) > 0 {
		c.Outgoing = &Outgoing{list(m.outgoing), list(m.learnersNext), m.autoLeave}
	}
	return c
}

// next returns the model after the change cc, or false if cc is illegal.
func (m model) next(cc *raftpb.ConfChangeV2) (model, bool) {
	leave := len(cc.Changes) == 0 && cc.Transition == raftpb.ConfChangeTransitionAuto
	isJoint := len(m.outgoing) > 0
	if cc.Transition < 0 || cc.Transition > 2 || leave != isJoint {
		return model{}, false
	}
	if leave {
		maps.Copy(m.learners, m.learnersNext)
		return model{voters: m.voters, learners: m.learners}, true
	}
	if simple := len(cc.Changes) == 1 && cc.Transition == raftpb.ConfChangeTransitionAuto; !simple {
		if len(m.voters) == 0 {
			return model{}, false
		}
		m.outgoing = maps.Clone(m.voters)
		m.autoLeave = cc.Transition != raftpb.ConfChangeTransitionJointExplicit
	}
	last := map[uint64]raftpb.ConfChangeType{}
	for _, ch := range cc.Changes {
		switch {
		case ch.NodeId == 0:
			continue
		case ch.Type < 0 || ch.Type > 3:
			return model{}, false
		}
		if ch.Type != raftpb.ConfChangeUpdateNode {
			last[ch.NodeId] = ch.Type
		}
	}
	for id, what := range last {
		delete(m.voters, id)
		delete(m.learners, id)
		switch {
		case what == raftpb.ConfChangeAddNode:
			m.voters[id] = true
		case what == raftpb.ConfChangeAddLearnerNode && m.outgoing[id]:
			m.learnersNext[id] = true
		case what == raftpb.ConfChangeAddLearnerNode:
			m.learners[id] = true
		}
	}
	return m, len(m.voters) > 0
}

// maxID is small, because the tests look at all quorums.
const maxID = 6

// drawChange draws a change, which may be illegal.
func drawChange(t *rapid.T) *raftpb.ConfChangeV2 {
	if rapid.IntRange(0, 2).Draw(t, "leave") == 0 {
		return auto()
	}
	single := rapid.Custom(func(t *rapid.T) *raftpb.ConfChangeSingle {
		kind := rapid.SampledFrom([]raftpb.ConfChangeType{0, 0, 0, 1, 1, 2, 3, 3}).Draw(t, "type")
		id := rapid.Uint64Range(1, maxID).Draw(t, "id")
		switch rapid.IntRange(0, 49).Draw(t, "odd") {
		case 0:
			kind = raftpb.ConfChangeType(rapid.SampledFrom([]int32{-1, 4, 100}).Draw(t, "unknown"))
		case 1:
			id = 0
		}
		return change(kind, id)
	})
	transition := rapid.SampledFrom([]int32{0, 0, 0, 1, 2, 2, 3}).Draw(t, "transition")
	return &raftpb.ConfChangeV2{
		Transition: raftpb.ConfChangeTransition(transition),
		Changes:    rapid.SliceOfN(single, 0, 5).Draw(t, "changes"),
	}
}

// reachable draws a configuration that results from several changes.
func reachable(t *rapid.T) Config {
	var c Config
	for range rapid.IntRange(0, 8).Draw(t, "steps") {
		if next, err := c.Next(drawChange(t)); err == nil {
			c = next
		}
	}
	return c
}

func TestNextModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		from, cc := reachable(t), drawChange(t)
		before := modelOf(from).config()
		got, err := from.Next(cc)
		require.Equal(t, before, from, "Next must not change its receiver")
		want, legal := modelOf(from).next(cc)
		if !legal {
			require.Error(t, err)
			return
		}
		require.NoError(t, err)
		require.Equal(t, want.config(), got)
		require.NoError(t, got.validate())
		require.NotEmpty(t, got.Voters)
	})
}

func TestNextKeepsOtherConfigurations(t *testing.T) {
	step := func(c Config, cc *raftpb.ConfChangeV2) Config {
		t.Helper()
		next, err := c.Next(cc)
		require.NoError(t, err)
		return next
	}
	var c Config
	for id := uint64(10); id <= 100; id += 10 {
		c = step(c, auto(add(id)))
		before := modelOf(c).config()
		low, high := step(c, auto(add(1))), step(c, auto(add(id+1)))
		assert.Equal(t, before, c)
		assert.Equal(t, slices.Concat(ids(1), before.Voters), low.Voters)
		assert.Equal(t, slices.Concat(before.Voters, ids(id+1)), high.Voters)
	}
}

// quorums returns every set of members that can decide in c, as a number with a bit per member.
func quorums(c Config) []uint {
	var res []uint
	for s := range uint(1) << (maxID + 1) {
		if majority(c.Voters, s) && (!c.Joint() || majority(c.VotersOutgoing(), s)) {
			res = append(res, s)
		}
	}
	return res
}

func majority(voters []uint64, s uint) bool {
	n := 0
	for _, id := range voters {
		if s&(1<<id) != 0 {
			n++
		}
	}
	return n*2 > len(voters)
}

func TestQuorumsOfAdjacentConfigurationsIntersect(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		from := reachable(t)
		to, err := from.Next(drawChange(t))
		if err != nil || len(from.Voters) == 0 {
			return
		}
		after := quorums(to)
		require.NotEmpty(t, after)
		for _, a := range quorums(from) {
			for _, b := range after {
				require.NotZero(t, a&b, "a quorum of %+v and one of %+v have no member in common: %b, %b", from, to, a, b)
			}
		}
	})
}
