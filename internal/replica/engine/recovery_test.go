package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/raftpb"
)

func TestRecoveryLeavesOneVoter(t *testing.T) {
	for name, conf := range map[string]*raftpb.ConfState{
		"a voter":                  {Voters: []uint64{1, 2, 3}},
		"the only voter":           {Voters: []uint64{1}, Learners: []uint64{2, 3}},
		"a learner":                {Voters: []uint64{2, 3}, Learners: []uint64{1}},
		"in a joint configuration": {Voters: []uint64{1, 2}, VotersOutgoing: []uint64{1, 2, 3}, AutoLeave: true},
	} {
		t.Run(name, func(t *testing.T) {
			members := &membership.Membership{Conf: conf, Addresses: listOf(1, 2, 3)}
			changes, err := ExpelOthers(1, members)
			require.NoError(t, err)
			for i, change := range changes {
				members, err = members.Try(change, uint64(10+i))
				require.NoError(t, err)
			}
			require.Equal(t, []uint64{1}, members.Conf.Voters)
			require.Equal(t, listOf(1), members.Addresses)
			require.Equal(t, listOf(2, 3), members.Removed)
		})
	}
}
