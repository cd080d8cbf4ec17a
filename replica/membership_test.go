package replica_test

import (
	"context"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/replica"
)

func TestMembershipRefusesMemberWithoutItsData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(3, 1)
		c.stop(3)
		c.Wipe(3)
		c.Start(3)
		_, err := c.Member(3).Do(within(t, 10*time.Second), Add{"visits", 1})
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.ErrorIs(t, err, replica.ErrIdentity)
		require.ErrorContains(t, err, "if the original directory was only moved, move it back; otherwise replace this member")
		require.ErrorIs(t, c.ended(3), replica.ErrIdentity)
	})
}

// A new member must also store the directory id of a member that was down during the join. Here members
// 4 and 5 join while member 3 is down. Without the directory id of member 3, they would accept
// member 3 even after it has lost its data.
func TestMembersStoreTheDirectoryOfEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ctx := within(t, 30*time.Second)
		c.add(1, 1)
		c.stop(3)
		for _, id := range []uint64{4, 5} {
			require.NoError(t, c.Member(1).Add(ctx, id, c.join(id)))
		}
		c.Start(3)
		for _, id := range []uint64{4, 5} {
			require.Eventually(t, func() bool {
				data, err := disk.ReadFile(c.Disk(id), filepath.Join(c.Dir(id), "identity.json"))
				return err == nil && regexp.MustCompile(`"3": "\w+"`).Match(data)
			}, 10*time.Second, 10*time.Millisecond)
		}
	})
}

func TestMembershipReplaceAndRemove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes = 400 })
		ctx := within(t, 30*time.Second)
		for i := range 100 {
			c.addAndSettle(uint64(i%3)+1, i+1)
		}
		address := c.join(4)
		require.NoError(t, c.Member(2).Add(ctx, 4, address))
		require.NoError(t, c.Member(2).Add(ctx, 4, address), "a call may be repeated")
		c.add(4, 101)

		// The new member replaces one that is running.
		address = c.join(5)
		require.NoError(t, c.Member(4).Replace(ctx, 1, 5, address))
		require.NoError(t, c.Member(4).Replace(ctx, 1, 5, address), "a call may be repeated")
		require.ErrorIs(t, c.ended(1), replica.ErrRemoved)
		c.add(5, 102)

		// This member is down when it is removed. It learns of its removal after its restart.
		c.stop(2)
		require.NoError(t, c.Member(3).Remove(ctx, 2))
		c.Start(2)
		_, err := c.Member(2).Do(ctx, Add{"visits", 1})
		require.ErrorIs(t, err, replica.ErrRemoved)
		require.ErrorIs(t, c.ended(2), replica.ErrRemoved)
		c.add(3, 103)

		err = c.Member(3).Add(ctx, 2, address)
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.ErrorContains(t, err, "never used again")
		for _, m := range statusOf(c.Member(3)).Members {
			assert.True(t, m.Voter)
			assert.Contains(t, []uint64{3, 4, 5}, m.ID)
		}
	})
}

func TestMembershipRepeatedRemove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4)
		ctx := within(t, time.Minute)
		c.add(1, 1)
		require.NoError(t, c.Member(1).Remove(ctx, 4))
		for id, says := range map[uint64]string{4: "was removed", 9: "no such member"} {
			err := c.Member(2).Remove(ctx, id)
			require.ErrorIs(t, err, replica.ErrNoEffect)
			require.ErrorContains(t, err, says)
		}
		require.NoError(t, c.Member(2).Read(ctx, func(Counters) {}))
		require.Len(t, c.Member(2).Status().Members, 3)

		for range 2 {
			require.NoError(t, c.Member(3).Remove(ctx, 3), "a member removes itself")
		}
		require.ErrorIs(t, c.ended(3), replica.ErrRemoved)
		require.ErrorIs(t, c.ended(4), replica.ErrRemoved)
	})
}

// A new member whose Config names only one other member learns the remaining members from that one.
func TestMembershipAddWithOneKnownMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(1, 1)
		address := c.join(4, func(cfg *replica.Config) { delete(cfg.Members, 1); delete(cfg.Members, 3) })
		require.NoError(t, c.Member(1).Add(within(t, 20*time.Second), 4, address))
		c.add(4, 2)
	})
}

// Replace must work on a member that has just started, and has not read its log yet.
func TestMembershipReplaceRightAfterOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		ctx := within(t, 10*time.Second)
		require.ErrorContains(t, c.Member(1).Replace(ctx, 7, 2, nowhere), "there is no such member")
		c.stop(1)
		c.Start(1)
		require.NoError(t, c.Member(1).Replace(ctx, 1, 2, c.join(2)))
		require.ErrorIs(t, c.ended(1), replica.ErrRemoved)
	})
}

// If the new member is in the cluster already, Replace only removes the former one.
func TestMembershipReplaceByExistingMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ctx := within(t, 20*time.Second)
		address := c.join(4)
		require.NoError(t, c.Member(1).Add(ctx, 4, address))
		require.NoError(t, c.Member(1).Replace(ctx, 3, 4, address))
		require.ErrorIs(t, c.ended(3), replica.ErrRemoved)
		require.Len(t, statusOf(c.Member(1)).Members, 3)
	})
}

func TestMembershipChangeKeepsMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ctx := within(t, 20*time.Second)
		require.NoError(t, c.Member(1).Lead(ctx, 1))
		c.stop(3)
		synctest.Wait() // member 3 is also inactive while its first answer is on its way
		require.Eventually(t, func() bool { return !c.Member(1).Status().Members[2].Active }, 5*time.Second, time.Millisecond)
		for _, from := range []uint64{1, 2} {
			err := c.Member(from).Remove(ctx, 2) // would leave members 1 and 3, and 3 is down
			require.ErrorIs(t, err, replica.ErrNoEffect)
			require.ErrorContains(t, err, "majority")
		}
		require.NoError(t, c.Member(2).Remove(ctx, 3))
		c.stop(2)
		require.Error(t, c.Member(1).Remove(within(t, time.Second), 2), "member 2 is down, and its removal needs its acknowledgement")
	})
}

// Two callers can add the same member at the same time.
func TestMembershipConcurrentAdd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.add(1, 1)
		address := c.join(2)
		var running sync.WaitGroup
		for range 2 {
			running.Go(func() { assert.NoError(t, c.Member(1).Add(within(t, 10*time.Second), 2, address)) })
		}
		running.Wait()
	})
}

// If Remove removes a member that is being added, the caller of Add gets an error.
func TestMembershipAddEndsWithRemove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		ctx := within(t, 20*time.Second)
		c.add(1, 1)
		ended := make(chan error, 1)
		adding, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { ended <- c.Member(1).Add(adding, 2, nowhere) }()
		require.Eventually(t, func() bool { return len(c.Member(1).Status().Members) == 2 }, 5*time.Second, time.Millisecond)
		require.NoError(t, c.Member(1).Remove(ctx, 2))
		select {
		case err := <-ended:
			require.ErrorIs(t, err, replica.ErrNoEffect)
		case <-ctx.Done():
			t.Error("Add still waits for a member that was removed")
		}
	})
}

func TestMembershipRemoveSelf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, id := range []uint64{2, 1} {
			c := newCluster(t, 3)
			ctx := within(t, 20*time.Second)
			require.NoError(t, c.Member(2).Lead(ctx, 1))
			require.NoError(t, c.Member(id).Remove(ctx, id))
			require.ErrorIs(t, c.ended(id), replica.ErrRemoved)
		}
	})
}
