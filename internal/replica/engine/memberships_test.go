package engine

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/raftpb"
)

func TestEqualMembershipsShareMemory(t *testing.T) {
	of := func(voters ...uint64) *membership.Membership {
		m := &membership.Membership{Conf: &raftpb.ConfState{Voters: voters}, Addresses: map[uint64]string{}}
		for _, id := range voters {
			m.Addresses[id] = "address"
		}
		return m
	}
	var s memberships
	first := s.share(of(1, 2))
	assert.Same(t, first, s.share(of(1, 2)))

	moved, learner, left := of(1, 2), of(1, 2), of(1, 2)
	moved.Addresses[2] = "another"
	learner.Conf.Learners = []uint64{3}
	left.Removed = map[uint64]string{3: "address"}
	for _, other := range []*membership.Membership{of(1), moved, learner, left} {
		assert.Same(t, other, s.share(other))
	}
	for id := range uint64(len(s.newest)) {
		s.share(of(id + 10))
	}
	assert.NotSame(t, first, s.share(of(1, 2)), "only the newest are kept")
}
