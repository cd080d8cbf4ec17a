package raftsql_test

import (
	"database/sql"
	"log/slog"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/ncruces/go-sqlite3/driver"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/replica"
)

const (
	jobs      = "CREATE TABLE jobs (id INTEGER PRIMARY KEY, body TEXT NOT NULL, due INTEGER)"
	insertJob = "INSERT INTO jobs (body, due) VALUES (?, ?)"
)

func withClients(b *testing.B, insert func(client int, n int64) error) {
	require.NoError(b, insert(0, 0))
	b.ResetTimer()
	var done atomic.Int64
	var clients sync.WaitGroup
	for client := range 64 {
		clients.Go(func() {
			for n := done.Add(1); n <= int64(b.N); n = done.Add(1) {
				if err := insert(client, n); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "inserts/s")
}

// SQLite alone has its best settings for a durable insert: a write-ahead log, one connection, a prepared statement.
func BenchmarkInsertAlone(b *testing.B) {
	db, err := sql.Open("sqlite3", "file:"+filepath.Join(b.TempDir(), "jobs.db")+"?_pragma=journal_mode(wal)&_pragma=synchronous(full)")
	require.NoError(b, err)
	defer db.Close()
	db.SetMaxOpenConns(1)
	_, err = db.Exec(jobs)
	require.NoError(b, err)
	insert, err := db.Prepare(insertJob)
	require.NoError(b, err)
	withClients(b, func(int, int64) error { _, err := insert.Exec("hello", time.Now().Unix()); return err })
}

// Three members run in this process, on real sockets and directories. The clients use all of them.
func BenchmarkInsertOnThreeMembers(b *testing.B) {
	for _, name := range []string{"plain", "once"} {
		b.Run(name, func(b *testing.B) {
			app := raftsql.New(jobs)
			insert := raftsql.Define(app, "insert", func(tx *raftsql.Tx, body string) (int64, error) {
				r, err := tx.Exec(insertJob, body, tx.Now().Unix())
				if err != nil {
					return 0, err
				}
				return r.LastInsertId()
			})
			dbs := openThree(b, app)
			withClients(b, func(client int, n int64) error {
				key := ""
				if name == "once" {
					key = strconv.FormatInt(n, 10)
				}
				_, err := insert.Do(b.Context(), dbs[client%3], "hello", raftsql.Once(key))
				return err
			})
		})
	}
}

func openThree(b *testing.B, app *raftsql.App) (dbs []*raftsql.DB) {
	var listeners []net.Listener
	var peers []string
	for range 3 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(b, err)
		listeners, peers = append(listeners, l), append(peers, l.Addr().String())
	}
	for i, l := range listeners {
		db, err := app.Open(b.Context(), replica.Config{Dir: b.TempDir(), Address: peers[i], Peers: peers, Listener: l, Plaintext: true, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(b, err)
		b.Cleanup(func() { assert.NoError(b, db.Close()) })
		dbs = append(dbs, db)
	}
	return dbs
}
