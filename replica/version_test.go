package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func version(n uint64) func(*replica.Config) { return func(cfg *replica.Config) { cfg.Version = n } }

func TestVersionIsTheLowestOfAllMembers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, version(1))
		expect := func(want uint64, ids ...uint64) {
			t.Helper()
			time.Sleep(2 * time.Second)
			for _, id := range ids {
				require.Equal(t, want, c.Member(id).Version(), "member %d", id)
			}
		}
		restart := func(id, n uint64) { c.stop(id); c.Start(id, version(n)) }
		for id := uint64(1); id <= 3; id++ {
			expect(1, 1, 2, 3)
			restart(id, 2)
		}
		expect(2, 1, 2, 3)

		c.stop(3)
		require.NoError(t, c.Member(1).Add(t.Context(), 4, c.join(4), replica.NonVoter))
		expect(1, 1, 2)
		expect(0, 4) // it has never heard member 3
		c.Start(3, version(2))
		expect(1, 3, 4)
		require.NoError(t, c.Member(1).Remove(t.Context(), 4))
		require.ErrorIs(t, c.ended(4), replica.ErrRemoved)
		expect(2, 1, 2, 3)
		restart(2, 1)
		expect(1, 1, 2, 3)
	})
}

func TestVersionWaitsUntilTheMembersAreKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, version(2))
		c.add(1, 1)
		require.EqualValues(t, 2, c.Member(1).Version())
		c.join(2)
		time.Sleep(time.Second)
		require.Zero(t, c.Member(2).Version())
	})
}
