package raftsql_test

import (
	"io"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	table "github.com/raft/raft/internal/replica/series"
	"github.com/raft/raft/internal/sys/metrics"
	"github.com/raft/raft/internal/testing/browser"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func TestTransactionsAreCountedWithTheirWaits(t *testing.T) {
	p := newProgram(notes)
	p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		db := c.DB(1)
		kinds := []func(){
			func() { run(t, db.SQL(), insertNote) },
			func() { run(t, db.SQL(), "BEGIN;"+insertNote+";"+insertNote+"; COMMIT") },
			func() { assert.Error(t, try(soon(t), db.SQL(), insertNote+"; DELETE FROM missing")) },
			func() { p.must(t, db, insertNote) },
			func() {
				tx := begin(t, db)
				run(t, tx, insertNote)
				time.Sleep(100 * time.Millisecond)
				assert.NoError(t, tx.Commit())
			},
		}
		var callers sync.WaitGroup
		var waited atomic.Int64
		for i := range 40 {
			callers.Go(func() {
				began := time.Now()
				kinds[i%len(kinds)]()
				waited.Add(int64(time.Since(began)))
			})
		}
		callers.Wait()
		query(t, db.SQL(), "SELECT id FROM notes")
		read(t, db, "SELECT id FROM notes")
		require.NoError(t, begin(t, db).Rollback())
		require.Error(t, try(soon(t), db.SQL(), "INSERT INTO notes (id) VALUES (1)"))

		all := c.DB(2).Member().Survey(soon(t))
		assert.EqualValues(t, 40, all[0].Usage.Transactions)
		assert.InEpsilon(t, waited.Load(), all[0].Usage.TransactionTime, 0.01)
		assert.True(t, all[2].Usage.CountsTransactions && all[2].Usage.Transactions == 0)
		var metrics strings.Builder
		require.NoError(t, db.WritePrometheus(&metrics))
		for _, line := range []string{`transactions_total{member="1"} 40`, `transaction_duration_seconds_count{member="1"} 40`, `unsuccessful_transactions_total{member="1"} 2`} {
			assert.Contains(t, metrics.String(), "\nraftsql_"+line+"\n")
		}
	})
}

func TestPageShowsTransactions(t *testing.T) {
	browser.Find(t)
	c := sqltest.NewCluster(t, 3, raftsql.New(notes), quiet)
	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	writer.Go(func() {
		for t.Context().Err() == nil {
			if tx, err := c.DB(2).SQL().BeginTx(t.Context(), nil); err == nil {
				time.Sleep(300 * time.Millisecond)
				_ = tx.Commit() // it fails when the test ends
			}
		}
	})
	server := httptest.NewServer(c.DB(1).Handler(admin.Options{}))
	defer server.Close()
	p := browser.Open(t, server.URL, browser.Window{Width: 1280})
	p.Until(`/Transactions per second[0-4].*Mean latency([3-9]\d\d ms|[\d.]+ s)/.test(document.getElementById('overview').textContent)`)
	p.Screenshot("transactions")
}

// Module raftprom does not depend on this one, so it cannot test a real database.
func TestCollectorGetsTheMetricsOfTheDatabase(t *testing.T) {
	newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		var db interface { // raftprom.DB
			Member() replica.AnyMember
			WritePrometheus(io.Writer) error
		} = c.DB(1)
		var page metrics.Page
		require.NoError(t, page.Capture(db.WritePrometheus))
		require.NotEmpty(t, page.Samples)
		for _, s := range page.Samples {
			assert.Contains(t, table.Database, s.Family)
		}
	})
}

func TestTraceReportsQueriesButNoWrites(t *testing.T) {
	newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		calls := map[bool]int{} // by Trace.Read
		ctx := replica.WithTrace(soon(t), func(trace replica.Trace) { calls[trace.Read]++ })
		var n int
		require.NoError(t, c.DB(2).SQL().QueryRowContext(ctx, "SELECT count(*) FROM notes").Scan(&n))
		assert.Positive(t, calls[true])
		require.NoError(t, try(ctx, c.DB(2).SQL(), insertNote))
		assert.Zero(t, calls[false])
	})
}
