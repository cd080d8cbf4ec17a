package raftsql

import (
	"context"
	"database/sql"
	"sync"
	"time"

	"github.com/raft/raft/raftsql/internal/command"
)

// Tx is the transaction of a command or a read. It is valid until that function returns. It has the methods of
// sql.Tx that run statements, so code that sqlc has generated works with it.
//
// A command ignores the contexts of its statements, and obeys that of Do. A time.Time is stored as App.WriteTimes says.
// Columns of the types DATE, DATETIME and TIMESTAMP scan as a time.Time in UTC.
type Tx struct {
	db    command.Statements
	now   time.Time
	reads bool

	mu       sync.Mutex
	ended    bool
	prepared []*sql.Stmt
}

// Now returns the time of the transaction, in UTC. It is the clock of the member that was called. It is never less
// than that of an earlier command, as long as the clocks of the members differ by at most two seconds.
func (tx *Tx) Now() time.Time { return tx.now }

// Exec runs one or more statements.
func (tx *Tx) Exec(query string, args ...any) (sql.Result, error) {
	return tx.ExecContext(context.Background(), query, args...)
}

// ExecContext is like Exec.
func (tx *Tx) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return tx.db.ExecContext(tx.context(ctx), query, args...)
}

// Query runs a statement that returns rows.
func (tx *Tx) Query(query string, args ...any) (*sql.Rows, error) {
	return tx.QueryContext(context.Background(), query, args...)
}

// QueryContext is like Query.
func (tx *Tx) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	return tx.db.QueryContext(tx.context(ctx), query, args...)
}

// QueryRow runs a statement, and returns its first row.
func (tx *Tx) QueryRow(query string, args ...any) *sql.Row {
	return tx.QueryRowContext(context.Background(), query, args...)
}

// QueryRowContext is like QueryRow.
func (tx *Tx) QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row {
	return tx.db.QueryRowContext(tx.context(ctx), query, args...)
}

// Prepare returns a statement for this transaction. It saves no time: all statements are kept prepared.
func (tx *Tx) Prepare(query string) (*sql.Stmt, error) {
	return tx.PrepareContext(context.Background(), query)
}

// PrepareContext is like Prepare.
func (tx *Tx) PrepareContext(ctx context.Context, query string) (*sql.Stmt, error) {
	s, err := tx.db.PrepareContext(tx.context(ctx), query)
	if err == nil {
		tx.mu.Lock()
		defer tx.mu.Unlock()
		tx.prepared = append(tx.prepared, s)
	}
	return s, err
}

func (tx *Tx) context(ctx context.Context) context.Context {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	if tx.ended {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		return over{ctx}
	}
	if tx.reads {
		return ctx
	}
	return context.Background()
}

// over makes package sql refuse a call. There is no other way to get a sql.Row with an error.
type over struct{ context.Context }

func (over) Err() error { return sql.ErrTxDone }

func (tx *Tx) end() {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	tx.ended = true
	for _, s := range tx.prepared {
		_ = s.Close() // it holds nothing but its text
	}
}
