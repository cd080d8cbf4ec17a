package raftsql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

// These tests are about BEGIN as a statement. twins_test.go has its settled cases.

func TestOnlyAWriteToTheDatabaseLocksOutThePool(t *testing.T) {
	t.Parallel()
	const scratch = `CREATE TEMP TABLE scratch (a); CREATE TEMP TABLE inbox (a);
		CREATE TEMP TRIGGER forward AFTER INSERT ON inbox BEGIN ` + imported + ` END`
	for write, want := range map[string]error{
		"CREATE TEMP TABLE copy AS SELECT * FROM lines": nil,
		"DROP TABLE scratch":                            nil,
		"INSERT INTO scratch VALUES (slow())":           nil,
		"INSERT INTO lines VALUES (slow())":             sqlite3.BUSY,
		"INSERT INTO inbox VALUES (slow())":             sqlite3.BUSY,
		"CREATE TABLE copy AS SELECT * FROM scratch":    sqlite3.BUSY,
	} {
		t.Run(write, func(t *testing.T) {
			p := newProgram(lines)
			p.OnConnect(func(c *sqlite3.Conn) error {
				return c.CreateFunction("slow", 0, 0, func(ctx sqlite3.Context, _ ...sqlite3.Value) {
					time.Sleep(15 * time.Second)
					ctx.ResultInt(1)
				})
			})
			p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
				conn := connOf(t, c.DB(1).SQL())
				run(t, conn, scratch)
				run(t, conn, "BEGIN")
				var writing sync.WaitGroup
				writing.Go(func() { _ = try(soon(t), conn, write) })
				err := try(soon(t), c.DB(1).SQL(), visit)
				writing.Wait()
				require.ErrorIs(t, err, want)
				committed := try(soon(t), conn, "COMMIT") == nil
				require.Equal(t, want != nil, committed, "exactly one of the two succeeds")
			})
		})
	}
}

// loseImport leaves an aborted transaction on the pool, whose owner has seen no error.
func (p twin) loseImport() {
	run(p.T, p.pool, "BEGIN;"+imported)
	p.writeElsewhere()
}

// beside runs f while another connection is in use. Afterwards, the pool hands out that other one.
func (p twin) beside(f func()) {
	other := connOf(p.T, p.pool)
	f()
	require.NoError(p, other.Close())
}

// requireRollbackRecovers also checks that no part of the import has committed.
func (p twin) requireRollbackRecovers() {
	p.Helper()
	run(p.T, p.pool, "ROLLBACK")
	run(p.T, p.pool, visit)
	p.requireImported(0)
	require.Equal(p, "[]", p.warnings())
}

func TestRollbackOfAnotherCallerCommitsNoHalf(t *testing.T) {
	t.Parallel()
	deferRollback := func(p twin) {
		conn := connOf(p.T, p.pool)
		defer conn.Close()
		defer p.try(conn, "ROLLBACK")
		if p.try(conn, "BEGIN") == nil {
			run(p.T, conn, visit+"COMMIT")
		}
	}
	for name, before := range map[string]func(twin){
		"on another connection": func(p twin) {
			p.beside(p.loseImport)
			require.Error(p, p.try(p.pool, "ROLLBACK"))
			require.Error(p, p.try(p.pool, "ROLLBACK"))
		},
		"after a closed Conn": func(p twin) {
			p.beside(func() { require.NoError(p, p.onOwnConn("BEGIN;"+imported)) })
			require.Error(p, p.try(p.pool, "ROLLBACK"))
		},
		"after a refused write on a Conn": func(p twin) {
			p.beside(func() {
				p.loseImport()
				require.NoError(p, p.inTx(visit))
			})
			require.Error(p, p.onOwnConn(visit))
			require.Error(p, p.onOwnConn("ROLLBACK"))
		},
		"deferred on a Conn whose BEGIN fails": func(p twin) {
			p.loseImport()
			deferRollback(p)
		},
		"deferred on a Conn that commits": func(p twin) {
			p.loseImport()
			require.Error(p, p.try(p.pool, imported))
			deferRollback(p)
		},
	} {
		runTwin(t, name, func(p twin) {
			before(p)
			require.Error(p, p.try(p.pool, imported))
			p.requireRollbackRecovers()
		})
	}
}

func TestRollbackOfTheOwnerWorksOnAnotherConnection(t *testing.T) {
	t.Parallel()
	for _, failed := range []string{imported, "PRAGMA user_version = 1", "COMMIT"} {
		runTwin(t, "after "+failed, func(p twin) {
			p.beside(p.loseImport)
			require.Error(p, p.try(p.pool, failed))
			p.requireRollbackRecovers()
		})
	}
}

// tracer is a wrapper that hides IsValid, and the Close of the connector.
type tracer struct{ driver.Connector }

type tracedConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ExecerContext
	driver.SessionResetter
}

func (w tracer) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := w.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return struct{ tracedConn }{conn.(tracedConn)}, nil
}

func TestTransactionOnAPoolOutlastsItsConnection(t *testing.T) {
	t.Parallel()
	closers := map[string]func(twin){
		"a cancelled Tx": func(p twin) {
			p.writeElsewhere()
			ctx, cancel := context.WithCancel(p.Context())
			defer cancel()
			_, err := p.pool.BeginTx(ctx, nil)
			require.NoError(p, err)
		},
		"its lifetime": func(p twin) {
			p.pool.SetConnMaxLifetime(time.Second)
			time.Sleep(3 * time.Second)
		},
		"no idle connections": func(p twin) { p.pool.SetMaxIdleConns(0) },
	}
	sequels := map[string]func(twin){
		"goes on": func(p twin) {
			require.Error(p, p.try(p.pool, imported))
			require.NoError(p, p.inTx(visit))
			require.Error(p, p.try(p.pool, imported))
			p.requireRollbackRecovers()
		},
		"rolls back": twin.requireRollbackRecovers,
		"closes the pool": func(p twin) {
			require.NoError(p, p.pool.Close())
			require.Equal(p, "[]", p.warnings())
		},
	}
	for cause, closeConnection := range closers {
		for name, sequel := range sequels {
			runTwin(t, cause+", and the owner "+name, func(p twin) {
				p.pool = sql.OpenDB(tracer{p.c.DB(1).Connector()})
				defer p.pool.Close()
				run(p.T, p.pool, "BEGIN;"+imported)
				closeConnection(p)
				synctest.Wait()
				require.Zero(p, p.pool.Stats().OpenConnections)
				sequel(p)
			})
		}
	}
}

func TestStatusTellsAnOpenTransactionFromAnAbortedOne(t *testing.T) {
	t.Parallel()
	runTwin(t, "writes join it", func(p twin) {
		run(p.T, p.pool, "BEGIN")
		time.Sleep(11 * time.Second)
		run(p.T, p.pool, imported)
		require.Regexp(p, "join it.*ROLLBACK.*erases", p.warnings())
		require.NotContains(p, p.warnings(), "refuses")
		p.requireRollbackRecovers()
	})
	runTwin(t, "ROLLBACK misses it", func(p twin) {
		p.beside(func() { run(p.T, p.pool, "BEGIN;"+imported) })
		require.ErrorContains(p, p.try(p.pool, visit), "only if the pool picks that connection")
		require.ErrorContains(p, p.try(p.pool, "ROLLBACK"), "open on another connection")
		p.writeElsewhere()
		require.Regexp(p, "refuses.*aborted", p.warnings())
		require.ErrorContains(p, p.try(p.pool, "ROLLBACK"), "after a single write")
		require.ErrorContains(p, p.try(p.pool, visit), "aborted")
		p.requireRollbackRecovers()
	})
}

// remedies counts the lines of a log that advise BeginTx.
type remedies struct{ atomic.Int32 }

func (r *remedies) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "use BeginTx") {
		r.Add(1)
	}
	return len(line), nil
}

func TestPoolWarnsOnceOfABeginAcrossCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var logged remedies
		c := sqltest.NewCluster(t, 1, newProgram(lines).App, func(cfg *replica.Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
		})
		onPool := func(text string) func(twin) error {
			return func(p twin) error { return p.try(p.pool, text) }
		}
		for name, test := range map[string]struct {
			call func(twin) error
			want int32
		}{
			"BEGIN":               {onPool("BEGIN"), 1},
			"SAVEPOINT":           {onPool("SAVEPOINT s"), 1},
			"a typo hides COMMIT": {onPool("BEGIN; SELECT 'it's'; COMMIT"), 1},
			"an early return":     {func(p twin) error { return p.onOwnConn("BEGIN") }, 1},
			"a whole script":      {onPool("BEGIN;" + visit + "COMMIT"), 0},
			"a failed script":     {onPool("BEGIN;" + mistake + "COMMIT"), 0},
			"a Conn":              {func(p twin) error { return p.onOwnConn("BEGIN", visit, "COMMIT") }, 0},
			"BeginTx":             {func(p twin) error { return p.inTx("SAVEPOINT s") }, 0},
		} {
			for _, connector := range []driver.Connector{c.DB(1).Connector(), tracer{c.DB(1).Connector()}} {
				p := twin{t, c, sql.OpenDB(connector)}
				for range 2 {
					_ = test.call(p)
					_ = p.try(p.pool, "ROLLBACK")
				}
				require.NoError(t, p.pool.Close())
				require.Equal(t, test.want, logged.Swap(0), "%s, with %T", name, connector)
			}
		}
	})
}
