package raftsql_test

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

const payments = `CREATE TABLE payments (id TEXT PRIMARY KEY);
	CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance); INSERT INTO accounts VALUES (1, 100)`

// pay debits an account once for each payment id, however often it is called.
func pay(ctx context.Context, pool *sql.DB, id string, account, amount int) error {
	tx, err := pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	_, err = tx.Exec("INSERT INTO payments (id) VALUES (?)", id) // id is the PRIMARY KEY
	if errors.Is(err, sqlite3.CONSTRAINT_PRIMARYKEY) {
		return nil // an earlier attempt has committed
	} else if err != nil {
		return err
	}
	_, err = tx.Exec("UPDATE accounts SET balance = balance - ? WHERE id = ?", amount, account)
	if err != nil {
		return err
	}
	return tx.Commit()
}

func TestManualShowsPay(t *testing.T) {
	source, err := os.ReadFile("repeat_test.go")
	require.NoError(t, err)
	manual, err := os.ReadFile("../docs/program/sql-errors.md")
	require.NoError(t, err)
	function := regexp.MustCompile(`(?s)// pay debits.*?\n}\n`).Find(source)
	require.NotEmpty(t, function)
	assert.Contains(t, string(manual), string(function))
}

func TestRecipePaymentIsRetriedOnAnotherMember(t *testing.T) {
	p := newProgram(payments)
	p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		closed := c.DB(1).SQL()
		p.restart(t, c, 1)
		require.EqualError(t, pay(soon(t), closed, "first", 1, 10), "sql: database is closed")
		require.NoError(t, pay(soon(t), c.DB(2).SQL(), "first", 1, 10))
		assert.Equal(t, "90", query(t, c.DB(3).SQL(), "SELECT balance FROM accounts"))
	})
}

func TestRecipePaymentAfterRestores(t *testing.T) {
	const paid = "INSERT INTO payments VALUES ('kept'); UPDATE accounts SET balance = 90"
	eachRestore(t, newProgram(payments).App, paid, func(t *testing.T, db *raftsql.DB, goBack func() *raftsql.DB) {
		require.NoError(t, pay(soon(t), db.SQL(), "undone", 1, 1))
		db = goBack()
		for _, id := range []string{"kept", "undone", "undone"} {
			require.NoError(t, pay(soon(t), db.SQL(), id, 1, 1))
		}
		assert.Equal(t, "89", query(t, db.SQL(), "SELECT balance FROM accounts"))
	})
}

func TestRepeatedPaymentPaysOnce(t *testing.T) {
	for name, fault := range map[string]func(*testing.T, *sqltest.Cluster){
		"the first attempt commits late": func(_ *testing.T, c *sqltest.Cluster) {
			for id := range uint64(3) {
				c.SlowDisk(id+1, 300*time.Millisecond)
			}
		},
		"the first attempt is lost": stealTurn,
	} {
		for again := uint64(1); again <= 2; again++ {
			newProgram(payments).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
				require.NoError(t, pay(soon(t), c.DB(1).SQL(), "first", 1, 1))
				holding(t, c.DB(1), func() { fault(t, c) })
				err := pay(within(t, 100*time.Millisecond), c.DB(1).SQL(), "second", 1, 10)
				require.ErrorIs(t, err, replica.ErrUnknownOutcome, name)
				time.AfterFunc(time.Second, c.Heal)
				for attempts := 0; err != nil && attempts < 3; attempts++ {
					err = pay(soon(t), c.DB(again).SQL(), "second", 1, 10)
				}
				require.NoError(t, err, name)
				assert.Equal(t, "89", query(t, c.DB(1).SQL(), "UPDATE accounts SET id = id RETURNING balance"), name)
			})
		}
	}
}
