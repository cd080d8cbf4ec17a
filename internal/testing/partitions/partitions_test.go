package partitions

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft"
)

// The module compare checks that etcd's raft is stuck in just these sets.
func TestSetsWithoutAnElectableMember(t *testing.T) {
	for _, tt := range []struct {
		family   Family
		workable int
		byStale  [3]int
	}{
		{Three, 37, [3]int{0, 0, 0}},
		{Five, 998, [3]int{0, 7, 16}},
	} {
		sets := tt.family.Workable()
		assert.Len(t, sets, tt.workable)
		var byStale [3]int
		for _, links := range sets {
			for stale := range uint64(3) {
				if !links.Electable(stale) {
					byStale[stale]++
				}
			}
		}
		assert.Equal(t, tt.byStale, byStale)
	}
}

// Without pre-vote and check-quorum, a deaf member deposes each leader.
func TestRunNoticesChangingLeaders(t *testing.T) {
	links := Links{members: 3}
	links.down[1][3], links.down[2][3] = true, true
	c := Case{Links: links, Load: Idle}
	assert.Equal(t, "3 members with the links [1-2 3>1 3>2]", links.String())
	assert.Equal(t, Recovered, c.Run(t, RawNodes(raft.Config{})))
	assert.Equal(t, Unstable, c.Run(t, RawNodes(raft.Config{DisablePreVote: true, DisableCheckQuorum: true})))
}
