package raftsql_test

import (
	"context"
	"database/sql"
	"errors"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func TestNothingFinalRestsOnAnUncommittedChange(t *testing.T) {
	const ghost = "INSERT INTO notes (body) VALUES ('ghost')"
	p := newProgram(notes)
	inside := func(f func(*sql.Tx) error) func(context.Context, *raftsql.DB) error {
		return func(ctx context.Context, db *raftsql.DB) error {
			tx, err := db.SQL().BeginTx(ctx, nil)
			if err != nil {
				return err
			}
			defer tx.Rollback()
			return f(tx)
		}
	}
	for name, call := range map[string]func(context.Context, *raftsql.DB) error{
		"constraint": func(ctx context.Context, db *raftsql.DB) error { return try(ctx, db.SQL(), ghost) },
		"no change": func(ctx context.Context, db *raftsql.DB) error {
			return try(ctx, db.SQL(), ghost+" ON CONFLICT DO NOTHING")
		},
		"returning": func(ctx context.Context, db *raftsql.DB) error {
			return db.SQL().QueryRowContext(ctx, "DELETE FROM notes RETURNING id").Err()
		},
		"query": func(ctx context.Context, db *raftsql.DB) error { return try(ctx, db.SQL(), "SELECT * FROM notes") },
		"command": func(ctx context.Context, db *raftsql.DB) error {
			_, err := p.query.Do(ctx, db, "SELECT body FROM notes")
			return err
		},
		"constraint inside": inside(func(tx *sql.Tx) error { return try(context.Background(), tx, ghost) }),
		"empty commit":      inside((*sql.Tx).Commit),
		"rollback":          inside((*sql.Tx).Rollback),
	} {
		p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
			pool := c.DB(1).SQL()
			run(t, pool, "DELETE FROM notes")
			holding(t, c.DB(1), func() { cutOff(t, c, 1) })
			require.ErrorIs(t, try(within(t, time.Millisecond), pool, "CREATE TABLE t (a, b);"+ghost), replica.ErrUnknownOutcome)
			err := call(within(t, time.Second), c.DB(1))
			assert.ErrorIs(t, err, context.DeadlineExceeded, name)
			assert.Equal(t, name == "returning", errors.Is(err, replica.ErrUnknownOutcome), name)
			assert.Equal(t, name != "returning", errors.Is(err, replica.ErrNoEffect), name)
			assert.ErrorIs(t, try(within(t, time.Second), pool, "INSERT INTO notes DEFAULT VALUES"), replica.ErrNoEffect, "no further doubts pile up")

			run(t, c.DB(2).SQL(), "CREATE TABLE t (b, a); INSERT INTO notes (body) VALUES ('true'); INSERT INTO t (a) VALUES ('!')")
			c.Heal()
			assert.Equal(t, "true!", query(t, pool, "DELETE FROM notes RETURNING body || (SELECT a FROM t)"), name)
		})
	}
}

func TestFormerHolderConfirmsNoOutdatedState(t *testing.T) {
	newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		holding(t, c.DB(1), func() {
			cutOff(t, c, 1)
			run(t, c.DB(2).SQL(), "INSERT INTO notes (id) VALUES (7)")
		})
		time.AfterFunc(time.Second, c.Heal)
		assert.Equal(t, "7", query(t, c.DB(1).SQL(), "DELETE FROM notes WHERE id = 7 RETURNING id"))
	})
}

// If another call waits, the member keeps the turn. It then confirms the transaction by a read, and not through the log.
func TestFormerHolderCommitsNoOutdatedRead(t *testing.T) {
	for _, anotherWaits := range []bool{false, true} {
		newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
			tx := begin(t, c.DB(1))
			cutOff(t, c, 1)
			run(t, c.DB(2).SQL(), "INSERT INTO notes (id) VALUES (7)")
			require.Empty(t, query(t, tx, "SELECT id FROM notes"))
			var other sync.WaitGroup
			defer other.Wait()
			if anotherWaits {
				other.Go(func() { _ = try(soon(t), c.DB(1).SQL(), "INSERT INTO notes (id) VALUES (8)") })
				synctest.Wait()
			}
			time.AfterFunc(time.Second, c.Heal)
			assert.ErrorIs(t, tx.Commit(), replica.ErrNoEffect)
		})
	}
}

func TestFormerHolderBeginsNothingAfterFiveSeconds(t *testing.T) {
	newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		holding(t, c.DB(1), func() {
			cutOff(t, c, 1)
			time.Sleep(3 * time.Second)
		})
		_, err := c.DB(1).SQL().BeginTx(within(t, time.Second), nil)
		assert.ErrorIs(t, err, replica.ErrNoEffect)
		c.Heal()
	})
}

func TestHealthyClusterRefusesNoTransaction(t *testing.T) {
	newProgram("CREATE TABLE t (n); INSERT INTO t VALUES (0)").onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		var clients sync.WaitGroup
		for i := range uint64(9) {
			clients.Go(func() {
				conn, err := c.DB(1 + i%3).SQL().Conn(soon(t))
				require.NoError(t, err)
				defer conn.Close()
				for round := range 5 {
					run(t, conn, "BEGIN DEFERRED")
					n := query(t, conn, "SELECT n FROM t")
					time.Sleep(time.Duration(round/4) * time.Second)
					run(t, conn, "UPDATE t SET n = ? + 1; COMMIT", n)
				}
			})
		}
		clients.Wait()
		assert.Equal(t, "45", read(t, c.DB(1), "SELECT n FROM t"))
	})
}

func TestTurnPassesSoon(t *testing.T) {
	tier.LongWithRace(t)
	for name, test := range map[string]struct {
		end   func(*sqltest.Cluster, *sql.Tx)
		limit time.Duration
	}{
		"commit": {func(_ *sqltest.Cluster, tx *sql.Tx) { _ = tx.Commit() }, 10 * time.Millisecond},
		"close":  {func(c *sqltest.Cluster, _ *sql.Tx) { _ = c.Stop(1) }, 200 * time.Millisecond},
		"kill":   {func(c *sqltest.Cluster, _ *sql.Tx) { c.Kill(1) }, 2 * time.Second},
	} {
		for leader := range uint64(3) {
			synctest.Test(t, func(t *testing.T) {
				c := sqltest.NewCluster(t, 3, raftsql.New(notes))
				require.NoError(t, c.DB(1).Member().Lead(soon(t), leader+1))
				test.end(c, begin(t, c.DB(1)))
				assert.NoError(t, try(within(t, test.limit), c.DB(2).SQL(), "INSERT INTO notes DEFAULT VALUES"), name)
			})
		}
	}
}

func TestElectionEvictsNoHolder(t *testing.T) {
	newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		require.NoError(t, c.DB(1).Member().Lead(soon(t), 3))
		tx := begin(t, c.DB(1))
		var other sync.WaitGroup
		defer other.Wait()
		other.Go(func() { run(t, c.DB(2).SQL(), "DELETE FROM notes") })
		time.Sleep(time.Second)
		c.Crash(3)
		time.Sleep(4 * time.Second)
		assert.NoError(t, tx.Commit())
		c.Start(3)
	})
}

func TestForgottenTransactionIsNamedAndEnded(t *testing.T) {
	newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		for waiter := range uint64(2) {
			tx, began := begin(t, c.DB(1)), time.Now()
			run(t, tx, "INSERT INTO notes DEFAULT VALUES")
			reader, err := c.DB(1).SQL().BeginTx(within(t, time.Second), &sql.TxOptions{ReadOnly: true})
			require.NoError(t, err)
			assert.Empty(t, query(t, reader, "SELECT id FROM notes"))
			assert.ErrorContains(t, try(soon(t), reader, "DELETE FROM notes"), "ReadOnly")
			assert.NoError(t, reader.Commit())

			assert.ErrorContains(t, try(within(t, 3*time.Second), c.DB(1+waiter).SQL(), "DELETE FROM notes"), "which member 1")
			assert.Regexp(t, "member 1 .* for 3s", c.DB(3).Member().Status().Warnings)
			assert.Empty(t, query(t, c.DB(1+waiter).SQL(), "DELETE FROM notes RETURNING id"))
			assert.InDelta(t, 10, time.Since(began).Seconds(), 0.2)
			for _, err := range []error{try(soon(t), tx, "SELECT 1"), try(soon(t), tx, "INSERT INTO notes DEFAULT VALUES"), tx.Commit()} {
				assert.ErrorIs(t, err, replica.ErrNoEffect)
			}
			time.Sleep(time.Second)
			assert.Empty(t, c.DB(3).Member().Status().Warnings)
		}
		page := httptest.NewRecorder()
		c.DB(1).Handler(admin.Options{}).ServeHTTP(page, httptest.NewRequest("GET", "/raft/metrics", nil))
		for _, line := range []string{`too_long_transactions_total{member="1"} 2`, `database_bytes{member="1"} 16384`, `turn_wait_seconds_sum{member="1"} 10`} {
			assert.Contains(t, page.Body.String(), "\nraftsql_"+line)
		}
	})
}

func TestTransactionInAloneGetsLonger(t *testing.T) {
	newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		assert.NoError(t, c.DB(1).Alone(soon(t), func(context.Context) error {
			tx := begin(t, c.DB(1))
			assert.ErrorIs(t, try(within(t, 15*time.Second), c.DB(2).SQL(), "DELETE FROM notes"), replica.ErrNoEffect)
			return tx.Commit()
		}))
	})
}

func TestHolderWithASlowDiskKeepsTheTurn(t *testing.T) {
	newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		require.NoError(t, c.DB(1).Member().Lead(soon(t), 3))
		tx := begin(t, c.DB(1))
		synctest.Wait() // a member sends nothing until its new term is durable
		c.SlowDisk(1, time.Second)
		defer c.SlowDisk(1, 0)
		assert.ErrorIs(t, try(within(t, 8*time.Second), c.DB(3).SQL(), insertNote), replica.ErrNoEffect)
		assert.NoError(t, tx.Commit())
	})
}

// Member 3 learns of its turn only after the time in which member 2 would evict a silent holder.
func TestWaiterWithASlowDiskKeepsItsPlace(t *testing.T) {
	newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		require.NoError(t, c.DB(1).Member().Lead(soon(t), 1))
		tx := begin(t, c.DB(1))
		synctest.Wait()
		c.SlowDisk(3, 650*time.Millisecond)
		defer c.SlowDisk(3, 0)
		const transaction = "BEGIN; INSERT INTO notes (body) VALUES (?); COMMIT" // a single statement could begin early
		var writers sync.WaitGroup
		for _, id := range []uint64{3, 2} {
			writers.Go(func() { assert.NoError(t, try(soon(t), c.DB(id).SQL(), transaction, id)) })
			time.Sleep(3 * time.Second)
		}
		require.NoError(t, tx.Commit())
		writers.Wait()
		assert.Equal(t, "3 2", query(t, c.DB(1).SQL(), "SELECT body FROM notes ORDER BY rowid"))
	})
}

func TestLongTransactionCommitsIfNoCallerWaits(t *testing.T) {
	for name, then := range map[string]func(*sqltest.Cluster){
		"the waiter dies": func(c *sqltest.Cluster) { c.Kill(2) },
		"the holder is briefly cut off": func(c *sqltest.Cluster) {
			time.Sleep(2 * time.Second)
			c.CutOff(1)
			time.Sleep(2 * time.Second)
			c.Heal()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := sqltest.NewCluster(t, 3, raftsql.New(notes))
			require.NoError(t, c.DB(1).Member().Lead(soon(t), 3))
			tx := begin(t, c.DB(1))
			go func() { assert.Error(t, try(within(t, time.Second), c.DB(2).SQL(), insertNote)) }()
			time.Sleep(time.Second / 2)
			then(c)
			time.Sleep(15 * time.Second)
			assert.NoError(t, tx.Commit(), name)
		})
	}
}

func TestImpatientCallerEvictsADeadHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := sqltest.NewCluster(t, 3, raftsql.New(notes))
		require.NoError(t, c.DB(1).Member().Lead(soon(t), 3))
		begin(t, c.DB(1))
		time.Sleep(time.Second)
		c.Kill(1)
		assert.Error(t, try(within(t, 50*time.Millisecond), c.DB(2).SQL(), insertNote))
		time.Sleep(time.Second)
		assert.NoError(t, try(within(t, 50*time.Millisecond), c.DB(2).SQL(), insertNote))
	})
}
