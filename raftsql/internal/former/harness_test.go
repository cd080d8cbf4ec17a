package former_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/former"
	"github.com/raft/raft/raftsql/internal/former/formertest"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

const notes = "CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT UNIQUE)"

// program has commands that run any SQL.
type program struct {
	*raftsql.App
	exec  *raftsql.Command[string, int64]
	query *raftsql.Command[string, string]
}

func newProgram(migrations ...string) program {
	app := raftsql.New(migrations...)
	return program{App: app, query: raftsql.Define(app, "query", show), exec: raftsql.Define(app, "exec", func(tx *raftsql.Tx, query string) (int64, error) {
		r, err := tx.Exec(query)
		if err != nil {
			return 0, err
		}
		return r.LastInsertId()
	})}
}

// show returns the only column of all rows, with spaces between them.
func show(tx *raftsql.Tx, query string) (string, error) {
	rows, err := tx.Query(query)
	if err != nil {
		return "", err
	}
	var all []string
	for rows.Next() {
		var value any
		if err := rows.Scan(&value); err != nil {
			return "", err
		}
		all = append(all, fmt.Sprint(value))
	}
	return strings.Join(all, " "), rows.Err()
}

func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func (p program) must(t *testing.T, db *raftsql.DB, query string, options ...raftsql.Option) int64 {
	t.Helper()
	id, err := p.exec.Do(soon(t), db, query, options...)
	require.NoError(t, err)
	return id
}

func read(t *testing.T, db *raftsql.DB, query string) (rows string) {
	t.Helper()
	require.NoError(t, db.Read(soon(t), func(tx *raftsql.Tx) (err error) { rows, err = show(tx, query); return err }))
	return rows
}

// cluster has the format of version 0.4. Members 1 to 3 are upgraded. Member 4 is not, and so prevents the switch.
type cluster struct {
	*rafttest.Network
	t   *testing.T
	app *raftsql.App
	dbs map[uint64]*raftsql.DB
}

func newCluster(t *testing.T, app *raftsql.App) *cluster {
	c := &cluster{Network: rafttest.NewNetwork(t, 4), t: t, app: app, dbs: map[uint64]*raftsql.DB{}}
	var last *formertest.Member
	for id := uint64(1); id <= 4; id++ {
		last = c.startFormer(id, app)
	}
	require.NoError(t, last.Announce(4, abilitiesOf(t, app)...))
	for id := uint64(1); id <= 3; id++ {
		require.NoError(t, c.Stop(id))
		read(t, c.Start(id), "SELECT 1")
	}
	return c
}

func abilitiesOf(t *testing.T, app *raftsql.App) (all []string) {
	p, _, err := command.ForTests.Program(app)
	require.NoError(t, err)
	for name, c := range p.Commands {
		all = append(all, former.AbilitiesFor(name, c.InputType)...)
	}
	slices.Sort(all)
	return all
}

func (c *cluster) startFormer(id uint64, app *raftsql.App) (m *formertest.Member) {
	require.NoError(c.t, c.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
		m, err = formertest.Open(c.t, cfg, app)
		return m, err
	}))
	return m
}

func (c *cluster) DB(id uint64) *raftsql.DB { return c.dbs[id] }

func (c *cluster) Open(id uint64, app *raftsql.App) (*raftsql.DB, error) {
	err := c.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
		c.dbs[id], err = app.Open(c.t.Context(), cfg)
		return c.dbs[id], err
	})
	return c.dbs[id], err
}

func (c *cluster) Start(id uint64) *raftsql.DB {
	db, err := c.Open(id, c.app)
	require.NoError(c.t, err)
	return db
}

// onCalls runs a test on a cluster in simulated time, and compares the states of its members afterwards.
func (p program) onCalls(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, p.App)
		test(t, c)
		require.NoError(t, c.DB(1).Member().Verify(soon(t)))
		for _, db := range c.dbs {
			require.NoError(t, db.Member().Err())
		}
		require.Equal(t, "1", read(t, c.DB(1), "SELECT count(*) FROM sqlite_schema WHERE name = 'raftsql_state'"), "the cluster has switched")
	})
}

func (p program) restart(t *testing.T, c *cluster, id uint64) *raftsql.DB {
	t.Helper()
	require.NoError(t, c.Stop(id))
	db, err := c.Open(id, p.App)
	require.NoError(t, err)
	time.Sleep(3 * time.Second)
	return db
}
