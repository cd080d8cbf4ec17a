//go:build slow

package replica_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// After each change, the voters are 1, 2 and 3. Then all lose their power, and only 2 and 3 come back.
func TestChangeSurvivesTheLossOfTheLeader(t *testing.T) {
	t.Parallel()
	removeOn := func(id uint64, options ...replica.ChangeOption) func(context.Context, *cluster) error {
		return func(ctx context.Context, c *cluster) error { return c.Member(id).Remove(ctx, 4, options...) }
	}
	demote := func(ctx context.Context, c *cluster) error {
		return c.Member(1).Add(ctx, 4, c.Address(4), replica.NonVoter)
	}
	// interrupt gives a call up as soon as the leader has applied its change.
	interrupt := func(c *cluster, call func(context.Context, *cluster) error) {
		ctx, cancel := context.WithCancel(c.t.Context())
		go func() {
			defer cancel()
			for s := c.Member(1).Status(); len(s.Members) == 4 && s.Members[3].Voter; s = c.Member(1).Status() {
				time.Sleep(tick / 10)
			}
		}()
		err := call(ctx, c)
		require.ErrorIs(c.t, err, replica.ErrUnknownOutcome)
		require.NotErrorIs(c.t, err, replica.ErrNoEffect)
	}
	for name, test := range map[string]struct {
		founders int
		leader   uint64
		call     func(context.Context, *cluster) error
	}{
		"Remove":                  {4, 1, removeOn(1)},
		"Remove with Force":       {4, 1, removeOn(1, replica.Force)},
		"follower removes itself": {4, 1, removeOn(4)},
		"leader removes itself":   {4, 4, removeOn(4)},
		"leader forces itself":    {4, 4, removeOn(4, replica.Force)},
		"demotion":                {4, 1, demote},
		"repeated demotion": {4, 1, func(ctx context.Context, c *cluster) error {
			interrupt(c, demote)
			return demote(ctx, c)
		}},
		"demotion, repeated on a follower": {4, 1, func(ctx context.Context, c *cluster) error {
			interrupt(c, demote)
			return c.Member(2).Add(ctx, 4, c.Address(4), replica.NonVoter)
		}},
		"repeated Remove": {4, 1, func(ctx context.Context, c *cluster) error {
			interrupt(c, removeOn(1))
			require.ErrorIs(c.t, removeOn(1)(ctx, c), replica.ErrNoEffect)
			return nil
		}},
		"Add by address": {2, 1, func(ctx context.Context, c *cluster) error { return c.Member(1).Add(ctx, 0, c.Address(3)) }},
		"promotion": {2, 1, func(ctx context.Context, c *cluster) error {
			require.NoError(c.t, c.Member(1).Add(ctx, 3, c.Address(3), replica.NonVoter))
			return c.Member(1).Add(ctx, 3, c.Address(3))
		}},
		"Replace": {2, 1, func(ctx context.Context, c *cluster) error {
			require.NoError(c.t, c.Member(1).Add(ctx, 4, c.join(4)))
			return c.Member(1).Replace(ctx, 4, 3, c.Address(3))
		}},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c, ctx := newCluster(t, test.founders), within(t, time.Minute)
			c.add(1, 1)
			if test.founders < 3 {
				c.join(3)
			}
			require.NoError(t, c.Member(1).Lead(ctx, test.leader))
			c.SlowDisk(2, tick)
			c.SlowDisk(3, tick)
			require.NoError(t, test.call(ctx, c))
			for id := range c.running {
				go c.Crash(id)
			}
			time.Sleep(10 * tick)
			clear(c.running)
			c.Start(2)
			c.Start(3)
			c.add(2, 2)
		})
	}
}

func TestRepeatedAddOfASettledMemberWritesNothing(t *testing.T) {
	for name, before := range map[string]func(*testing.T) *cluster{
		"after the founding": func(t *testing.T) *cluster {
			c := newCluster(t, 3)
			c.add(1, 1)
			return c
		},
		"after its addition": func(t *testing.T) *cluster {
			c := newCluster(t, 2)
			require.NoError(t, c.Member(1).Add(t.Context(), 3, c.join(3)))
			return c
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := before(t)
			time.Sleep(10 * tick)
			last := statusOf(c.Member(1)).LastIndex
			for id := range c.running {
				require.NoError(t, c.Member(id).Add(within(t, tick), 3, c.Address(3)))
			}
			require.Equal(t, last, statusOf(c.Member(1)).LastIndex)
		})
	}
}

func TestRepeatedAddWaitsForNoRestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := (&links{rate: 400e3}).begin(t)
		restored := make(chan error)
		go func() { restored <- c.Member(1).RestoreRaw(t.Context(), stateOfKiB(7, 2<<10), Counters{}) }()
		time.Sleep(2 * time.Second)
		for id := range c.running {
			assert.NoError(t, c.Member(id).Add(within(t, 2*time.Second), 3, c.Address(3)))
		}
		assert.NotZero(t, statusOf(c.Member(1)).Restoring)
		require.NoError(t, <-restored)
	})
}

func TestChangeOutlastsItsLeadership(t *testing.T) {
	for name, test := range map[string]struct {
		cutOff         bool
		deadline, most time.Duration
		want           error
	}{
		"handover":                {false, time.Minute, 40 * tick, nil},
		"cut off":                 {true, time.Minute, 70 * tick, replica.ErrDeposed},
		"cut off, short deadline": {true, 35 * tick, 35 * tick, replica.ErrDeposed},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 4)
			m := c.Member(1)
			c.add(1, 1)
			require.NoError(t, m.Lead(t.Context(), 1))
			time.Sleep(30 * tick)
			for id := uint64(2); id <= 4; id++ {
				c.SlowDisk(id, tick)
			}
			const testWrite = tick
			if test.cutOff {
				time.AfterFunc(testWrite+3*tick/2, func() { c.CutOff(1) })
			} else {
				time.AfterFunc(testWrite+tick/2, func() { _ = m.Lead(t.Context(), 2) })
			}
			began := time.Now()
			leading, err := m.Leading(within(t, test.deadline))
			require.NoError(t, err)
			err = m.Remove(leading, 4)
			require.ErrorIs(t, err, test.want)
			require.NotErrorIs(t, err, replica.ErrNoEffect)
			require.LessOrEqual(t, time.Since(began), test.most)
			c.Heal()
			require.ErrorIs(t, c.ended(4), replica.ErrRemoved)
		})
	}
}

func TestMemberThatReachesOnlyTheLeaderRemovesItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4)
		c.requireOneID()
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		c.stop(4)
		c.Start(4, func(cfg *replica.Config) {
			dial := cfg.Dial
			cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				if address != c.Address(1) {
					return nil, errors.New("no route")
				}
				return dial(ctx, address)
			}
		})
		c.add(4, 1)
		require.NoError(t, c.Member(4).Remove(within(t, 10*tick), 4))
		require.ErrorIs(t, c.ended(4), replica.ErrRemoved)
	})
}

func TestForcedChangeReturnsWithoutAMajority(t *testing.T) {
	for _, caller := range []uint64{1, 2} {
		runInBubble(t, fmt.Sprint("on member ", caller), func(t *testing.T) {
			c := newCluster(t, 3)
			c.requireOneID()
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			c.stop(3)
			began := time.Now()
			require.NoError(t, c.Member(caller).Remove(t.Context(), 2, replica.Force))
			require.Less(t, time.Since(began), 40*tick)
			require.ErrorIs(t, c.ended(2), replica.ErrRemoved)
		})
	}
}

func TestChangesReturnIfAllDisksAreFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := clusterOnFullDisk(t, 32, 1, 2, 3)
		ctx := within(t, time.Minute)
		var err error
		for err == nil {
			_, err = c.Member(1).Do(within(t, 100*tick), largeAdd(0))
			synctest.Wait() // all logs fail to prepare their next files at the same command, so no member falls behind
		}
		_, err = c.Member(1).Do(ctx, largeAdd(0))
		require.ErrorIs(t, err, replica.ErrFull)
		require.NoError(t, c.Member(2).Move(ctx, 2, c.Address(2)))
		require.NoError(t, c.Member(3).Remove(ctx, 3, replica.Force))
		require.ErrorIs(t, c.ended(3), replica.ErrRemoved)
		require.ErrorIs(t, c.Member(2).Remove(ctx, 3), replica.ErrNoEffect)
	})
}

type slowCounters struct{ Counters }

func (s slowCounters) Apply(a Add) int {
	time.Sleep(10 * time.Millisecond)
	return s.Counters.Apply(a)
}

func TestChangesReturnUnderOverload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 5, func(string) slowCounters { return slowCounters{Counters{}} })
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		var load sync.WaitGroup
		defer load.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		load.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(3 * time.Millisecond) {
				load.Go(func() { _, _ = c.Member(2).Do(within(t, 2*time.Second), Add{"visits", 1}) })
			}
		})
		time.Sleep(5 * time.Second)
		require.NoError(t, c.Member(2).Remove(within(t, 5*time.Second), 5))
		require.NoError(t, c.Member(4).Remove(within(t, 5*time.Second), 4))
	})
}
