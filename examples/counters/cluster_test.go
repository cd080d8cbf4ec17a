package main

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
)

// No answered command is lost in a partition, or in a power failure of the leader.
func TestCountersSurviveFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, func(string) Counters { return Counters{} })
		visit := func(want int) {
			got, err := c.Member(c.Leader()).Do(t.Context(), Add{Key: "visits", By: 1})
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
		visit(1)
		c.CutOff(c.Leader())
		visit(2)
		c.Heal()
		crashed := c.Leader()
		c.Crash(crashed)
		visit(3)
		err := c.Start(crashed).Read(t.Context(), func(c Counters) { require.Equal(t, 3, c["visits"]) })
		require.NoError(t, err)
	})
}
