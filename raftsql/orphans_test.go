package raftsql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests are about a transaction begun by pool.Exec("BEGIN"), when its connection or its pool is closed.

// on returns the same program on another pool, which is closed when the test ends.
func (p twin) on(pool *sql.DB) twin {
	p.Cleanup(func() { pool.Close() })
	p.pool = pool
	return p
}

// closeIdle lets package sql close the pool's idle connections.
func (p twin) closeIdle() {
	p.pool.SetMaxIdleConns(0)
	p.pool.SetMaxIdleConns(2)
}

// orphanImport leaves an aborted transaction on a pool without connections.
func (p twin) orphanImport() {
	run(p.T, p.pool, "BEGIN;"+imported)
	p.closeIdle()
	require.Zero(p, p.pool.Stats().OpenConnections)
}

var registered atomic.Int64

func register(p twin, d driver.Driver) (open func() *sql.DB) {
	name := fmt.Sprint("raftsql-", registered.Add(1))
	sql.Register(name, d)
	return func() *sql.DB {
		pool, err := sql.Open(name, "")
		require.NoError(p, err)
		return pool
	}
}

// tracingDriver is a wrapper that hides OpenConnector.
type tracingDriver struct{ driver.Driver }

// contextDriver is a wrapper that forwards OpenConnector, but hides the Close of the connector.
type contextDriver struct{ driver.Driver }

func (d contextDriver) OpenConnector(name string) (driver.Connector, error) {
	c, err := d.Driver.(driver.DriverContext).OpenConnector(name)
	return tracer{c}, err
}

// connectorDriver is a wrapper that makes a driver of a connector.
type connectorDriver struct{ connector driver.Connector }

func (d connectorDriver) Open(string) (driver.Conn, error) {
	return d.connector.Connect(context.Background())
}

// sharings are the ways to open several pools that refuse writes together.
var sharings = map[string]func(twin, driver.Connector) (open func() *sql.DB){
	"a driver":                    func(p twin, c driver.Connector) func() *sql.DB { return register(p, c.Driver()) },
	"a wrapped driver":            func(p twin, c driver.Connector) func() *sql.DB { return register(p, tracingDriver{c.Driver()}) },
	"a driver with OpenConnector": func(p twin, c driver.Connector) func() *sql.DB { return register(p, contextDriver{c.Driver()}) },
	"a driver of a connector":     func(p twin, c driver.Connector) func() *sql.DB { return register(p, connectorDriver{c}) },
	"the driver of a closed pool": func(p twin, c driver.Connector) func() *sql.DB {
		first := register(p, c.Driver())()
		require.NoError(p, first.Close())
		return register(p, tracingDriver{first.Driver()})
	},
	"a connector": func(_ twin, c driver.Connector) func() *sql.DB {
		return func() *sql.DB { return sql.OpenDB(c) }
	},
	"a wrapped connector": func(_ twin, c driver.Connector) func() *sql.DB {
		return func() *sql.DB { return sql.OpenDB(tracer{c}) }
	},
}

func allSharingsBut(exception string) (names []string) {
	for name := range sharings {
		if name != exception {
			names = append(names, name)
		}
	}
	return names
}

func TestClosingAPoolEndsItsTransaction(t *testing.T) {
	t.Parallel()
	for state, test := range map[string]struct {
		job      func(twin)
		sharings []string // TestTwinsWithAHiddenClose has the others
	}{
		"open": {func(p twin) { run(p.T, p.pool, "BEGIN;"+imported) }, allSharingsBut("")},
		"aborted": {func(p twin) {
			p.loseImport()
			require.Error(p, p.try(p.pool, imported))
			run(p.T, p.pool, "SELECT 1")
		}, allSharingsBut("")},
		"without a connection": {twin.orphanImport, []string{"a driver", "a connector"}},
		"on a later connection": {func(p twin) {
			p.orphanImport()
			require.Error(p, p.try(p.pool, imported))
		}, []string{"a driver", "a connector", "a driver with OpenConnector"}},
		"on a connection in use": {func(p twin) {
			run(p.T, p.pool, "BEGIN;"+imported)
			conn := connOf(p.T, p.pool)
			require.NoError(p, p.pool.Close())
			require.NoError(p, conn.Close())
		}, []string{"a driver"}},
	} {
		for _, sharing := range test.sharings {
			runTwin(t, state+", with "+sharing, func(p twin) {
				open := sharings[sharing](p, p.c.DB(1).Connector())
				job := p.on(open())
				test.job(job)
				require.NoError(p, job.pool.Close())
				require.Equal(p, "[]", p.warnings())
				run(p.T, p.on(open()).pool, visit)
				p.requireImported(0)
			})
		}
	}
}

func TestClosingAnotherPoolCommitsNoHalf(t *testing.T) {
	t.Parallel()
	for _, sharing := range allSharingsBut("a connector") { // whose Close cannot know which pool calls it
		runTwin(t, sharing, func(p twin) {
			open := sharings[sharing](p, p.c.DB(1).Connector())
			owner, other := p.on(open()), p.on(open())
			owner.orphanImport()
			require.Error(p, p.try(other.pool, visit))
			require.NoError(p, other.pool.Close())
			require.Error(p, p.try(owner.pool, imported))
			owner.requireRollbackRecovers()
		})
	}
}

// The twin is "on a connection in use" in TestClosingAPoolEndsItsTransaction.
func TestReusedConnectorCommitsNoHalf(t *testing.T) {
	t.Parallel()
	runTwin(t, "from OpenConnector", func(p twin) {
		connector, err := p.c.DB(1).Connector().Driver().(driver.DriverContext).OpenConnector("")
		require.NoError(p, err)
		require.NoError(p, sql.OpenDB(connector).Close())
		p = p.on(sql.OpenDB(connector))
		p.orphanImport()
		require.Error(p, p.try(p.pool, imported))
		p.requireRollbackRecovers()
	})
}

func TestRollbackOnAnotherPoolNeedsAFailedWrite(t *testing.T) {
	t.Parallel()
	runTwin(t, "of one driver", func(p twin) {
		open := register(p, p.c.DB(1).Connector().Driver())
		owner, other := p.on(open()), p.on(open())
		owner.orphanImport()
		require.Error(p, p.try(other.pool, "ROLLBACK"))
		require.Error(p, p.try(other.pool, visit))
		other.requireRollbackRecovers()
	})
}

func TestTransactionSpreadOverTwoPools(t *testing.T) {
	t.Parallel()
	closeAfterBegin := func(p twin) (second twin) {
		open := register(p, p.c.DB(1).Connector().Driver())
		first := open()
		run(p.T, first, "BEGIN;"+imported)
		require.NoError(p, first.Close())
		return p.on(open())
	}
	runTwin(t, "only the ROLLBACK has another pool", func(p twin) { closeAfterBegin(p).requireRollbackRecovers() })
	for _, end := range []string{"COMMIT", "ROLLBACK"} {
		runTwin(t, "a write and "+end, func(p twin) {
			p = closeAfterBegin(p)
			run(p.T, p.pool, imported)
			require.Error(p, p.try(p.pool, end), "one write has committed alone")
			p.requireImported(1)
		})
	}
}

func TestPoolsOfOneDriverShareTheLockOfAConn(t *testing.T) {
	t.Parallel()
	runTwin(t, "an import outlasts a writer", func(p twin) {
		open := register(p, p.c.DB(1).Connector().Driver())
		conn := connOf(p.T, p.on(open()).pool)
		run(p.T, conn, "BEGIN;"+imported)
		require.Error(p, p.try(p.on(open()).pool, visit))
		run(p.T, conn, "COMMIT")
		p.requireImported(1)
	})
}

func TestStatusWarnsOfAPoolWithoutConnections(t *testing.T) {
	t.Parallel()
	for _, sharing := range allSharingsBut("a wrapped connector") { // see TestTwinsWithAHiddenClose
		runTwin(t, sharing, func(p twin) {
			p = p.on(sharings[sharing](p, p.c.DB(1).Connector())())
			p.orphanImport()
			require.Contains(p, p.warnings(), "refuses")
			require.Error(p, p.try(p.pool, imported))
			p.closeIdle()
			require.Contains(p, p.warnings(), "refuses")
			p.requireRollbackRecovers()
			p.closeIdle()
			require.Equal(p, "[]", p.warnings())
		})
	}
	runTwin(t, "but not of a closed one, whose connection was in use", func(p twin) {
		p = p.on(sql.OpenDB(p.c.DB(1).Connector()))
		run(p.T, p.pool, "BEGIN;"+imported)
		conn := connOf(p.T, p.pool)
		require.NoError(p, p.pool.Close())
		require.NoError(p, conn.Close())
		require.Equal(p, "[]", p.warnings())
	})
}

// hooked is a wrapper that sets up each new connection.
type hooked struct {
	driver.Connector
	hook func(exec func(string) error) error
}

func (h hooked) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := h.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	err = h.hook(func(text string) error {
		_, err := conn.(driver.ExecerContext).ExecContext(ctx, text, nil)
		return err
	})
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func (p twin) withHook(hook func(exec func(string) error) error) twin {
	return p.on(sql.OpenDB(hooked{p.c.DB(1).Connector(), hook}))
}

const view = "CREATE TEMP VIEW kinds AS SELECT kind FROM lines;"

func createView(exec func(string) error) error { return exec(view) }

func TestConnectHookRunsBesideAnAbortedTransaction(t *testing.T) {
	t.Parallel()
	for name, hook := range map[string]func(func(string) error) error{
		"a view":  createView,
		"a write": func(exec func(string) error) error { return exec(view + visit) },
		"a transaction": func(exec func(string) error) error {
			defer exec("ROLLBACK")
			return errors.Join(exec("BEGIN"), exec(view), exec("COMMIT"))
		},
	} {
		runTwin(t, name+", and the owner rolls back", func(p twin) {
			p = p.withHook(hook)
			p.orphanImport()
			p.requireRollbackRecovers()
			run(p.T, p.pool, "SELECT * FROM kinds")
		})
		runTwin(t, name+", and the owner goes on", func(p twin) {
			p = p.withHook(hook)
			p.orphanImport()
			for range 3 {
				require.ErrorContains(p, p.try(p.pool, imported), "aborted")
				run(p.T, p.pool, "SELECT * FROM kinds")
				p.closeIdle()
			}
			p.requireRollbackRecovers()
		})
	}
	runTwin(t, "in the Open of a registered driver", func(p twin) {
		p = p.on(register(p, connectorDriver{hooked{p.c.DB(1).Connector(), createView}})())
		p.orphanImport()
		p.requireRollbackRecovers()
	})
	runTwin(t, "for a caller that waits for a connection", func(p twin) {
		p = p.withHook(createView)
		p.pool.SetMaxOpenConns(1)
		run(p.T, p.pool, "BEGIN;"+imported)
		conn := connOf(p.T, p.pool)
		var waiter sync.WaitGroup
		waiter.Go(func() { assert.NoError(p, p.try(p.pool, "SELECT * FROM kinds")) })
		synctest.Wait()
		require.Error(p, conn.Raw(func(any) error { return driver.ErrBadConn }))
		waiter.Wait()
		p.requireRollbackRecovers()
	})
	runTwin(t, "that is aborted while the hook waits", func(p twin) {
		p = p.withHook(createView)
		run(p.T, p.pool, "BEGIN;"+imported)
		conn := connOf(p.T, p.pool)
		var waiter sync.WaitGroup
		waiter.Go(func() { assert.NoError(p, p.try(p.pool, "SELECT * FROM kinds")) })
		time.Sleep(time.Second)
		require.Error(p, conn.Raw(func(any) error { return driver.ErrBadConn }))
		waiter.Wait()
		require.Error(p, p.try(p.pool, imported))
		p.requireRollbackRecovers()
	})
	runTwin(t, "but a write through the refusing pool fails, even from the hook of another one", func(p twin) {
		p.orphanImport()
		other := p.withHook(func(func(string) error) error { return p.try(p.pool, imported) })
		require.ErrorContains(p, other.pool.Ping(), "aborted")
		p.requireRollbackRecovers()
	})
}

func TestConnectHookThatFailsLeavesNothing(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(twin, func(string) error) error{
		"a mistake": func(_ twin, exec func(string) error) error { return exec(mistake) },
		"an abort": func(p twin, exec func(string) error) error {
			p.writeElsewhere()
			return errors.Join(exec(imported), exec(imported))
		},
	} {
		runTwin(t, name, func(p twin) {
			failed := false
			p = p.withHook(func(exec func(string) error) error {
				if failed {
					return nil
				}
				failed = true
				require.NoError(p, exec("BEGIN;"+imported))
				return fail(p, exec)
			})
			require.Error(p, p.pool.Ping())
			run(p.T, p.pool, visit)
			p.requireImported(0)
		})
	}
}

// resetting is a wrapper that sends ROLLBACK whenever the pool reuses a connection.
type resetting struct{ driver.Connector }

type resettingConn struct{ tracedConn }

func (r resetting) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := r.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return resettingConn{conn.(tracedConn)}, nil
}

func (c resettingConn) ResetSession(ctx context.Context) error {
	err := c.tracedConn.ResetSession(ctx)
	_, _ = c.ExecContext(ctx, "ROLLBACK", nil) // fails if there is no transaction
	return err
}

// The twin is the hook with a transaction in TestConnectHookRunsBesideAnAbortedTransaction, whose ROLLBACK ends nothing.
func TestRollbackOfAResetHookEndsTheTransaction(t *testing.T) {
	t.Parallel()
	runTwin(t, "on its connection", func(p twin) {
		p = p.on(sql.OpenDB(resetting{p.c.DB(1).Connector()}))
		run(p.T, p.pool, "BEGIN;"+imported)
		run(p.T, p.pool, visit)
		p.requireImported(0)
	})
	runTwin(t, "after that was closed", func(p twin) {
		p = p.on(sql.OpenDB(resetting{p.c.DB(1).Connector()}))
		p.orphanImport()
		require.Error(p, p.try(p.pool, visit), "a new connection is not reset")
		run(p.T, p.pool, visit)
		p.requireImported(0)
		require.Equal(p, "[]", p.warnings())
	})
}
