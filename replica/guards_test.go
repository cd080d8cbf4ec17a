package replica_test

import (
	"context"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func TestLeadFailsForMemberThatCannotLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.requireOneID()
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		c.stop(3)
		time.Sleep(time.Second)
		require.ErrorContains(t, c.Member(1).Lead(within(t, time.Second), 9), "cannot lead")
		require.ErrorIs(t, c.Member(1).Lead(within(t, time.Second), 3), context.DeadlineExceeded)
	})
}

// Each change leaves members 1 and 3, and 3 is down.
func TestMembershipChangeWithForce(t *testing.T) {
	for name, change := range map[string]func(*cluster, ...replica.ChangeOption) error{
		"Remove": func(c *cluster, options ...replica.ChangeOption) error {
			return c.Member(1).Remove(within(c.t, time.Minute), 2, options...)
		},
		"Replace by a voter": func(c *cluster, options ...replica.ChangeOption) error {
			return c.Member(1).Replace(within(c.t, time.Minute), 2, 3, c.Address(3), options...)
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3)
			c.requireOneID()
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			c.stop(3)
			time.Sleep(time.Second)
			require.ErrorContains(t, change(c), "majority")
			delete(c.running, 2)
			require.NoError(t, change(c, replica.Force))
		})
	}
}

// Each change takes the vote of member 2, after a time without commands. Member 1 leads.
func TestMembershipChangeTestsTheVotersOfAnIdleCluster(t *testing.T) {
	changes := map[string]func(*cluster, *counterMember) error{
		"Remove": func(c *cluster, m *counterMember) error { return m.Remove(within(c.t, time.Minute), 2) },
		"demotion": func(c *cluster, m *counterMember) error {
			return m.Add(within(c.t, time.Minute), 2, c.Address(2), replica.NonVoter)
		},
	}
	slow := func(sync time.Duration, ids ...uint64) func(*cluster) {
		return func(c *cluster) {
			for _, id := range ids {
				c.SlowDisk(id, sync)
				c.t.Cleanup(func() { c.SlowDisk(id, 0) })
			}
		}
	}
	for _, test := range []struct {
		name    string
		fault   func(*cluster)
		caller  uint64
		refused bool
	}{
		{"a remaining follower hangs", slow(time.Hour, 3), 1, true},
		{"the leader hangs", slow(time.Hour, 1), 3, true},
		{"a remaining follower loses large packets", func(c *cluster) { c.DropLarge(3) }, 1, true},
		{"the leaving member hangs", slow(time.Hour, 2), 1, false},
		{"the leaving member loses large packets", func(c *cluster) { c.DropLarge(2) }, 1, false},
		{"a remaining follower is slow", slow(80*tick, 3), 1, false},
		{"all are slow", slow(40*tick, 1, 2, 3), 3, false},
	} {
		for name, change := range changes {
			runInBubble(t, name+"/"+test.name, func(t *testing.T) {
				c := newCluster(t, 3)
				require.NoError(t, c.Member(1).Lead(t.Context(), 1))
				c.add(1, 1)
				time.Sleep(10 * time.Second)
				test.fault(c)
				if err := change(c, c.Member(test.caller)); test.refused {
					require.ErrorIs(t, err, replica.ErrNoEffect)
					require.ErrorContains(t, err, "majority")
				} else {
					require.NoError(t, err)
					delete(c.running, 2)
				}
				c.add(test.caller, 2)
			})
		}
	}
}

// Member 3 is away twice within a few seconds.
func TestRestartsAreNoFailuresOfALink(t *testing.T) {
	twice := func(t *testing.T, leave, comeBack func(*cluster)) *cluster {
		c := newCluster(t, 3)
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		time.Sleep(10 * time.Second)
		for range 2 {
			leave(c)
			time.Sleep(25 * tick)
			comeBack(c)
			time.Sleep(25 * tick)
		}
		return c
	}
	runInBubble(t, "it restarts", func(t *testing.T) {
		c := twice(t, func(c *cluster) { c.Kill(3) }, func(c *cluster) { c.Start(3) })
		own := c.Member(1).Survey(t.Context())[0]
		assert.Empty(t, own.MustStay)
		assert.Equal(t, 1, own.Spare)
		require.NoError(t, c.Member(1).Remove(within(t, time.Minute), 2))
		delete(c.running, 2)
	})
	runInBubble(t, "its links fail", func(t *testing.T) {
		c := twice(t, func(c *cluster) { c.CutOff(3) }, func(c *cluster) { c.Heal() })
		assert.Contains(t, c.Member(1).Survey(t.Context())[0].MustStay, "no steady connection")
		require.ErrorContains(t, c.Member(1).Remove(within(t, time.Minute), 2), "majority")
		time.Sleep(5 * time.Second)
		require.NoError(t, c.Member(1).Remove(within(t, time.Minute), 2))
		delete(c.running, 2)
	})
}

// The leader tests other voters for each of the two changes.
func TestMembershipChangesAtTheSameTimeBothEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		time.Sleep(10 * time.Second)
		var changes sync.WaitGroup
		for caller, id := range map[uint64]uint64{2: 4, 3: 5} {
			changes.Go(func() {
				assert.NoError(t, c.Member(caller).Add(within(t, 5*time.Second), id, c.Address(id), replica.NonVoter))
			})
		}
		changes.Wait()
	})
}

func TestSurveyTestsTheDisksInItsUsualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(1, 1)
		time.Sleep(10 * time.Second)
		own := c.Member(1).Survey(t.Context())[0]
		require.Empty(t, own.MustStay)
		require.Equal(t, 1, own.Spare)

		c.SlowDisk(3, time.Hour)
		defer c.SlowDisk(3, 0)
		began := time.Now()
		own = c.Member(1).Survey(t.Context())[0]
		require.Contains(t, own.MustStay, "test write")
		require.Zero(t, own.Spare)
		require.LessOrEqual(t, time.Since(began), 10*tick)
	})
}

func TestConfigDirOfAnotherMemberIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.add(1, 1)
		c.stop(1)
		err := c.Run(1, func(cfg replica.Config) (io.Closer, error) {
			cfg.ID = 2
			return replica.Open(t.Context(), cfg, Counters{})
		})
		delete(c.running, 1)
		require.ErrorIs(t, err, replica.ErrConfig)
		require.ErrorContains(t, err, "holds the data")
	})
}
