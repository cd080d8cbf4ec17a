package raftsql_test

import (
	"os"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// This file has the events that a recipe of the manual must survive: deploys, rollbacks and restores.

// sqlBlock returns the only SQL block of a page in docs/program.
func sqlBlock(t *testing.T, page string) string {
	text, err := os.ReadFile("../docs/program/" + page)
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```sql\r?\n(.*?)```").FindAllSubmatch(text, -1)
	require.Len(t, blocks, 1)
	return string(blocks[0][1])
}

// deploy restarts members with a release, one at a time, and waits until each serves.
func deploy(t *testing.T, c *sqltest.Cluster, app *raftsql.App, ids ...uint64) {
	t.Helper()
	for _, id := range ids {
		if c.Running(id) {
			require.NoError(t, c.Stop(id))
		}
		db, err := c.Open(id, app)
		require.NoError(t, err)
		read(t, db, "SELECT 1")
	}
}

// throughReleases upgrades a cluster while a member is down, rolls it back, and adds a member that replays the whole
// log. It calls use with each member that has started.
func throughReleases(t *testing.T, old, next *raftsql.App, use func(t *testing.T, db *raftsql.DB, upgraded bool)) {
	synctest.Test(t, func(t *testing.T) {
		c := sqltest.NewCluster(t, 3, old, rafttest.Peers(3))
		start := func(app *raftsql.App, ids ...uint64) {
			for _, id := range ids {
				deploy(t, c, app, id)
				use(t, c.DB(id), app == next)
			}
		}
		use(t, c.DB(3), false)
		c.Kill(3)
		start(next, 1, 2)
		start(old, 3)
		start(next, 3)
		start(old, 1, 2, 3)
		c.Wipe(3)
		start(old, 3)
		start(next, 3)
		require.NoError(t, c.DB(1).Member().Verify(soon(t)))
	})
}

// eachRestore runs a test for each way to take a cluster back in time. goBack returns a member whose database is as it
// was after the script `kept`.
func eachRestore(t *testing.T, app *raftsql.App, kept string, test func(t *testing.T, db *raftsql.DB, goBack func() *raftsql.DB)) {
	for name, prepare := range map[string]func(*testing.T, *sqltest.Cluster) func() *raftsql.DB{
		"the same cluster": func(t *testing.T, c *sqltest.Cluster) func() *raftsql.DB {
			saved := backup(t, c.DB(1))
			return func() *raftsql.DB {
				require.NoError(t, c.DB(2).Restore(soon(t), saved))
				return c.DB(2)
			}
		},
		"a new cluster": func(t *testing.T, c *sqltest.Cluster) func() *raftsql.DB {
			saved := backup(t, c.DB(1))
			return func() *raftsql.DB {
				db := sqltest.NewCluster(t, 1, app).DB(1)
				require.NoError(t, db.Restore(soon(t), saved))
				return db
			}
		},
		"a forced recovery": func(t *testing.T, c *sqltest.Cluster) func() *raftsql.DB {
			time.Sleep(time.Second)
			require.NoError(t, c.Stop(3))
			return func() *raftsql.DB {
				c.Crash(1)
				c.Crash(2)
				_, err := replica.Recover(c.Dir(3))
				require.NoError(t, err)
				return c.Start(3)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := sqltest.NewCluster(t, 3, app)
				run(t, c.DB(1).SQL(), kept)
				test(t, c.DB(1), prepare(t, c))
			})
		})
	}
}
