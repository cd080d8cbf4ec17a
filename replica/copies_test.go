//go:build slow

package replica_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// flaw makes members report a part of their state as unreadable. They start no repair for such a cause.
func (c *cluster) flaw(ids ...uint64) {
	for _, id := range ids {
		c.Member(id).ReportFlaw(errors.New("a block is unreadable"))
	}
}

func TestRemovalKeepsTheLastIntactState(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		size         int
		flawed, down []uint64
		refused      bool
	}{
		"the others are flawed":             {size: 3, flawed: []uint64{2, 3}, refused: true},
		"the intact one is down":            {size: 3, flawed: []uint64{2, 3}, down: []uint64{1}, refused: true},
		"the other intact one is down":      {size: 5, flawed: []uint64{2, 3, 4}, down: []uint64{5}, refused: true},
		"another one is intact":             {size: 3, flawed: []uint64{2}},
		"the removed one is the flawed one": {size: 3, flawed: []uint64{1}},
		"all are flawed":                    {size: 3, flawed: []uint64{1, 2, 3}},
	} {
		for _, roles := range [][2]uint64{{1, 1}, {1, 2}, {2, 1}, {2, 2}, {2, 3}, {3, 2}} {
			leader, caller := roles[0], roles[1]
			if len(tt.down) > 0 && tt.down[0] == caller {
				continue
			}
			runInBubble(t, fmt.Sprintf("%s, %d leads, %d calls", name, leader, caller), func(t *testing.T) {
				c := newCluster(t, tt.size)
				ctx := within(t, time.Minute)
				c.add(1, 1)
				require.NoError(t, c.Member(leader).Lead(ctx, leader))
				for _, id := range tt.down {
					c.stop(id)
				}
				c.flaw(tt.flawed...) // no report of this can have reached the leader
				err := c.Member(caller).Remove(ctx, 1)
				if tt.refused {
					require.ErrorIs(t, err, replica.ErrLastCopy)
					require.ErrorIs(t, err, replica.ErrNoEffect)
					require.ErrorContains(t, err, "majority", "it says what else Force turns off")
					require.Len(t, statusOf(c.Member(2)).Members, tt.size)
					err = c.Member(caller).Remove(ctx, 1, replica.Force)
				}
				require.NoError(t, err)
				delete(c.running, 1)
				c.Kill(1)
				c.add(2, 2)
			})
		}
	}
}

func TestLastIntactMemberCanLeaveOnceAnotherIsIntact(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(c *cluster) error{
		"a flaw has ended": func(c *cluster) error {
			c.Member(3).ReportFlaw(nil)
			return c.Member(2).Remove(within(c.t, time.Minute), 1)
		},
		"a non-voter has joined": func(c *cluster) error {
			require.NoError(c.t, c.Member(2).Add(within(c.t, time.Minute), 4, c.join(4, joins), replica.NonVoter))
			return c.Member(2).Remove(within(c.t, time.Minute), 1)
		},
		"it is replaced": func(c *cluster) error {
			return c.Member(2).Replace(within(c.t, time.Minute), 1, 4, c.join(4, joins))
		},
		"it is replaced by a non-voter": func(c *cluster) error {
			return c.Member(2).Replace(within(c.t, time.Minute), 1, 4, c.join(4, joins), replica.NonVoter)
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3)
			c.add(1, 1)
			c.flaw(2, 3)
			require.ErrorIs(t, c.Member(2).Remove(within(t, time.Minute), 1), replica.ErrLastCopy)
			require.NoError(t, leave(c))
			require.ErrorIs(t, c.ended(1), replica.ErrRemoved)
		})
	}
}

// The leader itself proposes the removal that ends a replacement.
func TestReplacementWaitsForAnIntactState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(1, 1)
		address := c.join(4, joins)
		c.flaw(2, 3, 4)
		require.ErrorIs(t, c.Member(2).Replace(within(t, 10*time.Second), 1, 4, address), replica.ErrUnknownOutcome)
		c.add(1, 2)
		c.Member(4).ReportFlaw(nil)
		require.ErrorIs(t, c.ended(1), replica.ErrRemoved)
	})
}

func TestAdditionCanBeCancelledWhileAllAreFlawed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(1, 1)
		c.flaw(1, 2, 3)
		require.ErrorIs(t, c.Member(1).Add(within(t, time.Second), 4, nowhere), replica.ErrUnknownOutcome)
		require.NoError(t, c.Member(1).Remove(within(t, time.Minute), 4))
	})
}

func TestHostKeepsWhatMayBeTheOnlyCopy(t *testing.T) {
	t.Parallel()
	fail := func(h *hosts) {
		_, _ = h.members[2][1].Do(within(h.t, time.Minute), Add{Key: "panic"})
		require.Error(h.t, ended(h.t, h.members[2][1]))
	}
	for name, tt := range map[string]struct {
		end     func(h *hosts) // stops the member on host 2
		refusal string
	}{
		"closed": {end: func(h *hosts) { require.NoError(h.t, h.members[2][1].Close()) }},
		"removed": {end: func(h *hosts) {
			require.NoError(h.t, h.members[1][1].Remove(within(h.t, time.Minute), 2))
			require.ErrorIs(h.t, ended(h.t, h.members[2][1]), replica.ErrRemoved)
		}},
		"failed":                 {end: fail, refusal: "has failed"},
		"failed, and was closed": {end: func(h *hosts) { fail(h); _ = h.members[2][1].Close() }, refusal: "has failed"},
		"failed before a restart": {refusal: "was not started", end: func(h *hosts) {
			fail(h)
			_ = h.Stop(2) // it reports the failure
			h.open(2)
		}},
		"removed by a recovery": {refusal: "was recovered", end: func(h *hosts) {
			h.close(1)
			_, err := replica.RecoverGroups(h.Dir(1), 1)
			require.NoError(h.t, err)
			h.open(1)
			h.startOn(1, replica.Group{ID: 1})
			require.ErrorIs(h.t, ended(h.t, h.members[2][1]), replica.ErrRemoved)
		}},
	} {
		runInBubble(t, name, func(t *testing.T) {
			h := newHosts(t, 2)
			h.start(1, 1, 2)
			h.add(1, 1, 1)
			h.add(2, 1, 2)
			defer h.Kill(1) // it may have failed, too
			tt.end(h)
			err := h.hosts[2].Remove(1)
			if tt.refusal != "" {
				require.ErrorIs(t, err, replica.ErrLastCopy)
				require.ErrorContains(t, err, tt.refusal)
				require.Equal(t, []uint64{1}, h.hosts[2].Groups())
				err = h.hosts[2].Remove(1, replica.Force)
			}
			require.NoError(t, err)
			require.Empty(t, h.hosts[2].Groups())
			require.NoError(t, h.hosts[2].Remove(1), "a repeated call needs no Force")
		})
	}
}
