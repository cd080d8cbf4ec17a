package raftsql_test

import (
	"io"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

// sender is a release with one command, which adds a note.
type sender struct {
	app  *raftsql.App
	send func(t *testing.T, db *raftsql.DB, key string) error
}

func newSender[In, Out any](name string, in In, out Out) sender {
	app := raftsql.New(notes)
	send := raftsql.Define(app, name, func(tx *raftsql.Tx, _ In) (Out, error) {
		_, err := tx.Exec("INSERT INTO notes DEFAULT VALUES")
		return out, err
	})
	return sender{app, func(t *testing.T, db *raftsql.DB, key string) error {
		_, err := send.Do(soon(t), db, in, raftsql.Once(key))
		return err
	}}
}

// Each member that starts retries the first call of both releases.
func TestRecipeOnceThroughReleases(t *testing.T) {
	tier.Slow(t)
	type narrow struct{ A, B int }
	type wide struct{ A, B, C int }
	type reordered struct{ B, A int }
	value := narrow{A: 1, B: 2}
	for name, tt := range map[string]struct {
		next sender
		// onNext and onOld are the errors of a retry that reaches this release, after a call of the other one.
		onNext, onOld error
	}{
		"new fields that are zero": {next: newSender("send", wide{A: 1, B: 2}, wide{A: 1, B: 2})},
		"another name":             {newSender("post", value, value), raftsql.ErrKeyReused, raftsql.ErrKeyReused},
		"another order":            {newSender("send", reordered{A: 1, B: 2}, value), raftsql.ErrKeyReused, raftsql.ErrKeyReused},
		"a new input":              {newSender("send", wide{1, 2, 3}, value), raftsql.ErrKeyReused, raftsql.ErrKeyReused},
		"a new result":             {newSender("send", value, wide{1, 2, 3}), nil, replica.ErrUnknownOutcome},
	} {
		t.Run(name, func(t *testing.T) {
			old, wasUpgraded := newSender("send", value, value), false
			throughReleases(t, old.app, tt.next.app, func(t *testing.T, db *raftsql.DB, upgraded bool) {
				switch {
				case upgraded:
					wasUpgraded = true
					require.NoError(t, tt.next.send(t, db, "next"))
					require.ErrorIs(t, tt.next.send(t, db, "old"), tt.onNext)
				case wasUpgraded:
					require.NoError(t, old.send(t, db, "old"))
					require.ErrorIs(t, old.send(t, db, "next"), tt.onOld)
				default:
					require.NoError(t, old.send(t, db, "old"))
					return
				}
				require.Equal(t, "1 2", read(t, db, "SELECT id FROM notes ORDER BY id"))
			})
		})
	}
}

func TestRecipeOnceAfterRestores(t *testing.T) {
	p := newProgram(notes)
	eachRestore(t, p.App, "SELECT 1", func(t *testing.T, db *raftsql.DB, goBack func() *raftsql.DB) {
		const add = "INSERT INTO notes (body) VALUES ('retried')"
		require.EqualValues(t, 1, p.must(t, db, add, raftsql.Once("key")))
		db = goBack()
		p.must(t, db, "INSERT INTO notes (body) VALUES ('other')")
		for range 2 {
			require.EqualValues(t, 2, p.must(t, db, add, raftsql.Once("key")), "the undone result is forgotten")
		}
		require.Equal(t, "other retried", read(t, db, bodiesByID))
	})
}

func TestRecipeTokenAfterRestores(t *testing.T) {
	eachRestore(t, raftsql.New(oneNote), "SELECT 1", func(t *testing.T, db *raftsql.DB, goBack func() *raftsql.DB) {
		for range 30 { // the token is beyond the end of a new log
			run(t, db.SQL(), "UPDATE notes SET body = body || '!'")
		}
		token := db.Seen()
		db = goBack()
		bodies, err := joined(db.SQL().QueryContext(raftsql.After(soon(t), token), bodiesByID))
		require.NoError(t, err)
		require.Equal(t, "own", bodies)
	})
}

// ticking returns a release that records the second of a run each minute.
func ticking(migrations ...string) *raftsql.App {
	app := raftsql.New(append([]string{"CREATE TABLE runs (at)"}, migrations...)...)
	app.Every(time.Minute, "tick", func(tx *raftsql.Tx) error {
		_, err := tx.Exec("INSERT INTO runs (at) VALUES (?)", tx.Now().Unix())
		return err
	})
	return app
}

// requireTicks waits for a run, and checks that no two are within one period.
func requireTicks(t *testing.T, db *raftsql.DB) {
	began := time.Now().Unix()
	time.Sleep(70 * time.Second)
	last, err := strconv.ParseInt(read(t, db, "SELECT max(at) FROM runs"), 10, 64)
	require.NoError(t, err)
	require.GreaterOrEqual(t, last, began)
	require.Empty(t, read(t, db, "SELECT a.at FROM runs a, runs b WHERE a.rowid < b.rowid AND b.at - a.at < 59"))
}

func TestRecipeEveryThroughReleases(t *testing.T) {
	tier.Slow(t)
	throughReleases(t, ticking(), ticking("ALTER TABLE runs ADD more"), func(t *testing.T, db *raftsql.DB, _ bool) { requireTicks(t, db) })
}

func TestRecipeEveryAfterRestores(t *testing.T) {
	tier.Slow(t)
	eachRestore(t, ticking(), "SELECT 1", func(t *testing.T, db *raftsql.DB, goBack func() *raftsql.DB) {
		requireTicks(t, db)
		requireTicks(t, goBack())
	})
}

func TestEveryWaitsAPeriodAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int64
		app := raftsql.New()
		app.Every(time.Minute, "fails", func(*raftsql.Tx) error {
			runs.Add(1)
			return io.EOF
		})
		sqltest.NewCluster(t, 1, app)
		time.Sleep(90 * time.Second)
		require.EqualValues(t, 2, runs.Load())
	})
}
