package belonging

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/raftpb"
)

func TestDirectoryOfANewMemberIsStoredOnlyBeforeItsPromotion(t *testing.T) {
	cluster := lineageOf(1, 2)
	for from, answer := range map[uint64]welcome{
		2: {Begun: true, Lineage: cluster, Members: listOf(1, 2, 3), Dirs: dirsOf(1, 2, 3)},
		3: {Added: &cluster},
	} {
		for name, tt := range map[string]struct {
			change func(*testWorld)
			stores bool
		}{
			"it is being added":       {func(*testWorld) {}, true},
			"a change is not applied": {func(w *testWorld) { w.changing = true }, false},
			"it votes":                {func(w *testWorld) { w.apply(w.members.Completion(3)) }, false},
		} {
			w := newTestWorld(t)
			w.restart(Entrance{Members: listOf(1, 2)}, 1, 2)
			w.apply(Change(raftpb.ConfChangeAddLearnerNode, 3, Candidate(3, "a:3", 0)))
			tt.change(w)
			stores := slices.ContainsFunc(w.Handle(w.welcomeOf(from, answer)), func(a Action) bool {
				store, is := a.(StoreDirs)
				return is && store.Dirs[3] == testDirOf(3)
			})
			assert.Equal(t, tt.stores, stores, "%s, and member %d answers", name, from)
		}
	}
}
