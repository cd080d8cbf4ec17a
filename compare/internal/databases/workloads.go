package databases

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
)

const (
	accounts     = 10_000
	firstBalance = 1000

	selectBalance = "SELECT balance FROM accounts WHERE id = $1"
	updateBalance = "UPDATE accounts SET balance = balance + $1 WHERE id = $2"
	insertEvent   = "INSERT INTO events (account, note) VALUES ($1, $2)"
)

// database is one system, as a site sees it.
type database struct {
	reads, writes *sql.DB
	key           string                                // the type of a primary key that counts by itself
	beginRequest  func(context.Context) context.Context // may be nil
	webRequests   atomic.Int64
}

// A workload makes one request, and returns the number of events that it has inserted.
var workloads = map[string]func(context.Context, *database) (events int, _ error){
	"insert": insert, "transfer": transfer, "receipt": receipt, "web": web,
}

// note returns 96 bytes. They vary, because raftsql sends only the bytes of a page that change.
func note() string { return strings.Repeat(fmt.Sprintf("%016x", rand.Uint64()), 6) }

func insert(ctx context.Context, db *database) (int, error) {
	_, err := db.writes.ExecContext(ctx, insertEvent, rand.IntN(accounts), note())
	return 1, err
}

func transfer(ctx context.Context, db *database) (int, error) {
	return withAccount(ctx, db, func(tx *sql.Tx, from int) error {
		var balance int
		if err := tx.QueryRowContext(ctx, selectBalance, from).Scan(&balance); err != nil {
			return err
		}
		return move(ctx, tx, from, balance/10)
	})
}

func receipt(ctx context.Context, db *database) (int, error) {
	return withAccount(ctx, db, func(tx *sql.Tx, from int) error {
		if err := move(ctx, tx, from, 1); err != nil {
			return err
		}
		return tx.QueryRowContext(ctx, selectBalance, from).Scan(new(int))
	})
}

// withAccount runs work in a transaction, for a random account.
func withAccount(ctx context.Context, db *database, work func(tx *sql.Tx, account int) error) (int, error) {
	tx, err := db.writes.BeginTx(ctx, nil)
	if err != nil {
		return 0, err
	}
	defer tx.Rollback()
	if err := work(tx, rand.IntN(accounts)); err != nil {
		return 0, err
	}
	return 1, tx.Commit()
}

// move moves an amount to a random other account, and records that as an event.
func move(ctx context.Context, tx *sql.Tx, from, amount int) error {
	to := (from + 1 + rand.IntN(accounts-1)) % accounts
	change := map[int]int{from: -amount, to: amount}
	for _, id := range []int{min(from, to), max(from, to)} { // this order spares PostgreSQL deadlocks
		if _, err := tx.ExecContext(ctx, updateBalance, change[id], id); err != nil {
			return err
		}
	}
	_, err := tx.ExecContext(ctx, insertEvent, from, note())
	return err
}

func web(ctx context.Context, db *database) (int, error) {
	if db.beginRequest != nil {
		ctx = db.beginRequest(ctx)
	}
	const queriesPerRequest, requestsPerInsert = 10, 10
	for range queriesPerRequest {
		if err := db.reads.QueryRowContext(ctx, selectBalance, rand.IntN(accounts)).Scan(new(int)); err != nil {
			return 0, err
		}
	}
	if n := db.webRequests.Add(1); n%requestsPerInsert == 0 {
		return insert(ctx, db)
	}
	return 0, nil
}

// CreateTables creates the tables of a system, and fills the accounts.
func (s *Site) CreateTables(system string, _ *bool) error {
	db := s.databases[system]
	_, err := db.writes.Exec(fmt.Sprintf(`
		CREATE TABLE events (id %s PRIMARY KEY, account INTEGER NOT NULL, note TEXT NOT NULL);
		CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance BIGINT NOT NULL);
		INSERT INTO accounts WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i + 1 < %d) SELECT i, %d FROM n;
		ANALYZE accounts`, db.key, accounts, firstBalance))
	return err
}

// DropTables drops the tables, so PostgreSQL does not vacuum them while another system is measured.
func (s *Site) DropTables(system string, _ *bool) error {
	_, err := s.databases[system].writes.Exec("DROP TABLE events; DROP TABLE accounts")
	return err
}

// Expected says how many events a system must hold.
type Expected struct {
	System string
	Events int
}

// Verify checks the numbers of rows and the sum of the balances.
func (s *Site) Verify(e Expected, _ *bool) error {
	const query = "SELECT (SELECT count(*) FROM events), count(*), sum(balance) FROM accounts"
	var events, rows, sum int
	err := s.databases[e.System].reads.QueryRow(query).Scan(&events, &rows, &sum)
	if err == nil && (events != e.Events || rows != accounts || sum != accounts*firstBalance) {
		return fmt.Errorf("found %d events, %d accounts and the sum %d; want %d, %d and %d",
			events, rows, sum, e.Events, accounts, accounts*firstBalance)
	}
	return err
}
