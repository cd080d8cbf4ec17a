package admin_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStatusHasUsageAndLagOfOtherMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		before := memberAt(t, c.on(2).status(), c.Address(1)).Usage
		require.NoError(t, c.Stop(3))
		c.machine(1).delay.Store(int64(100 * time.Millisecond))
		for range 50 {
			c.do(1)
		}
		time.Sleep(time.Second)
		s := c.on(2).status()
		after, stopped := memberAt(t, s, c.Address(1)).Usage, memberAt(t, s, c.Address(3))
		require.Equal(t, before.Commands+50, after.Commands)
		require.InDelta(t, 5, after.CommandSeconds-before.CommandSeconds, 0.5)
		require.Zero(t, after.DiskSize, "the disk is in memory")
		require.Nil(t, stopped.Usage)
		require.Nil(t, stopped.Lag)
		require.Equal(t, new(uint64(0)), memberAt(t, s, c.Address(1)).Lag)
	})
}
