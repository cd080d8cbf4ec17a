package mixed

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// Both libraries must compute the same configuration from the same changes. The changes are random,
// and include changes of member 0, repeated changes, and illegal changes. If etcd's raft panics at a
// change, this library must refuse that change.
func TestConfigurationsMatchEtcd(t *testing.T) {
	legal, illegal := 0, 0
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		voters := []uint64{1, 2, 3}[:1+r.IntN(3)]
		ours, err := newOurs(1, voters, &recorder{}, false, func() raft.Rand { return atOnce{} })
		require.NoError(t, err)
		theirs, err := newTheirs(1, voters, &recorder{})
		require.NoError(t, err)
		var changes []string
		for range 6 {
			cc := drawConfChange(r)
			changes = append(changes, raftpb.DescribeConfChange(cc))
			got, err := ours.node.ApplyConfChange(cc)
			want := applyAsEtcd(theirs.node, cc)
			if want == nil {
				require.ErrorIs(t, err, raft.ErrConfChangeRefused, "voters %v, changes %q", voters, changes)
				illegal++
				break
			}
			require.NoError(t, err, "voters %v, changes %q", voters, changes)
			require.Equal(t, raftpb.DescribeConfState(want), raftpb.DescribeConfState(got), "voters %v, changes %q", voters, changes)
			legal++
		}
	}
	assert.Greater(t, legal, 1000)
	assert.Greater(t, illegal, 1000)
}

func drawConfChange(r *rand.Rand) *raftpb.ConfChangeV2 {
	cc := &raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransition(r.IntN(3))}
	for range []int{0, 1, 1, 1, 2, 3}[r.IntN(6)] {
		kind := raftpb.ConfChangeType(r.IntN(4))
		cc.Changes = append(cc.Changes, &raftpb.ConfChangeSingle{Type: kind, NodeId: r.Uint64N(6)})
	}
	return cc
}

// applyAsEtcd returns the configuration after a change, or nil if etcd's raft panics.
func applyAsEtcd(theirs node, cc *raftpb.ConfChangeV2) (conf *raftpb.ConfState) {
	defer func() {
		if recover() != nil {
			conf = nil
		}
	}()
	conf, _ = theirs.ApplyConfChange(cc) // never returns an error
	return conf
}
