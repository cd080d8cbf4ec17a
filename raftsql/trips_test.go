package raftsql_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
)

// In virtual time, a call lasts as long as its messages.
func TestWritesTakeFewRoundTrips(t *testing.T) {
	tier.LongWithRace(t)
	const trip, calls = 2 * time.Millisecond, 30
	const transaction = "BEGIN;" + insertNote + "; COMMIT"
	synctest.Test(t, func(t *testing.T) {
		app := raftsql.New(notes).OnConnect(func(c *sqlite3.Conn) error { return c.Exec("PRAGMA foreign_keys = OFF; PRAGMA busy_timeout = 5000") })
		c := sqltest.NewCluster(t, 3, app, quiet, workload.RoundTrip(trip))
		require.NoError(t, c.DB(1).Member().Lead(soon(t), 1))
		for _, test := range []struct {
			script  string
			members uint64 // take turns
			pause   time.Duration
			most    float64
		}{
			{insertNote, 1, 0, 1}, {insertNote, 3, 0, 1.4}, {insertNote, 3, 23 * time.Millisecond, 1},
			{transaction, 1, 0, 1}, {transaction, 3, 0, 2}, {transaction, 1, time.Second, 2},
		} {
			var took time.Duration
			for i := range uint64(2 * calls) {
				time.Sleep(test.pause)
				began := time.Now()
				run(t, c.DB(3-i%test.members).SQL(), test.script)
				if i >= calls {
					took += time.Since(began)
				}
			}
			t.Logf("%+v: %v", test, took/calls)
			assert.LessOrEqual(t, float64(took/calls)/float64(trip), test.most+0.05, "%+v", test)
		}
	})
}

// The turn goes round three members in two round trips.
func TestStatementsBeginBeforeTheTurnHasPassed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const trip, calls = 2 * time.Millisecond, 50
		c := sqltest.NewCluster(t, 3, raftsql.New(notes), quiet, workload.RoundTrip(trip))
		began := time.Now()
		var clients sync.WaitGroup
		for i := range uint64(12) {
			clients.Go(func() {
				for range calls {
					run(t, c.DB(1+i%3).SQL(), insertNote)
				}
			})
		}
		clients.Wait()
		assert.Less(t, time.Since(began)/calls, trip*5/2)
		assert.Equal(t, "600", query(t, c.DB(1).SQL(), countNotes))
	})
}

func TestWrongGuessGoesUnnoticed(t *testing.T) {
	p := newProgram(notes)
	p.OnConnect(func(c *sqlite3.Conn) error { return c.Exec("CREATE TEMP TABLE own (a)") })
	p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		require.NoError(t, c.DB(2).Member().Lead(soon(t), 2))
		for _, test := range [][3]string{ // what member 1 misses, its statement, and the result
			{insertNote, insertNote + " RETURNING id", "2"},
			{"DELETE FROM notes", "INSERT INTO notes (id) VALUES (2) RETURNING id", "2"},
			{insertNote, "DELETE FROM notes WHERE id = 3 RETURNING id", "3"},
			{"CREATE TABLE t (a)", "INSERT INTO t VALUES (7) RETURNING a", "7"},
			{insertNote, "INSERT INTO own VALUES (0) RETURNING rowid", "1"},
		} {
			time.Sleep(time.Second)
			c.CutOff(1)
			run(t, c.DB(2).SQL(), test[0])
			time.AfterFunc(10*time.Millisecond, c.Heal)
			assert.Equal(t, test[2], query(t, c.DB(1).SQL(), test[1]))
		}
	})
}

// A function of the program would prevent the guess. So the statement is slow because it needs a new connection.
func TestSlowStatementAsksForTheTurn(t *testing.T) {
	var isSlow atomic.Bool
	p := newProgram()
	p.OnConnect(func(*sqlite3.Conn) error {
		if isSlow.Swap(false) {
			time.Sleep(time.Second)
		}
		return nil
	})
	p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		run(t, c.DB(2).SQL(), notes)
		time.Sleep(time.Second)
		isSlow.Store(true)
		var slow sync.WaitGroup
		slow.Go(func() { assert.Equal(t, "1", query(t, c.DB(1).SQL(), insertNote+" RETURNING id")) })
		time.Sleep(10 * time.Millisecond)
		require.False(t, isSlow.Load())
		run(t, c.DB(2).SQL(), insertNote)
		slow.Wait()
	})
}

func TestNoWriterStarves(t *testing.T) {
	for _, syncTime := range []time.Duration{usualSync, time.Second} {
		newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
			require.NoError(t, c.DB(1).Member().Lead(soon(t), 1))
			c.SlowDisk(1, 10*time.Millisecond)
			c.SlowDisk(3, syncTime)
			var done atomic.Bool
			var others sync.WaitGroup
			defer others.Wait()
			defer done.Store(true)
			for id := uint64(1); id <= 2; id++ {
				others.Go(func() {
					for !done.Load() {
						assert.NoError(t, try(soon(t), c.DB(id).SQL(), insertNote))
					}
				})
			}
			for _, script := range []string{insertNote, "BEGIN;" + insertNote + "; COMMIT", insertNote} {
				require.NoError(t, try(within(t, 200*time.Millisecond+10*syncTime), c.DB(3).SQL(), script), syncTime)
			}
		})
	}
}
