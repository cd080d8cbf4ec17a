package raftsql

import (
	"cmp"
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
)

// mostReads limits the calls of Read that run at a time, and so their memory.
const mostReads = 32

// DB is one member of the database. All methods may be called from any goroutine, but not by a command.
type DB struct {
	app     *App
	config  driver.Config
	engine  *engine.Engine
	service *upgradable
	log     *slog.Logger
	// The transactions of pool wait for the migrations, which use own.
	pool, own *driver.Pool
	verdict   atomic.Pointer[verdict]
	reads     chan struct{}

	closed   chan struct{}
	closeErr error
}

// paged does the work of a DB that depends on the format, for a cluster that replicates pages. upgradable wraps it.
// Its methods stand beside their callers.
type paged struct{ *DB }

// Open starts a member, with its database in the directory sqlite below cfg.Dir. It does not wait for the other members.
// Calls do, and they also wait for the migrations. If one of those fails, all calls return its error, and the
// member is not ready. ctx limits only the time until Open returns.
func (a *App) Open(ctx context.Context, cfg replica.Config) (*DB, error) {
	return a.open(ctx, cfg, engine.RealDisk(cfg.Dir))
}

func (a *App) open(ctx context.Context, cfg replica.Config, disk pages.Disk) (_ *DB, err error) {
	a.opened.Store(true)
	disk.Dir, err = filepath.Abs(filepath.Join(cfg.Dir, "sqlite"))
	if err = cmp.Or(a.mistakes, err); err != nil {
		if cfg.Listener != nil {
			_ = cfg.Listener.Close() // as replica.Open does
		}
		return nil, err
	}
	db := &DB{
		app:    a,
		config: a.driver,
		log:    cmp.Or(cfg.Logger, slog.Default()),
		reads:  make(chan struct{}, mostReads),
		closed: make(chan struct{}),
	}
	db.config.Disk = disk
	if err := db.openEngine(ctx, cfg); err != nil {
		return nil, err
	}
	if err := db.service.checkLocally(ctx); err != nil {
		return nil, errors.Join(err, db.engine.Close(), db.engine.CloseFiles())
	}
	db.pool, db.own = driver.NewPool(&migrated{db: db}, db.config), driver.NewPool(db.engine, db.config)
	db.pool.OnEnd = db.engine.Count
	db.pool.OnClose = db.engine.Rest
	db.pool.MaxWait = a.maxWait
	db.pool.Log = db.log
	db.engine.CountTransactions(db.engine.Transactions)
	db.verdict.Store(&verdict{replaced: make(chan struct{})})
	go db.run()
	return db, nil
}

// run does the work in the background until the member ends, and then closes the database.
func (db *DB) run() {
	ctx, cancel := context.WithCancel(context.Background())
	var loops sync.WaitGroup
	for _, loop := range []func(context.Context){db.service.converge, db.cutLog, db.expireKeys} {
		loops.Go(func() { loop(ctx) })
	}
	for name, period := range db.app.periods {
		loops.Go(func() { db.repeat(ctx, name, period) })
	}
	db.engine.Run()
	cancel()
	loops.Wait()
	db.own.Close()
	db.closeErr = db.engine.CloseFiles()
	close(db.closed)
}

// SQL returns the database, for any code that takes a *sql.DB. It works on each member, and DB.Close closes it.
//
// Transactions are strictly serializable. One at a time may write, in the whole cluster. Queries, and transactions with
// ReadOnly, run beside it. What another transaction reads is provisional until its Commit or Rollback returns nil.
//
// If the cluster gives no answer, the error matches replica.ErrNoEffect or replica.ErrUnknownOutcome. Errors of SQL are
// those of github.com/ncruces/go-sqlite3.
//
// Besides those in the manual, there are these differences from a local file:
//   - If a call begins a transaction and then fails, that transaction is ruined at once. Send ROLLBACK, as you would
//     to a local file.
//   - Closing a sql.Conn rolls back the transaction that a statement has begun on it. If the Conn has made no call
//     since the one with BEGIN, the pool then refuses single writes until it gets a ROLLBACK.
//   - A ruined transaction refuses its further statements, instead of committing each alone. In a sql.Tx, OR ROLLBACK
//     ruins it too.
//   - ROLLBACK right after a failed call succeeds, even without a transaction. It then confirms no provisional rows.
//   - Rows are read ahead. So open rows may miss later writes of their connection, and may not block its DROP TABLE.
//   - With PRAGMA writable_schema, a transaction that leaves a malformed schema is rolled back.
func (db *DB) SQL() *sql.DB { return db.pool.DB }

// Connector is for a further pool, by sql.OpenDB, or for a wrapper such as otelsql. Call it once for each pool. Such a
// pool works like [DB.SQL], but has its own settings, and you close it yourself. That does not end the member.
//
// A wrapper should pass on IsValid. If it does not, send COMMIT or ROLLBACK before you close a sql.Conn. With only
// ResetSession, the transaction of a closed Conn stays open until the pool reuses that connection, and other writers may
// get BUSY meanwhile. With neither, the next sql.Conn may also inherit the transaction.
func (db *DB) Connector() sqldriver.Connector { return db.pool.Connector() }

// Request returns a context whose queries share one check with the majority. Take one for each request of a client.
//
// Such a query sees all that was committed before the call of Request, and all that this member has answered. It may
// miss what other members have committed in the last second. Writes are not affected.
func (db *DB) Request(ctx context.Context) context.Context { return db.engine.Request(ctx) }

// Alone calls f when no other call of Alone runs, on any member, and returns its error. Use it for a migration tool. Other
// transactions go on, and those of this member get the longer time limit of a migration.
//
// If the others do not hear from this member for about three seconds, the next one may begin. Then the context of f ends,
// all writes of this member fail until f returns, and the error matches replica.ErrUnknownOutcome.
func (db *DB) Alone(ctx context.Context, f func(context.Context) error) error {
	if err := db.service.awaitPages(ctx); err != nil {
		return err
	}
	return db.engine.Alone(ctx, db.app.maxWait, f)
}

// Read calls f with a transaction that sees every write that was answered before the call, on any member. It
// returns the error of f. f cannot write. Writes go on while it runs, and so do up to 31 other reads.
func (db *DB) Read(ctx context.Context, f func(*Tx) error) error {
	waiting, stop := db.app.maxWait.Limit(ctx) // the others may wait for the cluster
	defer stop()
	select {
	case db.reads <- struct{}{}:
		defer func() { <-db.reads }()
	case <-waiting.Done():
		return turn.NoEffect(fmt.Errorf("raftsql: waiting for one of %d other reads to end: %w", mostReads, waiting.Err()))
	}
	return db.service.read(ctx, func(s command.Statements, now time.Time) error {
		tx := &Tx{db: s, now: now, reads: true}
		defer tx.end()
		return f(tx)
	})
}

func (db paged) read(ctx context.Context, f func(command.Statements, time.Time) error) error {
	return db.pool.Run(ctx, driver.Read, func(tx *sql.Tx, now time.Time) error { return f(tx, now) })
}

// Seen returns a token that covers every transaction that this member has answered: see [replica.Member.Seen].
func (db *DB) Seen() replica.Token { return db.engine.Seen() }

// ReadAfter is like [DB.Read], but may miss writes that the token does not cover. In return, it mostly needs no
// message: see [replica.Member.ReadAfter].
func (db *DB) ReadAfter(ctx context.Context, t replica.Token, f func(*Tx) error) error {
	return db.Read(After(ctx, t), f)
}

// After returns a context with which the queries and the read-only transactions of [DB.SQL] behave like
// [DB.ReadAfter]. They may even miss a write that was made with this context, so take a new token after it.
func After(ctx context.Context, t replica.Token) context.Context {
	return context.WithValue(ctx, engine.TokenKey{}, t)
}

// Version returns the lowest Config.Version of all members: see [replica.Member.Version]. It says nothing about migrations.
func (db *DB) Version() uint64 { return db.engine.Version() }

// Wait is like Read, but calls `until` again after writes, until it returns true or an error. It may miss a state
// that a later write has already undone. The passing of time alone does not call it.
func (db *DB) Wait(ctx context.Context, until func(*Tx) (bool, error)) error {
	for {
		seen, done := db.engine.Outline().Commits, false
		err := db.Read(ctx, func(tx *Tx) (err error) {
			done, err = until(tx)
			return err
		})
		if err == nil && !done {
			err = db.engine.Await(ctx, func() bool { return db.engine.Outline().Commits != seen })
		}
		if err != nil || done {
			return err
		}
	}
}

// Close ends the member, and closes the database. It returns why the member had ended before, if it had.
func (db *DB) Close() error {
	err := db.engine.Close()
	<-db.closed
	db.pool.Close()
	return cmp.Or(err, db.closeErr)
}
