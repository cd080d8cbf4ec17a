package belonging

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/wire"
)

// A volume is not mounted for one start of member 2, so member 3 appears at its address meanwhile.
func TestFoundingWithPeersNeverGoesBackToAnID(t *testing.T) {
	list := []string{"a:1", "a:2"}
	a := &admission{
		self: 1, dirID: testDirOf(1), members: listOf(1), answers: map[uint64]*answer{},
		roster: &roster{own: "a:1", peers: list, found: map[string]Identity{}},
	}
	appears := func(id uint64) verdict {
		require.True(t, a.identified("a:2", Identity{ID: id, Address: "a:2"}))
		require.Empty(t, a.answers)
		founders := map[uint64]string{1: "a:1", id: "a:2"}
		a.answers[id] = &answer{
			welcome: welcome{Lineage: Lineage{Founders: founders, Cluster: foundedID(0, founders, dirsOf(1, id))}, Peers: list},
			from:    &wire.Remote{ID: id, DirID: testDirOf(id), Features: wire.AllFeatures},
		}
		return a.evaluate()
	}
	require.NotNil(t, appears(2).admitted)
	require.False(t, a.identified("a:2", Identity{Trouble: "it is down"}))
	require.NotNil(t, appears(3).admitted)
	again := appears(2)
	require.Nil(t, again.admitted)
	require.Zero(t, again.proposal)
	require.Contains(t, again.why, "restart this member")
}
