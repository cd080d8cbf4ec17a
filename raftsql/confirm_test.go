package raftsql_test

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

// These tests are about what a write transaction shows before it ends.

// sightings show whether the note 2 exists, or what it says.
var sightings = []string{
	"SELECT body FROM notes WHERE id = 2",
	"SELECT count(*) FROM notes",
	"SELECT body FROM notes, generate_series(1, 500) ORDER BY id", // only its later rows differ
	"SELECT (SELECT sum(value) FROM generate_series(1, 100000)), max(id) FROM notes",
	"SAVEPOINT s; SELECT 1; SELECT max(id) FROM notes",
	"CREATE TEMP TABLE copy AS SELECT * FROM notes; SELECT count(*) FROM copy",
	"DELETE FROM notes WHERE id = 1; SELECT count(*) FROM notes",
	"UPDATE notes SET id = id WHERE id = 2 RETURNING body",
	"INSERT INTO notes VALUES (2, 'own') ON CONFLICT DO UPDATE SET id = id RETURNING body",
	"INSERT INTO notes VALUES (3, (SELECT max(id) FROM notes)) RETURNING body",
	"PRAGMA user_version",
}

// doubts leave member 1 with the write lock, on a version that is not the cluster's.
var doubts = map[string]func(*testing.T, *sqltest.Cluster){
	"uncommitted": func(t *testing.T, c *sqltest.Cluster) {
		holding(t, c.DB(1), func() { stealTurn(t, c) })
		require.ErrorIs(t, try(within(t, time.Millisecond), c.DB(1).SQL(), "INSERT INTO notes VALUES (2, 'ghost')"), replica.ErrUnknownOutcome)
	},
	"outdated": func(t *testing.T, c *sqltest.Cluster) {
		holding(t, c.DB(1), func() {
			stealTurn(t, c)
			run(t, c.DB(2).SQL(), "INSERT INTO notes VALUES (2, 'missed')")
		})
	},
}

func TestTransactionShowsNothingInDoubt(t *testing.T) {
	t.Parallel()
	for name, doubt := range doubts {
		for _, text := range sightings {
			newProgram(notes+"; INSERT INTO notes VALUES (1, 'old')").onThree(t, func(t *testing.T, c *sqltest.Cluster) {
				doubt(t, c)
				defer c.Heal()
				tx := begin(t, c.DB(1))
				defer tx.Rollback()
				rows, err := joined(tx.QueryContext(within(t, time.Second), text))
				assert.ErrorIs(t, err, replica.ErrNoEffect, "%s: %s gives %q", name, text, rows)
			})
		}
	}
}

func TestTransactionReportsNoAbsenceInDoubt(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{"uncommitted": "INSERT OR IGNORE INTO notes (id) VALUES (2)", "outdated": "DELETE FROM notes WHERE id = 2; SELECT 1"} {
		newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
			run(t, c.DB(1).SQL(), "DELETE FROM notes")
			doubts[name](t, c)
			defer c.Heal()
			assert.ErrorIs(t, try(within(t, time.Second), connOf(t, c.DB(1).SQL()), "BEGIN;"+text), replica.ErrNoEffect, name)
		})
	}
}

// The disks hang, so the second note stays uncommitted. But the majority confirms reads.
func TestQueryWaitsOnlyForChangesThatItShows(t *testing.T) {
	t.Parallel()
	newProgram(notes+"; INSERT INTO notes VALUES (1, 'old')").onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		for _, text := range sightings[:len(sightings)-1] {
			run(t, c.DB(1).SQL(), "DELETE FROM notes WHERE id = 2")
			holding(t, c.DB(1), func() {
				for id := range uint64(3) {
					c.SlowDisk(id+1, 300*time.Millisecond)
				}
			})
			require.ErrorIs(t, try(within(t, time.Millisecond), c.DB(1).SQL(), "INSERT INTO notes VALUES (2, 'new')"), replica.ErrUnknownOutcome)
			pool := sql.OpenDB(c.DB(1).Connector())
			tx, err := pool.BeginTx(t.Context(), nil)
			require.NoError(t, err)
			began := time.Now()
			require.Equal(t, "old", query(t, tx, "SELECT body FROM notes WHERE id = ?", 1))
			require.Empty(t, query(t, tx, "SELECT body FROM notes WHERE id = 9"))
			require.Less(t, time.Since(began), 100*time.Millisecond)
			rows, err := tx.QueryContext(soon(t), text)
			require.NoError(t, err)
			require.Greater(t, time.Since(began), 250*time.Millisecond, text)
			require.NoError(t, rows.Close())
			require.NoError(t, tx.Rollback())
			require.NoError(t, pool.Close())
			for id := range uint64(3) {
				c.SlowDisk(id+1, 0)
			}
		}
	})
}

// The transaction may begin on the uncommitted note of another caller.
func TestScriptBeginsAfterAWriteThatChangesNoRow(t *testing.T) {
	t.Parallel()
	for _, begins := range []string{"BEGIN", "SAVEPOINT s", "BEGIN; SELECT 1"} {
		newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
			pool := c.DB(1).SQL()
			conn := connOf(t, pool)
			for id := range uint64(3) {
				c.SlowDisk(id+1, 5*time.Millisecond)
			}
			var others sync.WaitGroup
			defer others.Wait()
			for i := range 100 {
				others.Go(func() {
					time.Sleep(time.Duration(i) * time.Millisecond)
					assert.NoError(t, try(soon(t), pool, addNote, i))
				})
			}
			for range 5 {
				run(t, conn, "DELETE FROM notes WHERE id < 0;"+begins)
				run(t, conn, "COMMIT")
				query(t, conn, "DELETE FROM notes WHERE id < 0;"+begins)
				run(t, conn, "COMMIT")
			}
		})
	}
}

func TestTransactionSurvivesAQueryThatTimesOut(t *testing.T) {
	t.Parallel()
	newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		run(t, c.DB(1).SQL(), insertNote)
		holding(t, c.DB(1), func() { c.CutOff(1) })
		tx := begin(t, c.DB(1))
		require.ErrorIs(t, tx.QueryRowContext(within(t, 10*time.Millisecond), countNotes).Err(), context.DeadlineExceeded)
		c.Heal()
		require.Equal(t, "1", query(t, tx, countNotes))
	})
}

// In virtual time, only syncs and round trips cost anything. One sync for each transaction would allow 500 a second.
func TestTransactionsShareSyncs(t *testing.T) {
	t.Parallel()
	const clients, calls = 48, 20
	for name, test := range map[string]struct {
		first     string
		members   int // that have clients
		leastRate float64
	}{
		"that only write":       {"UPDATE notes SET body = NULL WHERE id = ?", 1, 8000},
		"that return their ids": {"INSERT INTO notes (body) VALUES (nullif(?1, ?1)) RETURNING id", 1, 8000},
		"that read first":       {"SELECT body FROM notes WHERE id = ?", 1, 4000},
		"on all members":        {"SELECT body FROM notes WHERE id = ?", 3, 6500},
	} {
		synctest.Test(t, func(t *testing.T) {
			app := raftsql.New(fmt.Sprintf("%s; INSERT INTO notes (id) SELECT value FROM generate_series(0, %d)", notes, clients*calls))
			c := sqltest.NewCluster(t, 3, app, quiet, workload.RoundTrip(time.Millisecond))
			require.NoError(t, c.DB(1).Member().Lead(soon(t), 1))
			run(t, c.DB(1).SQL(), insertNote)
			for id := range uint64(3) {
				c.SlowDisk(id+1, time.Millisecond)
			}
			began := time.Now()
			var all sync.WaitGroup
			for client := range clients {
				all.Go(func() {
					for id := client * calls; id < (client+1)*calls; id++ {
						tx := begin(t, c.DB(uint64(1+client%test.members)))
						query(t, tx, test.first, id)
						run(t, tx, "UPDATE notes SET body = ?1 WHERE id = ?1", id)
						assert.NoError(t, tx.Commit())
					}
				})
			}
			all.Wait()
			rate := clients * calls / time.Since(began).Seconds()
			t.Logf("%s: %.0f a second", name, rate)
			assert.Greater(t, rate, test.leastRate, name)
		})
	}
}
