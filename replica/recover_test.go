package replica_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/replica"
)

// A deposed leader has the longest log, but lacks an answered command.
func TestRecoverChoosesByTermAndTakesNewAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ctx := within(t, time.Minute)
		former := c.requireOneID()
		require.NoError(t, c.Member(1).Lead(ctx, 1))
		c.add(1, 1)
		c.stop(2)
		c.stop(3)
		var calls sync.WaitGroup
		for range 20 {
			calls.Go(func() { _, _ = c.Member(1).Do(within(t, 300*time.Millisecond), Add{"never answered", 1}) })
		}
		calls.Wait()
		running := statusOf(c.Member(1))
		_, err := replica.Inspect(c.Dir(1))
		require.ErrorIs(t, err, raftlog.ErrLocked)
		c.stop(1)
		c.Start(2)
		c.Start(3)
		c.add(2, 2)
		c.stop(3)
		c.stop(2)

		inspect := func(id uint64) replica.Status {
			groups, err := replica.Inspect(c.Dir(id))
			require.NoError(t, err)
			require.Len(t, groups, 1)
			return groups[0].Status
		}
		one, two := inspect(1), inspect(2)
		assert.Zero(t, one.CompareLog(running))
		assert.Equal(t, former, one.Cluster)
		assert.Len(t, one.Members, 3)
		require.Greater(t, one.LastIndex, two.LastIndex)
		require.Positive(t, two.CompareLog(one))

		_, err = replica.Recover(c.Dir(2))
		require.NoError(t, err)
		const moved, public = "moved", "public"
		c.Start(2, onlyItself, at(moved))
		require.NoError(t, c.Member(2).Add(ctx, 4, c.join(4, joins)))
		c.add(4, 3)
		assert.Equal(t, moved, statusOf(c.Member(4)).Members[0].Address)
		assert.NotEqual(t, former, c.requireOneID())
		assert.Equal(t, []string{former}, statusOf(c.Member(2)).Formers)
		assert.Equal(t, []string{former}, statusOf(c.Member(4)).Formers)

		// Only the address from before the recovery is corrected, not a later one.
		require.NoError(t, c.Member(2).Remove(ctx, 4))
		require.ErrorIs(t, c.ended(4), replica.ErrRemoved)
		require.NoError(t, c.Member(2).Move(ctx, 2, public))
		c.stop(2)
		c.Start(2, onlyItself, at(moved))
		c.add(2, 4)
		c.add(2, 5)
		assert.Equal(t, public, statusOf(c.Member(2)).Members[0].Address)
	})
}

func TestRecoverWithOneMember(t *testing.T) {
	for _, interval := range []int64{0, 400} {
		runInBubble(t, fmt.Sprint(interval), func(t *testing.T) {
			c := newCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes = interval })
			ctx := within(t, 20*time.Second)
			for i := range 50 {
				c.addAndSettle(uint64(i%3)+1, i+1)
			}
			last := statusOf(c.Member(2)).LastIndex
			for id := range uint64(3) {
				c.stop(id + 1)
			}
			before, err := replica.Inspect(c.Dir(2))
			require.NoError(t, err)
			r, err := replica.Recover(c.Dir(2))
			require.NoError(t, err)
			after, err := replica.Inspect(c.Dir(2))
			require.NoError(t, err)
			assert.Greater(t, after[0].LastTerm, before[0].Term, "a former leader may have other entries of its term at these indexes")
			assert.EqualValues(t, 2, r.ID)
			assert.GreaterOrEqual(t, r.Kept, last)
			assert.LessOrEqual(t, r.Committed, r.Kept)

			c.Start(2)
			c.add(2, 51)
			c.Start(1) // member 2 refuses its connections
			require.ErrorIs(t, c.Member(1).Read(within(t, 300*time.Millisecond), func(Counters) {}), replica.ErrSplit)
			address := c.join(4, func(cfg *replica.Config) { delete(cfg.Members, 1); delete(cfg.Members, 3) })
			require.NoError(t, c.Member(2).Add(ctx, 4, address))
			c.add(4, 52)
		})
	}
}

// A recovered member must refuse all former members, even those that its log does not name. Here
// members 4 and 5 were added while it was down.
func TestRecoverRefusesUnknownFormerMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ctx := within(t, time.Minute)
		c.add(1, 1) // member 1 answers this command, so it has stored the command
		c.stop(1)
		for _, id := range []uint64{4, 5} {
			require.NoError(t, c.Member(2).Add(ctx, id, c.join(id)))
		}
		for _, id := range []uint64{3, 2, 4, 5, 4} { // each new leader raises the term
			require.NoError(t, c.Member(id).Lead(ctx, id))
		}
		for _, id := range []uint64{2, 3, 4, 5} {
			c.stop(id)
		}
		_, err := replica.Recover(c.Dir(1))
		require.NoError(t, err)
		c.Start(1)
		c.add(1, 2)
		c.Start(4)
		c.Start(5)
		for want := 3; want < 8; want++ {
			c.stop(1)
			c.Start(1)
			_, err := c.Member(4).Do(within(t, 300*time.Millisecond), Add{"visits", 100})
			require.Error(t, err, "4 and 5 alone are no majority")
			c.add(1, want)
		}
	})
}
