//go:build slow

package replica_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// Each leader reads the counter, thinks, and adds one. The result shows whether another command came between.
func TestLeadersDecideOneAtATime(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, derive := range map[string]func(context.Context) context.Context{
		"the context itself":          func(ctx context.Context) context.Context { return ctx },
		"a context that does not end": context.WithoutCancel,
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := rafttest.NewCluster(t, 3, newCounters)
			ctx, stop := context.WithCancel(t.Context())
			var loops sync.WaitGroup
			for id := uint64(1); id <= 3; id++ {
				m := c.Member(id)
				loops.Go(func() {
					for lead, err := m.Leading(ctx); err == nil; lead, err = m.Leading(ctx) {
						var seen int
						if m.Read(lead, func(c Counters) { seen = c["n"] }) != nil {
							continue
						}
						time.Sleep(30 * time.Millisecond)
						if sum, err := m.Do(derive(lead), Add{Key: "n", By: 1}); err == nil {
							assert.Equal(t, seen+1, sum)
						} else if ctx.Err() == nil {
							assert.ErrorIs(t, err, replica.ErrDeposed)
						}
					}
				})
			}
			for round := range 100 {
				leader := c.Leader()
				if round%10 == 9 {
					c.CutOff(leader)
					time.Sleep(2 * time.Second)
					c.Heal()
				} else {
					require.NoError(t, c.Member(leader).Lead(t.Context(), leader%3+1))
				}
				time.Sleep(time.Duration(100+round) * time.Millisecond)
			}
			stop()
			loops.Wait()
			require.NoError(t, c.Member(1).Read(t.Context(), func(c Counters) { assert.Greater(t, c["n"], 200) }))
		})
	}
}

func TestContextEndsWithLeadership(t *testing.T) {
	type cluster = rafttest.Cluster[Counters, Add, int]
	for name, depose := range map[string]func(*testing.T, *cluster){
		"handover": func(t *testing.T, c *cluster) { require.NoError(t, c.Member(1).Lead(t.Context(), 2)) },
		"cut off":  func(_ *testing.T, c *cluster) { c.CutOff(1); time.Sleep(3 * time.Second); c.Heal() },
		"restart":  func(_ *testing.T, c *cluster) { c.Crash(1); c.Start(1) },
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := rafttest.NewCluster(t, 3, newCounters)
			lead := func() context.Context {
				require.NoError(t, c.Member(1).Read(t.Context(), func(Counters) {}))
				require.NoError(t, c.Member(1).Lead(t.Context(), 1))
				ctx, err := c.Member(1).Leading(t.Context())
				require.NoError(t, err)
				assert.Equal(t, statusOf(c.Member(1)).Term, replica.Term(ctx))
				return ctx
			}
			first := lead()
			depose(t, c)
			assert.Equal(t, replica.ErrDeposed, context.Cause(first))

			second := lead()
			assert.Greater(t, replica.Term(second), replica.Term(first))
			_, err := c.Member(1).Do(first, Add{Key: "n", By: 1})
			assert.ErrorIs(t, err, replica.ErrDeposed)
			assert.ErrorIs(t, err, replica.ErrNoEffect)
			assert.ErrorIs(t, err, context.Canceled)
			_, err = c.Member(1).Leading(first)
			assert.ErrorIs(t, err, replica.ErrDeposed)
			assert.ErrorIs(t, c.Member(1).Remove(first, 3), replica.ErrDeposed)
			sum, err := c.Member(1).Do(second, Add{Key: "n", By: 1})
			require.NoError(t, err)
			assert.Equal(t, 1, sum)
		})
	}
}

// The command is in the leader's log when the leadership ends. It must not be proposed to the next leader.
func TestLostCommandOfDeposedLeaderIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newCounters)
		id := c.Leader()
		lead, err := c.Member(id).Leading(t.Context())
		require.NoError(t, err)
		c.CutOff(id)
		time.AfterFunc(5*time.Second, c.Heal)
		_, err = c.Member(id).Do(context.WithoutCancel(lead), Add{Key: "n", By: 1})
		assert.ErrorIs(t, err, replica.ErrDeposed)
		assert.ErrorIs(t, err, replica.ErrNoEffect)
		require.NoError(t, c.Member(id).Read(t.Context(), func(c Counters) { assert.Zero(t, c["n"]) }))
	})
}

func TestLeadingWaitsForCommandsWithUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newCounters)
		id := c.Leader()
		m := c.Member(id)
		_, err := m.Leading(t.Context())
		require.NoError(t, err)
		c.CutOff(id)
		_, err = m.Do(within(t, 10*time.Millisecond), Add{Key: "n", By: 1})
		require.ErrorIs(t, err, replica.ErrUnknownOutcome)
		for _, wait := range []time.Duration{10 * time.Millisecond, 5 * time.Second} { // before and after it steps down
			_, err = m.Leading(within(t, wait))
			assert.ErrorIs(t, err, context.DeadlineExceeded)
		}
		time.AfterFunc(time.Second, func() { _ = m.Close() })
		_, err = m.Leading(t.Context())
		assert.ErrorIs(t, err, replica.ErrClosed)
	})
}

// A program may call Leading after each error, for as long as it leads.
func TestLeadingAgain(t *testing.T) {
	type uncomparable struct {
		context.Context
		_ []int
	}
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newCounters)
		id := c.Leader()
		m := c.Member(id)
		lead := func(ctx context.Context) context.Context {
			ctx, err := m.Leading(ctx)
			require.NoError(t, err)
			return ctx
		}
		first, odd := lead(t.Context()), lead(uncomparable{Context: t.Context()})
		assert.Same(t, first, lead(t.Context()), "each further context would need memory")

		require.NoError(t, m.Lead(t.Context(), id%3+1))
		require.NoError(t, m.Lead(t.Context(), id))
		assert.Error(t, odd.Err())
		_, err := m.Leading(context.WithoutCancel(first))
		assert.ErrorIs(t, err, replica.ErrDeposed)

		second := lead(t.Context())
		require.NoError(t, second.Err())
		require.NoError(t, m.Close())
		_, err = m.Do(second, Add{Key: "n", By: 1})
		assert.ErrorIs(t, err, replica.ErrClosed)
	})
}

// A loop that waits for Changed or Done must not spin while Close waits for Apply.
func TestChangedWhileMemberEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		block, release := holdUp(t)
		m := rafttest.NewCluster(t, 1, func(string) *padded { return &padded{apply: block} }).Member(1)
		_, err := m.Do(within(t, 5*time.Second), nil)
		require.ErrorIs(t, err, replica.ErrUnknownOutcome)
		go m.Close()
		time.Sleep(time.Second)
		changed := m.Changed()
		assert.False(t, isClosed(changed))
		release()
		<-changed
	})
}

func TestChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newCounters)
		m := c.Member(1)
		add(t, m, 1)
		require.NoError(t, m.Lead(t.Context(), 1))
		for _, tt := range []struct {
			name   string
			do     func() error
			closes bool
		}{
			{"a command", func() error { add(t, m, 2); return nil }, false},
			{"another leader", func() error { return m.Lead(t.Context(), 2) }, true},
			{"fewer members", func() error { return m.Remove(t.Context(), 3) }, true},
			{"the end", m.Close, true},
			{"after the end", m.Close, true},
		} {
			time.Sleep(time.Second)
			changed := m.Changed()
			require.NoError(t, tt.do(), tt.name)
			synctest.Wait()
			assert.Equal(t, tt.closes, isClosed(changed), tt.name)
		}
	})
}

// No virtual time may pass: a follower that needed a heartbeat would be up to a tick late.
func TestWaitSeesChangeAtOnce(t *testing.T) {
	for name, quiesce := range map[string]bool{"awake": false, "resting": true} {
		runInBubble(t, name, func(t *testing.T) {
			c := rafttest.NewCluster(t, 3, newCounters, func(cfg *replica.Config) { cfg.Quiesce = quiesce })
			leader := c.Member(c.Leader())
			for id := uint64(1); id <= 3; id++ {
				result := make(chan error, 1)
				go func() { result <- c.Member(id).Wait(t.Context(), func(c Counters) bool { return c["n"] == int(2*id) }) }()
				for range 2 {
					time.Sleep(5*time.Second + time.Millisecond)
					require.Empty(t, result)
					_, err := leader.Do(t.Context(), Add{Key: "n", By: 1})
					require.NoError(t, err)
				}
				synctest.Wait()
				require.Len(t, result, 1, "member %d", id)
				assert.NoError(t, <-result)
			}
		})
	}
}

func TestWaitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newCounters)
		id := c.Leader()%3 + 1
		m := c.Member(id)
		always, never := func(Counters) bool { return true }, func(Counters) bool { return false }
		assert.NoError(t, m.Wait(t.Context(), always))
		time.AfterFunc(time.Second, func() { c.CutOff(id) })
		err := m.Wait(within(t, 5*time.Second), never)
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.ErrorContains(t, err, "does not hold, and this member may be behind: no leader")
		assert.ErrorIs(t, m.Wait(within(t, time.Second), always), context.DeadlineExceeded, "the state may be out of date")
		c.Heal()
		time.AfterFunc(5*time.Second, func() { _ = m.Close() })
		assert.ErrorIs(t, m.Wait(t.Context(), never), replica.ErrClosed)
	})
}
