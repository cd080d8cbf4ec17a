package replica_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// A member that has begun a cluster of its own cannot be added to another cluster. The two logs
// could have different commands with the same term and index, and Raft would treat them as equal.
func TestMembershipRefusesMemberOfAnotherCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	for i := range 10 {
		c.add(1, i+1)
	}
	c.stop(1)
	c.start(1) // the restart gives member 1 a higher term than member 2 will have
	address := c.join(2, func(cfg *replica.Config) { delete(cfg.Members, 1) })
	for i := range 5 {
		c.add(2, i+1)
	}
	require.EventuallyWithT(t, func(soon *assert.CollectT) {
		err := c.members[1].Add(within(t, 300*time.Millisecond), 2, address)
		require.ErrorIs(t, err, replica.ErrUnknownOutcome)
		assert.ErrorContains(soon, err, "it has begun a cluster of its own: Remove it")
	}, 20*time.Second, time.Millisecond)
	c.add(1, 11)
	c.add(2, 6)
}
