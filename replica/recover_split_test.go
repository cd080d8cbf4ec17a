//go:build slow

package replica_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// recoverByMistake recovers member 1 while the others run, and lets it acknowledge a second visit.
func recoverByMistake(c *cluster) {
	c.add(1, 1)
	c.stop(1)
	_, err := replica.Recover(c.Dir(1))
	require.NoError(c.t, err)
	c.Start(1)
	c.add(1, 2)
	time.Sleep(2 * time.Second)
}

func requireSplit(t *testing.T, m *counterMember) {
	t.Helper()
	_, err := m.Do(within(t, time.Minute), Add{"visits", 100})
	require.ErrorIs(t, err, replica.ErrSplit)
	require.ErrorIs(t, m.Read(within(t, time.Minute), func(Counters) { t.Error("a read has run") }), replica.ErrSplit)
	require.Contains(t, statusOf(m).Split, "member 1 was recovered")
	require.Contains(t, statusOf(m).Unready, "two clusters")
}

// missing keeps a member from reaching an address.
func missing(address string) func(*replica.Config) {
	return func(cfg *replica.Config) {
		dial := cfg.Dial
		cfg.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			if to == address {
				return nil, errors.New("no route")
			}
			return dial(ctx, to)
		}
	}
}

func TestFormerClusterRefusesUntilItRemovesTheRecoveredMember(t *testing.T) {
	t.Parallel()
	for name, then := range map[string]func(c *cluster){
		"the recovered member stops": func(c *cluster) { time.Sleep(time.Minute) },
		"the power fails":            func(c *cluster) { c.Crash(2); c.Crash(3); c.Start(2); c.Start(3) },
		"a new member joins": func(c *cluster) {
			require.NoError(c.t, c.Member(2).Add(within(c.t, time.Minute), 4, c.join(4, joins)))
			requireSplit(c.t, c.Member(4))
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3)
			recoverByMistake(c)
			requireSplit(t, c.Member(2))
			c.add(1, 3)
			err := c.Member(3).Remove(within(t, time.Minute), 1)
			require.ErrorIs(t, err, replica.ErrSplit, "both clusters would go on")
			require.ErrorIs(t, err, replica.ErrNoEffect)

			c.stop(1)
			then(c)
			requireSplit(t, c.Member(2))
			requireSplit(t, c.Member(3))
			var backup bytes.Buffer
			require.NoError(t, c.Member(2).Backup(within(t, time.Minute), &backup))
			require.ErrorIs(t, c.Member(2).Restore(within(t, time.Minute), &backup, Counters{}), replica.ErrSplit)

			require.NoError(t, c.Member(3).Remove(within(t, time.Minute), 1))
			c.add(3, 2)
			time.Sleep(time.Second)
			c.Crash(2)
			c.Start(1) // it is no member any more
			c.Start(2)
			c.add(2, 3)
			time.Sleep(time.Minute)
			c.add(2, 4)
			require.Empty(t, statusOf(c.Member(2)).Split)
		})
	}
}

func TestRemovalWaitsUntilTheRecoveredMemberIsSilent(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(c *cluster, ctx context.Context) error{
		"it has just stopped": func(c *cluster, ctx context.Context) error { c.stop(1); return c.Member(2).Remove(ctx, 1) },
		"by force":            func(c *cluster, ctx context.Context) error { return c.Member(2).Remove(ctx, 1, replica.Force) },
		"it is replaced": func(c *cluster, ctx context.Context) error {
			c.stop(1)
			return c.Member(2).Replace(ctx, 1, 4, c.join(4, joins))
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3)
			recoverByMistake(c)
			require.NoError(t, remove(c, within(t, 10*time.Second)))
			c.add(2, 2)
		})
	}
}

func TestMemberThatHasMetNoRecoveredOneLearnsOfIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(3, 1)
		c.stop(3)
		c.add(1, 2)
		c.stop(1)
		_, err := replica.Recover(c.Dir(1))
		require.NoError(t, err)
		c.Start(1)
		c.add(1, 3)
		time.Sleep(2 * time.Second)
		c.Crash(2)
		c.Start(2, missing(c.Address(1)))
		c.Start(3, missing(c.Address(1)))
		require.ErrorIs(t, c.Member(3).Read(within(t, time.Minute), func(Counters) {}), replica.ErrSplit, "its first call")
		synctest.Wait() // it refuses at once, even before its mark is on disk
		c.stop(2)
		c.Crash(3)
		c.Start(3, missing(c.Address(1)))
		requireSplit(t, c.Member(3))
	})
}

func TestOldServersDoNotStopTheRecoveredCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(1, 1)
		c.Crash(2)
		c.Crash(3)
		c.stop(1)
		_, err := replica.Recover(c.Dir(1))
		require.NoError(t, err)
		c.Start(1)
		require.NoError(t, c.Member(1).Add(within(t, time.Minute), 4, c.join(4, func(cfg *replica.Config) { cfg.Join = true })))
		_, err = replica.Recover(c.Dir(3)) // a second operator has had the same idea
		require.NoError(t, err)
		c.Start(2)
		c.Start(3)
		for i, id := range []uint64{1, 4, 1, 4} {
			time.Sleep(3 * time.Second)
			c.add(id, 2+2*i)
			c.Crash(id)
			c.Start(id)
			c.add(id, 3+2*i)
		}
		require.ErrorIs(t, c.Member(2).Read(within(t, time.Minute), func(Counters) {}), replica.ErrSplit)
	})
}

// The server of the recovered member boots without its volume. That is no choice between the histories.
func TestPeersDoNotReplaceARecoveredMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{Cluster: rafttest.NewCluster(t, 3, newCounters, rafttest.Peers(3)), t: t}
		c.add(1, 1)
		recovered := statusOf(c.Member(1)).ID
		c.stop(1)
		_, err := replica.Recover(c.Dir(1))
		require.NoError(t, err)
		c.Start(1)
		c.add(1, 2)
		time.Sleep(2 * time.Second)
		c.Wipe(1)
		c.Start(1)
		time.Sleep(time.Minute)
		require.ErrorIs(t, c.Member(2).Read(within(t, time.Minute), func(Counters) {}), replica.ErrSplit)
		require.NoError(t, c.Member(2).Remove(within(t, time.Minute), recovered))
		c.add(1, 2)
	})
}

func TestFormerGroupRefusesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3)
		h.startEach(2, 1, 2, 3)
		h.addEach(2, 1, 1)
		h.close(1)
		_, err := replica.RecoverGroups(h.Dir(1), 1)
		require.NoError(t, err)
		h.open(1)
		h.startEach(2, 1)
		h.addEach(2, 1, 2)
		for id := uint64(2); id <= 3; id++ {
			require.ErrorIs(t, ended(t, h.members[id][1]), replica.ErrRemoved)
		}
		require.NoError(t, h.members[1][1].Close())
		h.start(1, 2, 3)
		requireSplit(t, h.members[2][1])
		h.add(2, 2, 3)

		require.NoError(t, h.members[2][1].Remove(within(t, time.Minute), 1))
		h.add(2, 1, 2)
		h.renew(1)
		require.NoError(t, h.members[2][1].Add(within(t, time.Minute), 1, h.Address(1)))
		h.add(1, 1, 3)
	})
}

// recoverOne recovers a member of a cluster whose members are all down, and starts it.
func recoverOne(c *cluster, id uint64) {
	_, err := replica.Recover(c.Dir(id))
	require.NoError(c.t, err)
	c.Start(id)
}

func TestTwoRecoveredMembersReportEachOther(t *testing.T) {
	t.Parallel()
	for name, configure := range map[string]func(*replica.Config){"Members": func(*replica.Config) {}, "Peers": rafttest.Peers(3)} {
		runInBubble(t, name, func(t *testing.T) {
			var log logText
			c := &cluster{Cluster: rafttest.NewCluster(t, 3, newCounters, configure, log.collectsWarnings), t: t}
			c.add(1, 1)
			time.Sleep(time.Second)
			for _, id := range servers(3) {
				c.Crash(id)
			}
			recoverOne(c, 1)
			time.Sleep(time.Minute)
			require.Empty(t, statusOf(c.Member(1)).Split)

			recoverOne(c, 2)
			time.Sleep(time.Minute)
			require.Equal(t, 2, log.count("split brain detected"))
			for _, id := range servers(2) {
				require.Contains(t, statusOf(c.Member(id)).Split, "two clusters exist")
				require.Empty(t, statusOf(c.Member(id)).Unready, "either may be the one to keep")
				c.add(id, 2)
			}

			c.Wipe(1)
			time.Sleep(10 * time.Second)
			require.Empty(t, statusOf(c.Member(2)).Split)
			c.add(2, 3)
		})
	}
}
