package raftsql_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

const (
	threeTables = `CREATE TABLE t1 AS SELECT upper('mark1') word, 5 n; CREATE TABLE t2 AS SELECT upper('mark2') word, 5 n;
		CREATE TABLE t3 AS SELECT upper('mark3') word, 5 n; CREATE TABLE bulk (body)`
	raiseThree = "UPDATE t1 SET n = 6; UPDATE t2 SET n = 6; UPDATE t3 SET n = 6"
	sumOfThree = "SELECT t1.n + t2.n + t3.n FROM t1, t2, t3"
)

// spoilEach gives member i a bad block in the table ti, which it has not found yet. It returns a backup from before the
// script. At full size, that is larger than what an unfit member usually accepts.
func spoilEach(t *testing.T, script string) (*sqltest.Cluster, io.Reader) {
	return spoilEachWithBackupOf(t, script, tier.Size(1000, 19*mib))
}

func spoilEachWithBackupOf(t *testing.T, script string, bytes int) (*sqltest.Cluster, io.Reader) {
	c := sqltest.NewCluster(t, 3, raftsql.New(threeTables))
	saved := edited(t, backup(t, c.DB(1)).Bytes(), fmt.Sprintf("INSERT INTO bulk VALUES (randomblob(%d))", bytes))
	run(t, c.DB(1).SQL(), script)
	time.Sleep(3 * time.Second) // each member now pauses its background check
	for id := uint64(1); id <= 3; id++ {
		require.NoError(t, c.DB(id).Member().Snapshot(soon(t)))
		require.NoError(t, spoil("blocks-1", fmt.Sprint("MARK", id), "wrong")(c.Dir(id)))
	}
	return c, saved
}

func TestRestoreOverwritesDifferentBadBlocks(t *testing.T) {
	tier.Slow(t)
	const untilFound = 30 * time.Second
	for name, tt := range map[string]struct {
		since string // the backup
		wait  time.Duration
		unfit bool // member 3
		// overwritten says that the restore itself replaces the bad block of member 2, which needs no snapshot then.
		overwritten bool
	}{
		"not found yet":              {since: raiseThree, overwritten: true},
		"found":                      {since: raiseThree, wait: untilFound, overwritten: true},
		"unchanged since the backup": {since: "SELECT 1", wait: untilFound},
		"one member is unfit":        {since: raiseThree, wait: untilFound, unfit: true, overwritten: true},
	} {
		for leader := uint64(1); leader <= 2; leader++ {
			t.Run(fmt.Sprintf("%s, leader %d", name, leader), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, saved := spoilEach(t, tt.since)
					require.NoError(t, c.DB(1).Member().Lead(soon(t), leader))
					time.Sleep(tt.wait)
					if tt.unfit {
						run(t, c.DB(1).SQL(), "UPDATE t3 SET n = 7")
						time.Sleep(time.Second)
					}
					require.Equal(t, tt.wait > 0, len(c.DB(1).Member().Status().Warnings) > 0)
					require.Equal(t, tt.unfit, c.DB(3).Member().Status().Unready != "")

					require.NoError(t, c.DB(1).Restore(soon(t), saved))
					run(t, c.DB(1).SQL(), "INSERT INTO bulk VALUES (1)")
					// Later, the first member that finds itself intact may offer a snapshot just before the others do.
					if tt.overwritten {
						require.Equal(t, "15", query(t, c.DB(2).SQL(), sumOfThree))
						require.Zero(t, c.DB(2).Member().Metrics().SnapshotsReceived)
					}
					time.Sleep(untilFound)
					for id := uint64(1); id <= 3; id++ {
						require.Equal(t, "15", query(t, c.DB(id).SQL(), sumOfThree))
						require.Empty(t, c.DB(id).Member().Status().Warnings)
					}
					if !tt.overwritten {
						require.NotZero(t, c.DB(2).Member().Metrics().SnapshotsReceived)
					}
					require.NoError(t, c.DB(1).Member().Verify(soon(t)))
				})
			})
		}
	}
}

func TestUnfitMajorityIsToldToRestoreInANewCluster(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c, saved := spoilEach(t, raiseThree)
		time.Sleep(30 * time.Second)
		run(t, c.DB(1).SQL(), "BEGIN; UPDATE t2 SET n = 7; UPDATE t3 SET n = 7; COMMIT")
		time.Sleep(10 * time.Second)
		require.Contains(t, fmt.Sprint(c.DB(1).Member().Status().Warnings), "in a new cluster, unless a majority of the members is still ready")
		for id := uint64(2); id <= 3; id++ {
			s := c.DB(id).Member().Status()
			require.NotEmpty(t, s.Unready)
			require.Contains(t, fmt.Sprint(s.Unready, s.Warnings), "restore a backup in a new cluster")
		}
		require.ErrorIs(t, c.DB(2).Restore(within(t, 10*time.Second), saved), replica.ErrNoEffect)
	})
}

// makeUnfit commits a write that these members cannot apply. At first, the given member leads.
func makeUnfit(t *testing.T, c *sqltest.Cluster, leader uint64, ids ...uint64) {
	require.NoError(t, c.DB(1).Member().Lead(soon(t), leader))
	time.Sleep(30 * time.Second) // each member finds its bad block
	script := "BEGIN; "
	for _, id := range ids {
		script += fmt.Sprintf("UPDATE t%d SET n = 7; ", id)
	}
	run(t, c.DB(1).SQL(), script+"COMMIT")
	time.Sleep(10 * time.Second)
	for _, id := range ids {
		require.NotEmpty(t, c.DB(id).Member().Status().Unready)
	}
}

var unfitCases = []struct {
	name   string
	leader uint64
	unfit  []uint64
}{
	{"a follower", 1, []uint64{3}},
	{"the leader", 3, []uint64{3}},
	{"both followers", 1, []uint64{2, 3}},
	{"the leader and a follower", 3, []uint64{2, 3}},
}

func TestRestoreRepairsUnfitMembers(t *testing.T) {
	tier.Slow(t)
	for _, tt := range unfitCases {
		for size, bytes := range map[string]int{"small": 1000, "large": 17 * mib} {
			t.Run(tt.name+", "+size, func(t *testing.T) {
				if bytes > mib && tt.name != "both followers" {
					tier.Long(t)
				}
				synctest.Test(t, func(t *testing.T) {
					c, saved := spoilEachWithBackupOf(t, raiseThree, bytes)
					makeUnfit(t, c, tt.leader, tt.unfit...)
					ctx, cancel := context.WithCancel(t.Context()) // without a deadline, as in raftctl
					defer time.AfterFunc(time.Minute, cancel).Stop()
					require.NoError(t, c.DB(1).Restore(ctx, saved))
					run(t, c.DB(1).SQL(), "INSERT INTO bulk VALUES (1)")
					time.Sleep(30 * time.Second)
					for id := uint64(1); id <= 3; id++ {
						require.Equal(t, "15", query(t, c.DB(id).SQL(), sumOfThree))
						require.Empty(t, c.DB(id).Member().Status().Warnings)
					}
				})
			})
		}
	}
}

// requireGivesUp makes calls without a deadline on an unfit member. Meanwhile, `each` runs once a second.
func requireGivesUp(t *testing.T, db *raftsql.DB, saved io.Reader, each func()) {
	for name, call := range map[string]func() error{
		"Backup":  func() error { return db.Member().Backup(t.Context(), io.Discard) },
		"Restore": func() error { return db.Restore(t.Context(), saved) },
	} {
		ended := make(chan error, 1)
		go func() { ended <- call() }()
		for range 15 {
			each()
			time.Sleep(time.Second)
		}
		require.NotEmpty(t, ended, "%s still waits", name)
		err := <-ended
		require.ErrorIs(t, err, context.DeadlineExceeded, name)
		require.ErrorContains(t, err, "the state of this member is corrupt", name)
	}
}

// The twins are TestBackupWaitsForTheRepair and, in package replica, TestUnlessStuckWaitsForASlowRepair and
// TestOperatorCallsWaitForWhatPasses.
func TestBackupAndRestoreGiveUpOnUnfitMember(t *testing.T) {
	tier.Slow(t)
	for _, tt := range unfitCases {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, saved := spoilEachWithBackupOf(t, raiseThree, 1000)
				makeUnfit(t, c, tt.leader, tt.unfit...)
				for _, bytes := range []int{1, 100_000} { // large entries that arrive are no progress either
					requireGivesUp(t, c.DB(3), saved, func() { run(t, c.DB(1).SQL(), "INSERT INTO bulk VALUES (randomblob(?))", bytes) })
				}
				require.ErrorIs(t, c.DB(1).Member().Backup(t.Context(), io.Discard), raft.ErrDataLoss, "it has a bad block")
			})
		})
	}
	t.Run("all", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c, saved := spoilEachWithBackupOf(t, raiseThree, 1000)
			makeUnfit(t, c, 1, 2, 3)
			require.NoError(t, c.Stop(1))
			require.NoError(t, spoil("checkpoint", "Index", "Annex")(c.Dir(1)))
			c.Start(1)
			time.Sleep(2 * time.Minute)
			for id := uint64(1); id <= 3; id++ {
				require.NotEmpty(t, c.DB(id).Member().Status().Unready)
				requireGivesUp(t, c.DB(id), saved, func() {})
			}
		})
	})
}

func TestBackupWaitsForTheRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterToSpoil(t, 3, rightRow)
		require.NoError(t, c.Stop(3))
		require.NoError(t, os.RemoveAll(filepath.Join(c.Dir(3), "sqlite", "blocks-1")))
		require.NoError(t, c.Start(3).Member().Backup(t.Context(), io.Discard))
	})
}
