package main

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
)

func TestChangeKeepsMajority(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.stop(3)
		c.create(4, nil)
		for _, tt := range []struct {
			change change
			want   string
		}{
			{change{}, "pass add=ID, remove=ID"},
			{change{remove: 9}, "member 9: the cluster has no such member"},
			{change{add: 4, address: "no port"}, "not host:port"},
			{change{remove: 3, address: hostOf(4)}, "needs add=ID"},
			{change{remove: 2}, "incomplete"},
			{change{add: 4, address: "typo:7000", remove: 2}, "incomplete"},
			{change{add: 4, address: "typo:7000", remove: 3}, "incomplete"},
		} {
			require.ErrorContains(c, c.change(1, tt.change), tt.want)
			c.requireState(1, "first", 1, 2, 3)
		}
		require.NoError(c, c.change(1, change{add: 4, address: hostOf(4), remove: 3}))
		c.stop(1)
		c.requireState(4, "first", 1, 2, 4)
	})
}

func TestReplaceLeader(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.create(4, nil)
		replace := change{add: 4, address: hostOf(4), remove: 1}
		require.ErrorIs(c, c.change(1, replace), raft.ErrNotLeader)
		require.NoError(c, c.change(c.members[1].node.Status().Lead, replace))
		require.ErrorIs(c, c.failure(1), errRemoved)
		c.requireState(4, "first", 2, 3, 4)
	})
}

func TestRemovalOutlivesCompactionAndRestart(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.stop(3)
		require.NoError(c, c.change(1, change{remove: 3}))
		require.NoError(c, c.change(1, change{remove: 2}))
		c.fill(1, "second")
		c.stop(2)
		c.stop(1)
		require.NoError(c, c.restart(1))
		require.NoError(c, c.restart(3))
		require.ErrorIs(c, c.failure(3), errRemoved)
		require.ErrorContains(c, c.change(1, change{add: 3, address: hostOf(3)}), "choose a new id")
		require.ErrorContains(c, c.change(1, change{remove: 1}), "last voter")
	})
}

func TestChangesMissedWhileDownSurviveOwnSnapshot(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.stop(3)
		c.create(4, nil)
		require.NoError(c, c.change(1, change{add: 4, address: hostOf(4)}))
		c.stop(2)
		require.NoError(c, c.start(c.config(2, "moved:7000")))
		require.NoError(c, c.change(1, change{add: 2, address: "moved:7000"}))
		c.fill(1, "second")
		require.NoError(c, c.restart(3))
		c.requireState(3, "second", 1, 2, 3, 4)
		c.fill(1, "third")
		c.stop(3)
		require.NoError(c, c.restart(3))
		c.requireState(3, "third", 1, 2, 3, 4)
		require.Equal(c, "moved:7000", c.members[3].addressOf(2))
	})
}

func TestChangeIsDoneWhollyOrRefused(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.create(4, nil)
		for says, body := range map[string]string{
			`"remove" is repeated`: "remove=2&remove=3",
			`"replace" is unknown`: "add=4&address=" + hostOf(4) + "&replace=3",
		} {
			_, err := c.members[1].serveChange(c.deadline(), []byte(body))
			require.ErrorContains(c, err, says)
			c.requireState(1, "first", 1, 2, 3)
		}
		_, err := c.members[1].serveChange(c.deadline(), []byte("add=&address=&remove=3&remove=3"))
		require.NoError(c, err)
		c.requireState(1, "first", 1, 2)
	})
}

// restartAt restarts a member that listens at one address, and is configured with another. It returns the
// member's first warnings.
func (c *cluster) restartAt(id uint64, listen, address string) string {
	c.stop(id)
	var log strings.Builder
	cfg := c.config(id, listen)
	cfg.address = address
	cfg.logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	require.NoError(c, c.start(cfg))
	time.Sleep(6 * electionTimeout)
	synctest.Wait()
	return log.String()
}

func TestMoveWarnsUntilItIsReported(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		require.Empty(c, c.restartAt(3, hostOf(3), hostOf(3)))
		require.Contains(c, c.restartAt(3, "moved:7000", "moved:7000"), "stored="+hostOf(3))
		require.NoError(c, c.change(1, change{add: 3, address: "moved:7000"}))
		c.mustWrite(3, "key", "second")
		require.Empty(c, c.restartAt(3, "moved:7000", "moved:7000"), "the snapshot still has the former address")
	})
}

func TestMemberJoinsLeaderWithWildcardAddress(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		require.Empty(c, c.restartAt(3, hostOf(3), "0.0.0.0:7000"))
		c.lead(3)
		c.create(4, nil)
		require.Contains(c, c.restartAt(4, hostOf(4), "[::]:7000"), "-listen", "it has no other address yet")
		require.NoError(c, c.change(3, change{add: 4, address: hostOf(4)}))
		c.requireState(4, "first", 1, 2, 3, 4)
	})
}

func TestRemovedMemberRefusesCalls(t *testing.T) {
	for name, down := range map[string]bool{"removed while it runs": false, "removed while it is down": true} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, variant{}, func(c *cluster) {
				if down {
					c.stop(3)
				}
				require.NoError(c, c.change(1, change{remove: 3}))
				if down {
					require.NoError(c, c.restart(3))
				}
				began := time.Now()
				_, err := c.members[3].read(c.deadline(), questionFor("key"))
				require.ErrorIs(c, err, errRemoved)
				_, err = c.members[3].write(c.deadline(), commandToSet("key", "second"))
				require.ErrorIs(c, err, errRemoved)
				require.Less(c, time.Since(began), electionTimeout)
				c.requireState(1, "first", 1, 2)
			})
		})
	}
}
