package raftsql_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

const (
	family = `CREATE TABLE parents (id INTEGER PRIMARY KEY);
		CREATE TABLE children (id INTEGER PRIMARY KEY, parent REFERENCES parents ON DELETE CASCADE)`
	// slowRows never ends, and lets simulated time pass.
	slowRows = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT nap() FROM n"
)

// withFunctions adds nap(), note() and boom() to SQL.
func withFunctions(p program) program {
	p.OnConnect(func(c *sqlite3.Conn) error {
		return errors.Join(
			c.CreateFunction("nap", 0, 0, func(sqlite3.Context, ...sqlite3.Value) { time.Sleep(time.Millisecond) }),
			c.CreateFunction("note", 0, 0, func(ctx sqlite3.Context, _ ...sqlite3.Value) { ctx.ResultBool(c.Exec(insertNote) == nil) }),
			c.CreateFunction("boom", 0, 0, func(sqlite3.Context, ...sqlite3.Value) { panic("boom") }))
	})
	return p
}

func connOf(t *testing.T, pool *sql.DB) *sql.Conn {
	conn, err := pool.Conn(soon(t))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// stealTurn leaves member 1 cut off, and unaware that it has lost any turn that it had.
func stealTurn(t *testing.T, c *sqltest.Cluster) {
	cutOff(t, c, 1)
	run(t, c.DB(2).SQL(), "PRAGMA user_version = 1")
}

func TestRepeatedScriptKeepsForeignKeysOff(t *testing.T) {
	for _, loses := range []bool{false, true} {
		withFunctions(newProgram(family)).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
			require.NoError(t, c.DB(1).Member().Lead(soon(t), 2))
			run(t, c.DB(1).SQL(), "INSERT INTO parents VALUES (1); INSERT INTO children VALUES (1, 1)")
			if loses {
				time.AfterFunc(100*time.Millisecond, func() {
					c.CutOff(1)
					run(t, c.DB(2).SQL(), "PRAGMA user_version = 1")
				})
				time.AfterFunc(4*time.Second, c.Heal)
			}
			run(t, c.DB(1).SQL(), `PRAGMA foreign_keys = OFF;
				CREATE TABLE rebuilt (id INTEGER PRIMARY KEY, name);
				INSERT INTO rebuilt (id) SELECT id FROM parents; `+slowRows+` LIMIT 2500;
				DROP TABLE parents;
				ALTER TABLE rebuilt RENAME TO parents;
				PRAGMA foreign_keys = ON`)
			assert.Equal(t, "1", read(t, c.DB(2), "SELECT count(*) FROM children"), "turn lost: %v", loses)
		})
	}
}

func TestRepeatedStatementKeepsLastInsertRowid(t *testing.T) {
	newProgram(family).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		conn := connOf(t, c.DB(1).SQL())
		run(t, conn, "INSERT INTO parents VALUES (1), (77)")
		stealTurn(t, c)
		time.AfterFunc(time.Second, c.Heal)
		run(t, conn, "INSERT INTO children (parent) VALUES (last_insert_rowid())")
		assert.Equal(t, "77", read(t, c.DB(2), "SELECT parent FROM children"))
	})
}

func TestNoEffectOfAScriptInATransaction(t *testing.T) {
	withFunctions(newProgram(notes)).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		tx := begin(t, c.DB(1))
		err := try(within(t, time.Second), tx, "INSERT INTO notes DEFAULT VALUES; "+slowRows)
		if _ = tx.Commit(); errors.Is(err, replica.ErrNoEffect) {
			assert.Empty(t, read(t, c.DB(2), "SELECT id FROM notes"), err)
		}
	})
}

func TestInterruptedQueryRuinsOnlyIfItHasWritten(t *testing.T) {
	for first, want := range map[string]error{"note()": replica.ErrNoEffect, "1": nil} {
		withFunctions(newProgram(notes)).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
			tx := begin(t, c.DB(1))
			require.ErrorIs(t, try(within(t, time.Second), tx, "SELECT "+first+" UNION ALL SELECT * FROM ("+slowRows+")"), replica.ErrNoEffect)
			assert.ErrorIs(t, tx.Commit(), want)
		})
	}
}

func TestNoEffectOfRowsAfterACommit(t *testing.T) {
	withFunctions(newProgram(notes)).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		conn := connOf(t, c.DB(1).SQL())
		rows, err := conn.QueryContext(context.Background(), "BEGIN; INSERT INTO notes DEFAULT VALUES; COMMIT; "+slowRows+" LIMIT 3000")
		require.NoError(t, err)
		_ = try(within(t, time.Second), conn, "SELECT 1") // reads the open rows under its own deadline
		if _, err = joined(rows, nil); errors.Is(err, replica.ErrNoEffect) {
			assert.Empty(t, read(t, c.DB(2), "SELECT id FROM notes"), err)
		}
	})
}

// withGhost runs f while member 1 has a second note that will never commit.
func withGhost(t *testing.T, p program, f func(*testing.T, *raftsql.DB)) {
	withFunctions(p).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		run(t, c.DB(1).SQL(), "INSERT INTO notes VALUES (1, '1')")
		holding(t, c.DB(1), func() { stealTurn(t, c) })
		require.ErrorIs(t, try(within(t, time.Millisecond), c.DB(1).SQL(), "INSERT INTO notes VALUES (2, 'ghost')"), replica.ErrUnknownOutcome)
		f(t, c.DB(1))
		c.Heal()
		require.Equal(t, "1", read(t, c.DB(1), "SELECT body FROM notes"))
	})
}

func TestRollbackAfterAPanicConfirmsNoGhost(t *testing.T) {
	withGhost(t, newProgram(notes), func(t *testing.T, db *raftsql.DB) {
		tx := begin(t, db)
		run(t, tx, "DELETE FROM notes") // the count includes the ghost
		require.Error(t, try(soon(t), tx, "SELECT boom()"))
		assert.ErrorIs(t, tx.Rollback(), replica.ErrNoEffect)
	})
}

func TestErrorOfALaterRowRestsOnNoGhost(t *testing.T) {
	withGhost(t, newProgram(notes), func(t *testing.T, db *raftsql.DB) {
		tx := begin(t, db)
		defer tx.Rollback()
		_, err := joined(tx.QueryContext(within(t, time.Second), "SELECT json(body) FROM notes ORDER BY id"))
		assert.NotErrorIs(t, err, sqlite3.ERROR)
	})
}

func TestPoolWorksAfterAnInterruptedBegin(t *testing.T) {
	withFunctions(newProgram(notes)).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		pool := c.DB(1).SQL()
		conn := connOf(t, pool)
		run(t, conn, "BEGIN")
		require.Error(t, try(within(t, time.Second), conn, "INSERT INTO notes (body) "+slowRows)) // SQLite rolls back
		require.NoError(t, conn.Close())
		assert.NoError(t, try(soon(t), pool, "SELECT 1"))
	})
}

func TestCreateDoesNotRestartTheLimit(t *testing.T) {
	newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		tx, waiter := begin(t, c.DB(1)), make(chan error, 1)
		go func() { waiter <- try(within(t, 30*time.Second), c.DB(2).SQL(), "DELETE FROM notes") }()
		for range 7 {
			time.Sleep(5 * time.Second)
			_ = try(soon(t), tx, "CREATE TABLE IF NOT EXISTS notes (id)")
		}
		_ = tx.Rollback()
		assert.NoError(t, <-waiter)
	})
}

func TestConnectionWithAPragmaSurvivesARestore(t *testing.T) {
	newProgram().onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		pool := c.DB(1).SQL()
		run(t, pool, "PRAGMA busy_timeout = 5000;"+oneNote)
		require.Equal(t, "own", query(t, pool, "SELECT body FROM notes"))
		require.NoError(t, c.DB(2).Restore(soon(t), edited(t, nil, "PRAGMA encoding = 'UTF-16';"+oneNote)))
		assert.Equal(t, "own", query(t, pool, "SELECT body FROM notes"))
	})
}

func TestDataVersionShowsAForeignWrite(t *testing.T) {
	newProgram().onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		run(t, c.DB(2).SQL(), oneNote)
		conn := connOf(t, c.DB(1).SQL())
		before := query(t, conn, "PRAGMA data_version")
		other, err := c.DB(1).SQL().BeginTx(soon(t), &sql.TxOptions{ReadOnly: true})
		require.NoError(t, err)
		defer other.Rollback()
		run(t, c.DB(2).SQL(), "DELETE FROM notes")
		assert.NotEqual(t, before, query(t, conn, "PRAGMA data_version"))
	})
}

func TestScriptThatSaysRolledBackHasNotCommitted(t *testing.T) {
	withFunctions(newProgram(notes)).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		_, err := joined(c.DB(1).SQL().QueryContext(soon(t), "INSERT INTO notes DEFAULT VALUES; SELECT 1 UNION ALL SELECT boom()"))
		require.Error(t, err)
		if read(t, c.DB(2), "SELECT id FROM notes") != "" {
			assert.NotContains(t, err.Error(), "rolled back")
		}
	})
}

func TestResultOfDoRestsOnNoGhost(t *testing.T) {
	p, errTaken := newProgram(notes), errors.New("the name is taken")
	claim := raftsql.Define(p.App, "claim", func(tx *raftsql.Tx, name string) (id int64, _ error) {
		if tx.QueryRow("SELECT id FROM notes WHERE body = ?", name).Scan(&id) == nil {
			_, _ = tx.Exec("SELECT boom()")
			return 0, errTaken
		}
		return 0, nil
	})
	withGhost(t, p, func(t *testing.T, db *raftsql.DB) {
		_, err := claim.Do(within(t, time.Second), db, "ghost")
		assert.NotErrorIs(t, err, errTaken)
	})
}

func TestNothingCommitsBetweenAFailedBeginAndItsRollback(t *testing.T) {
	newProgram(oneNote).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		conn := connOf(t, c.DB(1).SQL())
		require.ErrorIs(t, try(soon(t), conn, "BEGIN; INSERT INTO notes (body) VALUES ('own')"), sqlite3.CONSTRAINT)
		err := try(soon(t), conn, "DELETE FROM notes")
		require.ErrorContains(t, err, "earlier error")
		assert.NotErrorIs(t, err, sqlite3.CONSTRAINT, "the refusal has the code of the earlier error")
		assert.Equal(t, "own", query(t, conn, "ROLLBACK; SELECT body FROM notes"))
		assert.ErrorContains(t, try(soon(t), conn, "ROLLBACK"), "no transaction")
	})
}
