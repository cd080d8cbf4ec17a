package belonging

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// hosts says which host runs at each address.
type hosts map[string]uint64

// run lets member 1 lead for some ticks, while these hosts run. Candidates catch up unless they are slow.
func (w *testWorld) run(ticks int, running hosts, slow bool) {
	var perform func([]Action)
	perform = func(actions []Action) {
		for _, a := range actions {
			switch a := a.(type) {
			case Identify:
				perform(w.Handle(Identified{Address: a.Address, There: Identity{ID: running[a.Address], Address: a.Address}}))
			case Propose:
				perform(w.apply(a.Change))
			}
		}
	}
	for range ticks {
		w.now, w.heard = w.now+1, nil
		for _, id := range running {
			if w.members.Addresses[id] != "" {
				w.heard.Add(id)
				w.dirs[id] = testDirOf(id)
			}
		}
		for _, address := range slices.Sorted(maps.Keys(running)) {
			id := running[address]
			if request := w.frame(id, wire.FrameAddMe, w.Cluster()); w.members.Addresses[id] != address {
				request.Frame.Remote.Address = address
				perform(w.Handle(request))
			} else if !slow {
				perform(w.Handle(CaughtUp{Candidate: id}))
			}
		}
		perform(w.Handle(Ticked{}))
	}
}

// roster describes the members as id@address. "?" marks a candidate, and "-" a non-voter.
func (w *testWorld) roster() string {
	var all []string
	for _, id := range ids(w.members.Addresses) {
		marks := strings.Repeat("?", int(oneIf(w.members.IsJoiner(id)))) + strings.Repeat("-", int(oneIf(w.members.NonVoter(id))))
		all = append(all, fmt.Sprint(id, "@", w.members.Addresses[id], marks))
	}
	return strings.Join(all, " ")
}

// Members 1 to 4 run at a:1 to a:4, which are the Peers unless a case names others. Member 1 leads, and member 2 stays where it is.
func TestLeaderConverges(t *testing.T) {
	for _, tt := range []struct {
		name     string
		peers    string
		nonVoter uint64
		before   hosts // they run first, and no candidate catches up
		then     hosts
		want     string
	}{
		{name: "nothing to do", then: hosts{"a:3": 3, "a:4": 4}, want: "3@a:3 4@a:4"},
		{name: "a member is down", then: hosts{"a:3": 3}, want: "3@a:3 4@a:4"},
		{name: "a move", then: hosts{"a:3": 3, "b:4": 4}, want: "3@a:3 4@b:4"},
		{name: "a swap", then: hosts{"a:3": 4, "a:4": 3}, want: "3@a:4 4@a:3"},
		{name: "growth", peers: "a:1 a:2 a:3 a:4 a:5", then: hosts{"a:3": 3, "a:4": 4, "a:5": 5}, want: "3@a:3 4@a:4 5@a:5"},
		{name: "a stranger", then: hosts{"a:3": 3, "a:4": 4, "a:5": 5}, want: "3@a:3 4@a:4"},
		{name: "a stranger beside a displaced member", then: hosts{"a:3": 4, "a:5": 5}, want: "3@a:3 4@a:3"},
		{name: "the lost disk of an added member", peers: "a:1 a:2 a:3", then: hosts{"a:3": 3, "a:4": 5}, want: "3@a:3 5@a:4"},
		{name: "a slow swap with an added member", peers: "a:1 a:2 a:3", then: hosts{"a:3": 4}, want: "3@a:3 4@a:3"},
		{name: "a lost disk", then: hosts{"a:3": 3, "a:4": 5}, want: "3@a:3 5@a:4"},
		{name: "the lost disk of a non-voter", nonVoter: 4, then: hosts{"a:3": 3, "a:4": 5}, want: "3@a:3 5@a:4-"},
		{name: "lost again while being added", before: hosts{"a:3": 3, "a:4": 5}, then: hosts{"a:3": 3, "a:4": 6}, want: "3@a:3 6@a:4"},
		{name: "a late mount", before: hosts{"a:3": 3, "a:4": 5}, then: hosts{"a:3": 3, "a:4": 4}, want: "3@a:3 4@a:4"},
		{name: "the predecessor has only moved", before: hosts{"a:3": 3, "a:4": 5}, then: hosts{"a:3": 3, "a:4": 5, "b:4": 4}, want: "3@a:3 4@b:4 5@a:4"},
		{name: "volumes shift, and one is lost", then: hosts{"a:3": 4, "a:4": 5}, want: "4@a:3 5@a:4"},
		{name: "a shift while being added", before: hosts{"a:4": 5}, then: hosts{"a:3": 4, "a:4": 5}, want: "4@a:3 5@a:4"},
		{name: "a displaced member waits for a vacant address", then: hosts{"a:3": 4}, want: "3@a:3 4@a:3"},
		{name: "two lost members have one address", before: hosts{"a:3": 4}, then: hosts{"a:3": 5, "a:4": 6}, want: "5@a:3 6@a:4"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newTestWorld(t)
			w.restart(Entrance{Members: listOf(1), Peers: strings.Fields(cmp.Or(tt.peers, "a:1 a:2 a:3 a:4"))}, 1, 2, 3, 4)
			if tt.nonVoter != 0 {
				w.apply(membership.Change(raftpb.ConfChangeAddLearnerNode, tt.nonVoter, membership.ChangeDetails{}))
			}
			w.leader = Leader{ID: 1, IsSelf: true}
			if tt.before != nil {
				tt.before["a:2"] = 2
				w.run(3*ElectionTicks, tt.before, true)
			}
			tt.then["a:2"] = 2
			w.run(2*displacedTicks, tt.then, false)
			assert.Equal(t, "1@a:1 2@a:2 "+tt.want, w.roster())
			assert.False(t, w.Busy(), "the group may rest")
		})
	}
}

func TestLeaderLooksAgainBeforeItAdds(t *testing.T) {
	w := newTestWorld(t)
	w.restart(Entrance{Members: listOf(1), Peers: []string{"a:1", "a:2", "a:3"}}, 1, 2, 3)
	w.leader, w.progress.Changing = Leader{ID: 1, IsSelf: true}, true
	w.run(ElectionTicks, hosts{"a:2": 2, "a:3": 5}, false)
	w.progress.Changing = false
	assert.True(t, w.Busy())
	w.run(2*answerTicks, hosts{"a:2": 2}, false)
	assert.Equal(t, "1@a:1 2@a:2 3@a:3", w.roster())
	assert.False(t, w.Busy())
}

// The volumes shift so quickly that the leader still hears member 3, which is lost, when member 2 has its address.
func TestLeaderWaitsWhileItHearsTwoMembersWithOneAddress(t *testing.T) {
	w := newTestWorld(t)
	w.restart(Entrance{Members: listOf(1), Peers: []string{"a:1", "a:2", "a:3"}}, 1, 2, 3)
	w.leader, w.now = Leader{ID: 1, IsSelf: true}, ElectionTicks
	w.run(answerTicks, hosts{"a:3": 2}, false)
	w.heard = IDs{2, 3}
	assert.True(t, w.Busy(), "one of the two will turn out to be displaced")

	request := w.frame(4, wire.FrameAddMe, w.Cluster())
	request.Frame.Remote.Address = "a:2"
	w.Handle(request)
	found := w.Handle(Identified{Address: "a:2", There: Identity{ID: 4, Address: "a:2"}})
	assert.NotContains(t, kinds(found), "Propose", "it would be a fourth voter")

	w.run(2*ElectionTicks, hosts{"a:2": 4, "a:3": 2}, false)
	assert.Equal(t, "1@a:1 2@a:3 4@a:2", w.roster())
}

func TestLongAddressIsNeitherRequestedNorGranted(t *testing.T) {
	for size, want := range map[int]bool{membership.MaxAddress: true, membership.MaxAddress + 1: false} {
		address := strings.Repeat("a", size)
		w := newTestWorld(t)
		w.restart(Entrance{Members: map[uint64]string{1: address}, Peers: []string{"a:2", "a:3", address}}, 1, 2, 3)
		assert.Equal(t, want, w.misplaced, "from the Config")

		w.leader = Leader{ID: 1, IsSelf: true}
		for _, id := range []uint64{2, 5} {
			request := w.frame(id, wire.FrameAddMe, w.Cluster())
			request.Frame.Remote.Address = address
			assert.Equal(t, want, strings.Contains(kinds(w.Handle(request)), "Wake"), "from the greeting of host %d", id)
		}
	}
}

func TestLeaderLimitsOnlyNewRequestsOfStrangers(t *testing.T) {
	w := worldIn(t, Member)
	takes := func(id uint64, address string) bool {
		request := w.frame(id, wire.FrameAddMe, w.Cluster())
		request.Frame.Remote.Address = address
		return strings.Contains(kinds(w.Handle(request)), "Wake")
	}
	for i := range uint64(1000) {
		assert.False(t, takes(1000+i, fmt.Sprint("b:", i)))
	}
	assert.Nil(t, w.survey, "unlisted hosts take no room")
	for i := range uint64(mostRequests) {
		assert.True(t, takes(100+i, "a:2"))
	}
	assert.False(t, takes(99, "a:2"), "one more stranger")
	assert.True(t, takes(100, "a:2"), "a repetition")
	assert.True(t, takes(2, "b:2"), "a member that has moved")
}
