package raftsql_test

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"math/rand/v2"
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

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/replica"
)

const (
	jobs        = "CREATE TABLE jobs (id INTEGER PRIMARY KEY, body TEXT NOT NULL, due INTEGER);"
	randomIndex = "CREATE INDEX by_due ON jobs (due);"
	insertJob   = "INSERT INTO jobs (body, due) VALUES (?, ?)"
)

func withClients(b *testing.B, n int, insert func(client int, n int64) error) {
	require.NoError(b, insert(0, 0))
	b.ResetTimer()
	var done atomic.Int64
	var clients sync.WaitGroup
	for client := range n {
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
	for name, schema := range map[string]string{"plain": jobs, "random-index": jobs + randomIndex} {
		b.Run(name, func(b *testing.B) {
			db, err := sql.Open("sqlite3", "file:"+filepath.Join(b.TempDir(), "jobs.db")+"?_pragma=journal_mode(wal)&_pragma=synchronous(full)")
			require.NoError(b, err)
			defer db.Close()
			db.SetMaxOpenConns(1)
			_, err = db.Exec(schema)
			require.NoError(b, err)
			insert, err := db.Prepare(insertJob)
			require.NoError(b, err)
			withClients(b, 64, func(int, int64) error { _, err := insert.Exec("hello", rand.Int64()); return err })
		})
	}
}

// Three members run in this process, on real sockets and directories. The clients use the leader, or all members.
func BenchmarkInsertOnThreeMembers(b *testing.B) {
	const fill = "INSERT INTO jobs (body) SELECT hex(randomblob(490)) FROM generate_series(1, %d * 1000)"
	for _, test := range []struct {
		name, more string
		clients    int
		roundTrip  time.Duration
	}{
		{name: "plain"}, {name: "random-index", more: randomIndex}, {name: "2ms", roundTrip: 2 * time.Millisecond}, {name: "three-clients", clients: 3},
		{name: "command"}, {name: "once"}, {name: "20MB", more: fmt.Sprintf(fill, 20)}, {name: "200MB", more: fmt.Sprintf(fill, 200)},
	} {
		for _, members := range []int{1, 3} {
			b.Run(fmt.Sprint(test.name, "/on-", members), func(b *testing.B) {
				app := raftsql.New(jobs + test.more)
				insert := raftsql.Define(app, "insert", func(tx *raftsql.Tx, due int64) (bool, error) {
					_, err := tx.Exec(insertJob, "hello", due)
					return true, err
				})
				dbs, ctx := openThree(b, app, test.roundTrip), b.Context()
				withClients(b, cmp.Or(test.clients, 64), func(client int, n int64) (err error) {
					switch db := dbs[client%members]; test.name {
					case "command":
						_, err = insert.Do(ctx, db, rand.Int64())
					case "once":
						_, err = insert.Do(ctx, db, rand.Int64(), raftsql.Once(strconv.FormatInt(n, 10)))
					default:
						_, err = db.SQL().ExecContext(ctx, insertJob, "hello", rand.Int64())
					}
					return err
				})
			})
		}
	}
}

// One transaction creates tables that refer to each other, and another one drops them.
func BenchmarkDropTables(b *testing.B) {
	for _, tables := range []int{50, 500} {
		b.Run(fmt.Sprint(tables), func(b *testing.B) {
			var create, drop string
			for i := range tables {
				create += fmt.Sprintf("CREATE TABLE t%d_ (id INTEGER PRIMARY KEY, name TEXT, parent REFERENCES t%d_);", i, i/2)
				drop += fmt.Sprintf("DROP TABLE t%d_;", i)
			}
			pool := openThree(b, raftsql.New(jobs), 0)[0].SQL()
			b.ReportAllocs()
			for b.Loop() {
				for _, script := range []string{create, drop} {
					_, err := pool.Exec("BEGIN;" + script + "COMMIT")
					require.NoError(b, err)
				}
			}
		})
	}
}

// openThree returns the leader first.
func openThree(b *testing.B, app *raftsql.App, roundTrip time.Duration) (dbs []*raftsql.DB) {
	peers := ports.ReserveMany(b, 3)
	for _, address := range peers {
		cfg := replica.Config{Dir: b.TempDir(), Address: address, Peers: peers, Plaintext: true, Logger: slog.New(slog.DiscardHandler)}
		if roundTrip > 0 {
			cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				return dialSlowly(ctx, address, roundTrip/2)
			}
		}
		db, err := app.Open(b.Context(), cfg)
		require.NoError(b, err)
		b.Cleanup(func() { assert.NoError(b, db.Close()) })
		dbs = append(dbs, db)
	}
	for _, db := range dbs {
		require.NoError(b, db.Read(b.Context(), func(*raftsql.Tx) error { return nil }))
	}
	require.NoError(b, dbs[0].Member().Lead(b.Context(), dbs[0].Member().Status().ID))
	return dbs
}

// dialSlowly returns a connection with a delay in each direction.
func dialSlowly(ctx context.Context, address string, delay time.Duration) (net.Conn, error) {
	far, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	near, middle := net.Pipe()
	for from, to := range map[net.Conn]net.Conn{middle: far, far: middle} {
		type packet struct {
			data []byte
			due  time.Time
		}
		line := make(chan packet, 1024)
		go func() {
			defer close(line)
			buffer := make([]byte, 64<<10)
			for n, err := from.Read(buffer); err == nil; n, err = from.Read(buffer) {
				line <- packet{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
			}
		}()
		go func() {
			defer to.Close()
			for p := range line {
				time.Sleep(time.Until(p.due))
				_, _ = to.Write(p.data) // the other direction notices a failure
			}
		}()
	}
	return near, nil
}
