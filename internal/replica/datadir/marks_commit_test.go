package datadir

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
)

// More groups commit at once than the file has room for at first.
func TestEachProcessLearnsWhichGroupsWereInCommit(t *testing.T) {
	rng, files, begun := rand.New(rand.NewPCG(1, 2)), memfs.New(), map[uint64]bool{}
	groups := []uint64{math.MaxUint64}
	for group := range uint64(600) {
		groups = append(groups, group)
	}
	for process := range 12 {
		me := NewIdentity(files, ".", &IdentityRecord{})
		for _, group := range groups {
			cause, err := me.Marks(group).Unsynced()
			require.NoError(t, err)
			require.Equal(t, begun[group], cause != nil, "process %d, group %d", process, group)
			if rng.IntN(50) == 0 {
				require.NoError(t, me.Marks(group).ClearAll())
				begun[group] = false
			}
		}
		require.NoError(t, me.Marks(0).OpenCommits())
		for range 1000 {
			group := groups[rng.IntN(len(groups))]
			if begun[group] = rng.IntN(2) == 0; begun[group] {
				require.NoError(t, me.Marks(group).BeginCommit())
			} else {
				me.Marks(group).EndCommit()
			}
		}
		if process%2 == 0 {
			files.Kill()
		} else {
			me.Marks(0).CloseCommits()
			files.PowerFailure(nil, 0)
		}
	}
}
