package raftsql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

// Each test has the programs of one row in docs/develop/settled-cases.md.

const (
	lines    = "CREATE TABLE lines (kind NOT NULL)"
	imported = "INSERT INTO lines VALUES ('import');"
	visit    = "INSERT INTO lines VALUES ('visit');"
	mistake  = "INSERT INTO lines VALUES (NULL);"
)

// twin is a program on the pool of member 1.
type twin struct {
	*testing.T
	c    *sqltest.Cluster
	pool *sql.DB
}

func runTwin(t *testing.T, name string, program func(twin)) {
	t.Run(name, func(t *testing.T) {
		newProgram(lines).onThree(t, func(t *testing.T, c *sqltest.Cluster) { program(twin{t, c, c.DB(1).SQL()}) })
	})
}

func (p twin) try(s command.Statements, text string, args ...any) error {
	return try(soon(p.T), s, text, args...)
}

// onOwnConn stops at the first error.
func (p twin) onOwnConn(calls ...string) error {
	conn := connOf(p.T, p.pool)
	defer conn.Close()
	for _, text := range calls {
		if err := p.try(conn, text); err != nil {
			return err
		}
	}
	return nil
}

func (p twin) inTx(text string) error {
	tx, err := p.pool.BeginTx(soon(p.T), nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := p.try(tx, text); err != nil {
		return err
	}
	return tx.Commit()
}

func (p twin) writeElsewhere() { run(p.T, p.c.DB(2).SQL(), visit) }

func (p twin) requireImported(want int) {
	p.Helper()
	require.Equal(p, fmt.Sprint(want), read(p.T, p.c.DB(2), "SELECT count(*) FROM lines WHERE kind = 'import'"))
}

func (p twin) warnings() string { return fmt.Sprint(p.c.DB(1).Member().Status().Warnings) }

func TestTwinsOnAPool(t *testing.T) {
	t.Parallel()
	// Both programs make these calls.
	goOnAfterARuin := func(p twin) {
		run(p.T, p.pool, "BEGIN;"+imported)
		p.writeElsewhere()
		for range 3 {
			err := p.try(p.pool, imported)
			require.ErrorIs(p, err, replica.ErrNoEffect)
			run(p.T, p.pool, "SELECT * FROM lines")
			run(p.T, p.pool, "BEGIN;"+visit+"COMMIT")
			require.NoError(p, p.inTx(visit))
			require.NoError(p, p.onOwnConn("BEGIN", visit, "COMMIT"))
			time.Sleep(time.Minute)
		}
	}
	runTwin(t, "an import that skips errors", func(p twin) {
		goOnAfterARuin(p)
		require.Error(p, p.try(p.pool, "COMMIT"))
		p.requireImported(0)
	})
	runTwin(t, "strangers after a lost ROLLBACK", func(p twin) {
		goOnAfterARuin(p)
		require.ErrorContains(p, p.try(p.pool, visit), "ROLLBACK")
		require.Contains(p, p.warnings(), "ROLLBACK")
		run(p.T, p.pool, "ROLLBACK")
		run(p.T, p.pool, visit)
		require.Equal(p, "[]", p.warnings())
	})
	for name, ruin := range map[string]func(twin){
		"has lost its turn":   func(p twin) { run(p.T, p.pool, "BEGIN;"+imported); p.writeElsewhere() },
		"has closed its Conn": func(p twin) { require.NoError(p, p.onOwnConn("BEGIN")) },
	} {
		// The pool hands out the connection that has come back last.
		runTwin(t, "ROLLBACK reaches another connection than the one that "+name, func(p twin) {
			other := connOf(p.T, p.pool)
			ruin(p)
			require.NoError(p, other.Close())
			require.Contains(p, p.warnings(), "ROLLBACK")
			require.ErrorIs(p, p.try(p.pool, imported), sqlite3.BUSY)
			run(p.T, p.pool, "ROLLBACK")
			require.Equal(p, "[]", p.warnings())
			run(p.T, p.pool, visit)
			p.requireImported(0)
		})
	}
	runTwin(t, "a stranger on a Conn sends ROLLBACK before the import has got an error", func(p twin) {
		other := connOf(p.T, p.pool)
		run(p.T, p.pool, "BEGIN;"+imported)
		p.writeElsewhere()
		require.ErrorIs(p, p.try(other, visit), sqlite3.BUSY)
		require.Error(p, p.try(other, "ROLLBACK"))
		require.Error(p, p.try(p.pool, imported))
		p.requireImported(0)
	})
}

func TestTwinsWithAClosedConn(t *testing.T) {
	t.Parallel()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for name, lastCall := range map[string]func(twin, *sql.Conn) error{
		"a write":            func(p twin, c *sql.Conn) error { return p.try(c, imported) },
		"a mistake":          func(p twin, c *sql.Conn) error { return p.try(c, mistake) },
		"a missing argument": func(p twin, c *sql.Conn) error { return p.try(c, "SELECT ?") },
		"an unusable value":  func(p twin, c *sql.Conn) error { return p.try(c, "SELECT ?", struct{}{}) },
		"a ping":             func(p twin, c *sql.Conn) error { return c.PingContext(p.Context()) },
		"a belated ROLLBACK": func(p twin, c *sql.Conn) error { return try(ended, c, "ROLLBACK") },
	} {
		runTwin(t, "a handler closes it after "+name, func(p twin) {
			conn := connOf(p.T, p.pool)
			run(p.T, conn, "BEGIN;"+imported)
			_ = lastCall(p, conn)
			require.NoError(p, conn.Close())
			run(p.T, p.pool, visit)
			p.requireImported(0)
			require.Error(p, p.try(p.pool, "BEGIN;"+mistake+"COMMIT"))
			run(p.T, p.pool, "ROLLBACK") // it is that of the last call
		})
	}
	runTwin(t, "a Conn for each statement", func(p twin) {
		require.NoError(p, p.onOwnConn("BEGIN"))
		time.Sleep(2 * time.Minute)
		require.ErrorContains(p, p.onOwnConn(imported), "keep one Conn")
		require.NoError(p, p.onOwnConn("ROLLBACK"))
		p.requireImported(0)
		require.NoError(p, p.onOwnConn(visit))
	})
	runTwin(t, "one ROLLBACK ends all such ruins", func(p twin) {
		for _, conn := range []*sql.Conn{connOf(p.T, p.pool), connOf(p.T, p.pool), connOf(p.T, p.pool)} {
			run(p.T, conn, "BEGIN")
			require.NoError(p, conn.Close())
		}
		require.NoError(p, p.onOwnConn("BEGIN"))
		require.Error(p, p.try(p.pool, visit))
		run(p.T, p.pool, "ROLLBACK")
		conns := []*sql.Conn{connOf(p.T, p.pool), connOf(p.T, p.pool), connOf(p.T, p.pool)}
		for _, conn := range conns {
			run(p.T, conn, visit)
		}
	})
	runTwin(t, "only the ROLLBACK has another Conn", func(p twin) {
		require.NoError(p, p.onOwnConn("BEGIN", imported))
		require.NoError(p, p.onOwnConn("ROLLBACK"))
		p.requireImported(0)
	})
	for _, end := range []string{"COMMIT", "ROLLBACK"} {
		for _, elsewhere := range []bool{false, true} {
			runTwin(t, fmt.Sprint("a spread transaction with ", end, ", on two connections: ", elsewhere), func(p twin) {
				other := connOf(p.T, p.pool)
				require.NoError(p, p.onOwnConn("BEGIN", imported))
				if elsewhere {
					run(p.T, other, imported)
				} else {
					require.NoError(p, p.onOwnConn(imported))
				}
				require.Error(p, p.onOwnConn(map[bool]string{true: "SAVEPOINT s;"}[elsewhere]+mistake))
				require.Error(p, p.onOwnConn(end), "one write has committed alone")
				p.requireImported(1)
			})
		}
	}
}

func TestTwinsWithATemporaryTable(t *testing.T) {
	t.Parallel()
	// stage fills a temporary table for 30 s. Another caller of the pool wants to write from the start.
	stage := func(p twin, begin string) (conn *sql.Conn, staging, visiting error) {
		conn = connOf(p.T, p.pool)
		run(p.T, conn, begin+"CREATE TEMP TABLE staged (kind)")
		var visitor sync.WaitGroup
		visitor.Go(func() { visiting = p.try(p.pool, visit) })
		for i := 0; i < 10 && staging == nil; i++ {
			time.Sleep(3 * time.Second)
			staging = p.try(conn, "INSERT INTO staged VALUES ('import')")
		}
		visitor.Wait()
		return conn, staging, visiting
	}
	const copyStaged = "INSERT INTO lines SELECT * FROM staged; COMMIT"

	runTwin(t, "a slow report makes no other writer fail", func(p twin) {
		_, _, visiting := stage(p, "BEGIN;")
		require.NoError(p, visiting)
	})
	runTwin(t, "a slow import is aborted", func(p twin) {
		conn, staging, _ := stage(p, "BEGIN;")
		require.ErrorIs(p, staging, replica.ErrNoEffect)
		require.Error(p, p.try(conn, copyStaged))
		p.requireImported(0)
	})
	runTwin(t, "it completes with BEGIN IMMEDIATE", func(p twin) {
		conn, staging, visiting := stage(p, "BEGIN IMMEDIATE;")
		require.NoError(p, staging)
		require.ErrorIs(p, visiting, sqlite3.BUSY)
		run(p.T, conn, copyStaged)
		p.requireImported(10)
	})
	runTwin(t, "both complete if it fills the table before BEGIN", func(p twin) {
		conn, staging, visiting := stage(p, "")
		require.NoError(p, staging)
		require.NoError(p, visiting)
		run(p.T, conn, "BEGIN;"+copyStaged)
		p.requireImported(10)
	})
}

// Without a connection, a pool behind a wrapper makes no call when it is closed.
func TestTwinsWithAHiddenClose(t *testing.T) {
	t.Parallel()
	runTwin(t, "a closed pool behind a connector leaves no warning", func(p twin) {
		p = p.on(sql.OpenDB(tracer{p.c.DB(1).Connector()}))
		p.orphanImport()
		require.NoError(p, p.pool.Close())
		require.Equal(p, "[]", p.warnings())
	})
	runTwin(t, "an open one has it again with its next connection", func(p twin) {
		p = p.on(sql.OpenDB(tracer{p.c.DB(1).Connector()}))
		p.orphanImport()
		require.Equal(p, "[]", p.warnings())
		require.Error(p, p.try(p.pool, imported))
		require.Contains(p, p.warnings(), "refuses")
		p.requireRollbackRecovers()
	})
	runTwin(t, "a wrapper that only embeds the connector must forward Close", func(p twin) {
		connector := p.c.DB(1).Connector()
		p = p.on(sql.OpenDB(struct{ driver.Connector }{connector}))
		p.orphanImport()
		require.NoError(p, p.pool.Close())
		require.Contains(p, p.warnings(), "refuses", "it looks like an open pool without a wrapper")
		require.NoError(p, connector.(io.Closer).Close())
		require.Equal(p, "[]", p.warnings())
	})
	runTwin(t, "a closed pool behind a driver leaves its transaction, and the warning", func(p twin) {
		open := register(p, tracingDriver{p.c.DB(1).Connector().Driver()})
		job := p.on(open())
		job.orphanImport()
		require.NoError(p, job.pool.Close())
		require.Contains(p, p.warnings(), "refuses")
		next := p.on(open())
		require.ErrorContains(p, p.try(next.pool, visit), "ROLLBACK")
		next.requireRollbackRecovers()
	})
}

func TestTwinsWithAnOpenConn(t *testing.T) {
	t.Parallel()
	writers := map[string]func(twin) error{
		"a statement": func(p twin) error { return p.try(p.pool, visit) },
		"a script":    func(p twin) error { return p.try(p.pool, "BEGIN;"+visit+"COMMIT") },
		"a Conn":      func(p twin) error { return p.onOwnConn("BEGIN IMMEDIATE", visit, "COMMIT") },
		"BeginTx":     func(p twin) error { return p.inTx(visit) },
	}
	for name, write := range writers {
		runTwin(t, "a long import beside "+name, func(p twin) {
			conn := connOf(p.T, p.pool)
			run(p.T, conn, "BEGIN")
			var others sync.WaitGroup
			others.Go(func() { assert.ErrorIs(p, write(p), sqlite3.BUSY, "it has waited since before the first write") })
			for i := range 20 {
				time.Sleep(time.Second)
				run(p.T, conn, imported)
				if i == 17 {
					others.Go(func() { assert.NoError(p, write(p), "the import ends within the wait") })
				}
			}
			run(p.T, conn, "COMMIT")
			others.Wait()
			p.requireImported(20)
		})
		runTwin(t, "a stalled writer beside "+name, func(p twin) {
			run(p.T, connOf(p.T, p.pool), "BEGIN IMMEDIATE")
			err := write(p)
			require.ErrorIs(p, err, sqlite3.BUSY)
			require.ErrorIs(p, err, replica.ErrNoEffect)
			p.writeElsewhere()
			require.NoError(p, write(p))
		})
		runTwin(t, "a stalled reader beside "+name, func(p twin) {
			run(p.T, connOf(p.T, p.pool), "BEGIN; SELECT * FROM lines")
			require.NoError(p, write(p))
		})
	}
}
