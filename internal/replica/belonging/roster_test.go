package belonging

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
)

// A volume is not mounted for one start of member 2, so member 3 appears at its address meanwhile.
func TestFoundingWithPeersNeverGoesBackToAnID(t *testing.T) {
	peers := []string{"a:1", "a:2"}
	w := newTestWorld(t)
	w.Handle(Started{How: Entrance{Members: listOf(1), Peers: peers}})
	appears := func(id uint64) Phase {
		w.Handle(Identified{Address: "a:2", There: Identity{ID: id, Address: "a:2"}})
		require.Empty(t, w.enrolment.answers)
		w.Handle(w.welcomeOf(id, welcome{Lineage: membership.Lineage{Founders: map[uint64]string{1: "a:1", id: "a:2"}}, Peers: peers}))
		return w.Phase()
	}
	require.Equal(t, Bootstrapping, appears(2))
	w.Handle(Identified{Address: "a:2", There: Identity{Trouble: "it is down"}})
	require.Equal(t, Bootstrapping, appears(3))
	require.Equal(t, Asking, appears(2))
	require.Contains(t, w.WaitsFor(), "restart this member")
}

// Member 1 is new, and has the Peers a:1 to a:3.
func TestNewMemberAsksOnlyItsOwnCluster(t *testing.T) {
	peers := []string{"a:1", "a:2", "a:3"}
	leads := func(id uint64, others map[uint64]string) welcome {
		return welcome{Begun: true, Leads: true, Lineage: lineageOf(id), Members: membership.Merged(listOf(id), others), Peers: peers}
	}
	here := map[uint64]string{9: "a:1"}
	former := func(leader uint64) welcome {
		return welcome{Begun: true, Lineage: lineageOf(2, 3, 9), Members: membership.Merged(listOf(2, 3), here), Dirs: dirsOf(2, 3, 9), Leader: leader}
	}
	for _, tt := range []struct {
		name    string
		answers map[uint64]welcome
		overdue bool
		now     uint64
		asks    uint64
		why     string
	}{
		{name: "a member has its address", answers: map[uint64]welcome{2: leads(2, here)}, asks: 2},
		{name: "none has, and a peer may still answer", answers: map[uint64]welcome{2: leads(2, nil)}},
		{name: "that peer has missed one question", answers: map[uint64]welcome{2: leads(2, nil)}, overdue: true},
		{name: "that peer stays silent", answers: map[uint64]welcome{2: leads(2, nil)}, overdue: true, now: strangerTicks, asks: 2},
		{name: "the silent peer is a member", answers: map[uint64]welcome{2: leads(2, listOf(3))}, overdue: true, asks: 2},
		{name: "one of two clusters has its address", answers: map[uint64]welcome{2: leads(2, nil), 3: leads(3, here)}, asks: 3},
		{name: "its former cluster was recovered", asks: 3, answers: map[uint64]welcome{2: former(0), 3: leads(3, nil)}},
		{name: "the former cluster still has a leader", why: "the cluster has a leader", answers: map[uint64]welcome{2: former(9), 3: leads(3, nil)}},
		{name: "none of two has", answers: map[uint64]welcome{2: leads(2, nil), 3: leads(3, nil)}, why: "several clusters"},
		{name: "only a follower answers", overdue: true, why: "the cluster has a leader", answers: map[uint64]welcome{
			2: {Begun: true, Lineage: lineageOf(2, 3, 9), Members: membership.Merged(listOf(2, 3), here), Voters: []uint64{2, 3, 9}, Leader: 3},
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newTestWorld(t)
			w.Handle(Started{How: Entrance{Members: listOf(1), Peers: peers}})
			w.enrolment.overdue, w.now = tt.overdue, tt.now
			var asked, want IDs
			for _, id := range ids(tt.answers) {
				w.Handle(Identified{Address: testRemote(id).Address, There: Identity{ID: id, Address: testRemote(id).Address}})
				for _, a := range w.Handle(w.welcomeOf(id, tt.answers[id])) {
					if send, is := a.(Send); is && send.Kind == wire.FrameAddMe {
						asked.Add(send.To)
					}
				}
			}
			if tt.asks != 0 {
				want.Add(tt.asks)
			}
			require.Equal(t, want, asked)
			require.Contains(t, w.WaitsFor(), tt.why)
		})
	}
}

func TestMemberThatHasSeenAClusterDoesNotFound(t *testing.T) {
	w := worldIn(t, Joining)
	w.Handle(Identified{Address: "a:2", There: Identity{ID: 5, Address: "a:2"}})
	w.Handle(w.welcomeOf(5, welcome{Lineage: membership.Lineage{Founders: map[uint64]string{1: "a:1", 5: "a:2"}}, Peers: []string{"a:1", "a:2"}}))
	require.Equal(t, Asking, w.Phase())
	require.Contains(t, w.WaitsFor(), "restart this member")
}

func TestMemberWithMisspelledAddressDoesNotJoin(t *testing.T) {
	w, peers := newTestWorld(t), []string{"A:1", "a:2"}
	w.Handle(Started{How: Entrance{Members: listOf(1), Peers: peers}})
	w.enrolment.overdue = true
	w.Handle(Identified{Address: "A:1", There: Identity{ID: 1, Address: "a:1"}})
	w.Handle(Identified{Address: "a:2", There: Identity{ID: 2, Address: "a:2"}})
	for _, a := range w.Handle(w.welcomeOf(2, welcome{Begun: true, Leads: true, Lineage: lineageOf(2), Members: listOf(2), Peers: peers})) {
		send, _ := a.(Send)
		require.NotEqual(t, wire.FrameAddMe, send.Kind)
	}
	require.Contains(t, w.WaitsFor(), "leads to this member itself")
}

// Member 2 starts once without its volume, while member 3 is not there yet.
func TestFoundingSurvivesALateMountBeforeAnyProposal(t *testing.T) {
	peers := []string{"a:1", "a:2", "a:3"}
	w := newTestWorld(t)
	w.Handle(Started{How: Entrance{Members: listOf(1), Peers: peers}})
	for _, id := range []uint64{2, 5, 2} {
		w.Handle(Identified{Address: "a:2", There: Identity{ID: id, Address: "a:2"}})
	}
	w.Handle(Identified{Address: "a:3", There: Identity{ID: 3, Address: "a:3"}})
	for _, id := range []uint64{2, 3} {
		w.Handle(w.welcomeOf(id, welcome{Lineage: membership.Lineage{Founders: listOf(1, 2, 3)}, Peers: peers}))
	}
	require.Equal(t, Bootstrapping, w.Phase(), w.WaitsFor())
}

// Its own cluster answered late, so member 1 has asked both, and both have begun to add it.
func TestNewMemberThatTwoClustersListTakesThePlaceOfItsPredecessor(t *testing.T) {
	peers := []string{"a:1", "a:2", "a:3"}
	w := newTestWorld(t)
	w.Handle(Started{How: Entrance{Members: listOf(1), Peers: peers}})
	for i, members := range []map[uint64]string{listOf(1, 2), membership.Merged(listOf(1, 3), map[uint64]string{9: "a:1"})} {
		id := uint64(i + 2)
		w.Handle(Identified{Address: peers[i+1], There: Identity{ID: id, Address: peers[i+1]}})
		w.Handle(w.welcomeOf(id, welcome{Begun: true, Leads: true, Lineage: lineageOf(id), Members: members, Peers: peers}))
	}
	require.Equal(t, Joining, w.Phase(), w.WaitsFor())
	require.Equal(t, lineageOf(3).Cluster, w.enrolment.newest().Cluster)
}
