package raftsql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
)

const keysOff, keysOn = "PRAGMA foreign_keys = OFF;", "PRAGMA foreign_keys = ON;"

// onEachConn returns the result of a query on both connections of a pool.
func (p twin) onEachConn(text string) string {
	first, second := connOf(p.T, p.pool), connOf(p.T, p.pool)
	defer first.Close()
	defer second.Close()
	return query(p.T, first, text) + " " + query(p.T, second, text)
}

// Each program turns foreign keys off, and fails to turn them on.
var forgetfulPrograms = map[string]func(twin){
	"a failed script":        func(p twin) { require.Error(p, p.try(p.pool, keysOff+"BEGIN;"+mistake+"COMMIT;"+keysOn)) },
	"a misspelt pragma":      func(p twin) { require.Error(p, p.try(p.pool, `PRAGMA "foreign_keys" = OFF BEGIN`)) },
	"a closed Conn":          func(p twin) { require.NoError(p, p.onOwnConn(keysOff, imported)) },
	"with a temporary table": func(p twin) { require.NoError(p, p.onOwnConn("CREATE TEMP TABLE t (a)", keysOff)) },
	"a refused BEGIN": func(p twin) {
		run(p.T, p.pool, keysOff)
		require.Error(p, p.try(p.pool, "BEGIN"))
	},
	"a failed sql.Tx": func(p twin) {
		run(p.T, p.pool, keysOff)
		tx, err := p.pool.BeginTx(soon(p.T), nil)
		require.NoError(p, err)
		require.Error(p, p.try(tx, mistake))
		require.Equal(p, "0", query(p.T, tx, "PRAGMA foreign_keys"), "the caller is still at work")
		require.NoError(p, tx.Rollback())
	},
	"a pragma on the other connection": func(p twin) {
		run(p.T, p.pool, keysOff)
		defer connOf(p.T, p.pool).Close()
		run(p.T, p.pool, keysOn)
	},
}

func TestNoCallerLeavesChecksOffForOthers(t *testing.T) {
	t.Parallel()
	for name, program := range forgetfulPrograms {
		runTwin(t, name, func(p twin) {
			program(p)
			require.Equal(p, "1 1", p.onEachConn("PRAGMA foreign_keys"))
		})
	}
	runTwin(t, "CHECK constraints", func(p twin) {
		require.Error(p, p.try(p.pool, "PRAGMA ignore_check_constraints = ON; PRAGMA cache_size = 7;"+mistake))
		require.Equal(p, "7", query(p.T, p.pool, "PRAGMA cache_size"), "other pragmas stay")
		require.Equal(p, "0 0", p.onEachConn("PRAGMA ignore_check_constraints"))
	})
	runTwin(t, "behind a wrapper", func(p twin) {
		p.pool = sql.OpenDB(tracer{p.c.DB(1).Connector()})
		defer p.pool.Close()
		require.NoError(p, p.onOwnConn(keysOff))
		require.Equal(p, "1", query(p.T, p.pool, "PRAGMA foreign_keys"))
	})
}

// lenient turns foreign keys off in each new connection.
type lenient struct{ driver.Connector }

func (w lenient) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := w.Connector.Connect(ctx)
	if err == nil {
		_, err = conn.(driver.ExecerContext).ExecContext(ctx, keysOff, nil)
	}
	return conn, err
}

func TestChecksStayOffWhileTheProgramWantsThat(t *testing.T) {
	t.Parallel()
	runTwin(t, "on a pool, while its calls succeed", func(p twin) {
		run(p.T, p.pool, keysOff)
		run(p.T, p.pool, imported)
		other := sql.OpenDB(p.c.DB(1).Connector())
		defer other.Close()
		require.Error(p, p.try(other, mistake))
		require.Equal(p, "0", query(p.T, p.pool, "PRAGMA foreign_keys"))
	})
	runTwin(t, "on an open Conn", func(p twin) {
		conn := connOf(p.T, p.pool)
		run(p.T, conn, keysOff)
		require.Error(p, p.try(conn, mistake))
		require.Error(p, p.try(p.pool, mistake))
		require.Equal(p, "0", query(p.T, conn, "PRAGMA foreign_keys"))
	})
	runTwin(t, "in a wrapper's connections", func(p twin) {
		p.pool = sql.OpenDB(lenient{p.c.DB(1).Connector()})
		defer p.pool.Close()
		require.Error(p, p.onOwnConn(keysOff, mistake))
		require.Equal(p, "0 0", p.onEachConn("PRAGMA foreign_keys"))
	})
	t.Run("after OnConnect", func(t *testing.T) {
		app := newProgram(lines)
		app.OnConnect(func(c *sqlite3.Conn) error { return c.Exec(keysOff) })
		app.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
			p := twin{t, c, c.DB(1).SQL()}
			require.Error(p, p.try(p.pool, keysOff+mistake))
			require.Equal(p, "0 0", p.onEachConn("PRAGMA foreign_keys"))
		})
	})
}

func TestChecksThatAreUsuallyOffStayOffAfterTheirUse(t *testing.T) {
	t.Parallel()
	for name, program := range map[string]func(twin){
		"on a Conn":   func(p twin) { require.NoError(p, p.onOwnConn(keysOn, imported, keysOff)) },
		"on the pool": func(p twin) { run(p.T, p.pool, keysOn+imported+keysOff) },
	} {
		check := func(p twin) {
			program(p)
			require.Error(p, p.try(p.pool, mistake))
			require.Equal(p, "0 0", p.onEachConn("PRAGMA foreign_keys"))
		}
		t.Run(name+" after ForeignKeys", func(t *testing.T) {
			app := newProgram(lines)
			app.ForeignKeys(false)
			app.onThree(t, func(t *testing.T, c *sqltest.Cluster) { check(twin{t, c, c.DB(1).SQL()}) })
		})
		runTwin(t, name+" behind a wrapper", func(p twin) {
			p.pool = sql.OpenDB(lenient{p.c.DB(1).Connector()})
			defer p.pool.Close()
			check(p)
		})
	}
}

func TestFailureThatResumesChecksIsLogged(t *testing.T) {
	t.Parallel()
	db, logged := openLogging(t, raftsql.New(lines))
	run(t, db.SQL(), keysOff+imported+keysOn)
	require.Error(t, try(soon(t), db.SQL(), mistake))
	require.Empty(t, logged())
	for range 2 {
		require.Error(t, try(soon(t), db.SQL(), keysOff+mistake))
	}
	require.Equal(t, 1, strings.Count(logged(), "App.OnConnect"))
}
