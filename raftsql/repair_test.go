package raftsql_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

const rightRow = "CREATE TABLE t (a); INSERT INTO t VALUES (upper('right'))"

func spoil(file, right, wrong string) func(dir string) error {
	return func(dir string) error {
		path := filepath.Join(dir, "sqlite", file)
		data, err := os.ReadFile(path)
		if !bytes.Contains(data, []byte(right)) {
			return cmp.Or(err, errors.New("nothing to spoil"))
		}
		return os.WriteFile(path, bytes.ReplaceAll(data, []byte(right), []byte(wrong)), 0o600)
	}
}

var spoilRow = spoil("blocks-1", "RIGHT", "WRONG")

// newClusterToSpoil waits until all members have applied the migration. Before that, it may be only in their logs.
func newClusterToSpoil(t *testing.T, members int, migration string) *sqltest.Cluster {
	c := sqltest.NewCluster(t, members, raftsql.New(migration))
	synctest.Wait()
	return c
}

// No call finds the damage. After the repair, the only good copy goes away.
func TestDamageIsMendedUnasked(t *testing.T) {
	t.Parallel()
	remove := func(file string) func(string) error {
		return func(dir string) error { return os.RemoveAll(filepath.Join(dir, "sqlite", file)) }
	}
	for name, harm := range map[string]func(string) error{
		"a row": spoilRow, "the schema": spoil("blocks-1", "CREATE", "CREASE"), "the checkpoint": spoil("checkpoint", "Index", "Annex"),
		"no blocks": remove("blocks-1"), "no checkpoint": remove("checkpoint"), "no files": remove(""),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := sqltest.NewCluster(t, 3, raftsql.New(rightRow), func(cfg *replica.Config) { cfg.SnapshotBytes = 100 })
				for i := range 5 {
					run(t, c.DB(1).SQL(), fmt.Sprint("PRAGMA user_version = ", i+1))
					time.Sleep(time.Second)
				}
				for id := uint64(2); id <= 3; id++ {
					require.NoError(t, c.Stop(id))
					require.NoError(t, harm(c.Dir(id)))
					c.Start(id)
				}
				time.Sleep(10 * time.Second)
				require.NoError(t, c.Stop(1))
				run(t, c.DB(2).SQL(), "INSERT INTO t SELECT a FROM t")
				assert.Equal(t, "RIGHT RIGHT", query(t, c.DB(3).SQL(), "SELECT a FROM t"))
			})
		})
	}
}

func TestDamagedMemberChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterToSpoil(t, 3, rightRow)
		require.NoError(t, c.DB(1).Member().Lead(soon(t), 1))
		require.NoError(t, c.Stop(3))
		require.NoError(t, spoilRow(c.Dir(3)))
		pool := c.Start(3).SQL()
		err := try(soon(t), pool, "INSERT INTO t SELECT a FROM t")
		require.ErrorIs(t, err, raft.ErrDataLoss)
		require.ErrorIs(t, err, replica.ErrNoEffect)
		assert.Contains(t, c.DB(3).Member().Status().Unready, "corrupt")
		assert.Equal(t, "RIGHT", query(t, pool, "DELETE FROM t RETURNING a"), "a later call waits for the repair")
	})
}

const twoTables = rightRow + "; CREATE TABLE other (a)"

// storeMark does what version 0.6 did after any failed read.
func storeMark(t *testing.T, n *rafttest.Network, id uint64) {
	mark, err := n.Disk(id).Open(filepath.Join(n.Dir(id), "replica.damaged-0"), true)
	require.NoError(t, err)
	require.NoError(t, mark.Close())
}

func TestDamageWithoutADonorFailsOnlyItsReaders(t *testing.T) {
	for name, tt := range map[string]struct {
		members uint64
		marked  bool
	}{"lone": {1, false}, "lone with a mark": {1, true}, "three": {3, false}, "three with marks": {3, true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newClusterToSpoil(t, int(tt.members), twoTables)
				for id := uint64(1); id <= tt.members; id++ {
					require.NoError(t, c.Stop(id))
					require.NoError(t, spoilRow(c.Dir(id)))
					if tt.marked {
						storeMark(t, c.Network, id)
					}
				}
				for id := uint64(1); id <= tt.members; id++ {
					c.Start(id)
				}
				time.Sleep(5 * time.Second)
				db := c.DB(1)
				require.Error(t, db.Member().Backup(soon(t), io.Discard))
				for range 10 {
					require.ErrorIs(t, try(soon(t), db.SQL(), "SELECT a FROM t"), raft.ErrDataLoss)
					require.NoError(t, try(within(t, time.Second), db.SQL(), "INSERT INTO other VALUES (1)"))
					require.Empty(t, db.Member().Status().Unready)
					require.Contains(t, fmt.Sprint(db.Member().Status().Warnings), "--salvage")
					time.Sleep(300 * time.Millisecond)
				}

				require.NoError(t, c.Stop(1))
				_, err := replica.Recover(c.Dir(1))
				require.NoError(t, err)
				require.Contains(t, storedWarnings(t, c.Dir(1)), "damaged")
				require.NoError(t, spoil("blocks-1", "WRONG", "RIGHT")(c.Dir(1)))
				require.Equal(t, "RIGHT", query(t, c.Start(1).SQL(), "SELECT a FROM t"))
				time.Sleep(3 * time.Second)
				require.NoError(t, c.Stop(1))
				require.Empty(t, storedWarnings(t, c.Dir(1)))
			})
		})
	}
}

// The backup with small pages ends inside the bad block.
func TestRestoreOverwritesABadBlock(t *testing.T) {
	for name, tt := range map[string]struct {
		members      uint64
		bad, earlier string
	}{
		"a row":        {members: 1, bad: "RIGHT"},
		"the schema":   {members: 1, bad: "CREATE"},
		"all members":  {members: 3, bad: "RIGHT"},
		"a short file": {members: 1, bad: "CREATE", earlier: "PRAGMA page_size = 512; VACUUM"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				good := sqltest.NewCluster(t, 1, raftsql.New(twoTables)).DB(1)
				run(t, good.SQL(), tt.earlier)
				saved := backup(t, good)
				bad := newClusterToSpoil(t, int(tt.members), twoTables)
				for id := uint64(1); id <= tt.members; id++ {
					require.NoError(t, bad.Stop(id))
					require.NoError(t, spoil("blocks-1", tt.bad, strings.ToLower(tt.bad))(bad.Dir(id)))
				}
				for id := uint64(1); id <= tt.members; id++ {
					bad.Start(id)
				}
				time.Sleep(5 * time.Second)
				require.NoError(t, bad.DB(1).Restore(soon(t), saved))
				requireWhole := func(db *raftsql.DB) {
					require.Equal(t, "RIGHT", query(t, db.SQL(), "SELECT a FROM t"))
					time.Sleep(5 * time.Second)
					require.Empty(t, db.Member().Status().Warnings)
					require.NoError(t, db.Member().Backup(soon(t), io.Discard))
				}
				requireWhole(bad.DB(tt.members))
				bad.Crash(1)
				requireWhole(bad.Start(1))
			})
		})
	}
}

func storedWarnings(t *testing.T, dir string) string {
	groups, err := replica.Inspect(dir)
	require.NoError(t, err)
	return strings.Join(groups[0].Warnings, "; ")
}

// Member 3 cannot apply a change, and the others cannot mend it. Then its disk returns the right bytes again.
func TestDamagedMemberResumesWithTheDiscardedChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterToSpoil(t, 3, twoTables+"; INSERT INTO other VALUES (upper('unused'))")
		spoilOther := spoil("blocks-1", "UNUSED", "ABUSED")
		for id, harm := range map[uint64]func(string) error{1: spoilOther, 2: spoilOther, 3: spoilRow} {
			require.NoError(t, c.DB(id).Member().Snapshot(soon(t)))
			require.NoError(t, harm(c.Dir(id)))
		}
		for i := range 3 {
			run(t, c.DB(1).SQL(), "INSERT INTO t VALUES (?)", i)
			time.Sleep(4 * time.Second)
			require.Contains(t, c.DB(3).Member().Status().Unready, "corrupt")
		}
		require.NoError(t, spoil("blocks-1", "WRONG", "RIGHT")(c.Dir(3)))
		require.Equal(t, "RIGHT 0 1 2", query(t, c.DB(3).SQL(), "SELECT a FROM t"))
		time.Sleep(10 * time.Second)
		require.NoError(t, c.DB(1).Member().Verify(soon(t)), "it has mended the others")
	})
}

func TestRefusedDatabaseStaysAsItIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBadLife(t, 1)
		l.cutLogs(0)
		l.shutDown(0, 1, 2)
		files, dir := l.files(0)
		require.NoError(t, files.Remove(filepath.Join(dir, "sqlite", "checkpoint")))
		before := l.sums(0, "sqlite")
		l.start(0)
		time.Sleep(5 * time.Second)
		l.shutDown(0)
		require.Equal(t, before, l.sums(0, "sqlite"))
	})
}

func TestReadErrorIsDamageOnlyIfItLasts(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		lasts          time.Duration
		writes, mended bool
	}{
		"short":          {lasts: 20 * time.Second},
		"short in Apply": {lasts: 20 * time.Second, writes: true},
		"long":           {lasts: 45 * time.Second, mended: true},
		"long in Apply":  {lasts: 35 * time.Second, writes: true, mended: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newBadLife(t, 1)
				l.cutLogs(2)
				l.c.unreadable[2].Store(true)
				if tt.writes {
					l.insist(0, "exec", writeBeside)
				}
				time.Sleep(tt.lasts)
				l.c.unreadable[2].Store(false)
				l.requireServing()
				require.Equal(t, tt.mended, l.c.members[2].Member().Metrics().SnapshotsReceived > 0)
			})
		})
	}
}
