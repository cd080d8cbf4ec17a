// Package sqlconn runs a program's SQL so that it has the same effect on all members, or is refused on all.
//
// A Conn is one connection to SQLite. A program reaches it only during a Session, through package database/sql
// (driver.go). rules.go refuses what could differ, and functions.go replaces the clock and the random numbers.
package sqlconn

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/ncruces/go-sqlite3"
)

const (
	// maxValue limits a row, and any text or blob. So SQL meets this limit before that of the memory.
	maxValue = 64 << 20
	// maxMemory is 1 GiB, or 128 MiB with 32 bits. Only the address space is reserved.
	maxMemory = 128 << 20 << (bits.UintSize / 64 * 3)
	// mostCached limits the prepared statements that a connection keeps.
	mostCached = 256
)

// Conn is a connection. One goroutine at a time may use it, except for the DB of a Session.
type Conn struct {
	// Missing is the last error of a program that names a table or a column which is not there.
	Missing error

	raw    *sqlite3.Conn
	clock  *Conn // has SQLite's own functions for dates; nil until one is called
	db     *sql.DB
	random rand.ChaCha8

	mu      sync.Mutex // guards the connection against a program's goroutines
	cached  map[cacheKey]*statement
	inUse   map[*statement]bool
	running *statement
	session session
	altered bool // by the last session
	// failure is the first error of the computer, as opposed to one of the SQL. The connection is useless afterwards.
	failure error
}

// Session describes one call of a program's function.
type Session struct {
	Now  time.Time
	Seed [32]byte
	// Steps limits the instructions of SQLite's virtual machine, which all members count alike.
	Steps int64
}

type session struct {
	Session
	active, seeded, altered bool
	failedWritesBefore      uint64
	steps                   int64
	changesBefore           int64
	// denied explains the last veto of the authorizer. refusal ends the command, even if that ignores the error.
	denied  string
	refusal error
}

// Open opens or creates a database. vfs names a file system of SQLite, or is empty.
func Open(path, vfs string) (*Conn, error) {
	c, err := open(path, vfs)
	if err != nil {
		return nil, err
	}
	c.raw.UpdateHook(c.checkRowID)
	_, stable := c.raw.Config(sqlite3.DBCONFIG_ENABLE_QPSG, true) // a plan must not depend on the values of an earlier call
	if err := cmp.Or(stable, c.raw.BusyTimeout(10*time.Second), c.raw.SetAuthorizer(c.authorize), c.replaceFunctions()); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// open returns a connection without rules.
func open(path, vfs string) (*Conn, error) {
	raw, err := sqlite3.OpenContext(sqlite3.WithMaxMemory(context.Background(), maxMemory), uriOf(path, vfs))
	if err != nil {
		return nil, err
	}
	raw.Limit(sqlite3.LIMIT_LENGTH, maxValue)
	// The driver's stack is too small for SQLite's usual limits, and an overflow would end all members.
	raw.Limit(sqlite3.LIMIT_LIKE_PATTERN_LENGTH, 2000)
	raw.Limit(sqlite3.LIMIT_EXPR_DEPTH, 250)
	raw.Limit(sqlite3.LIMIT_PARSER_DEPTH, 200)
	raw.Limit(sqlite3.LIMIT_COMPOUND_SELECT, 100)
	return &Conn{raw: raw, cached: map[cacheKey]*statement{}, inUse: map[*statement]bool{}}, nil
}

func uriOf(path, vfs string) string {
	if path == ":memory:" {
		return path
	}
	return "file:" + url.PathEscape(filepath.ToSlash(path)) + "?vfs=" + watch(cmp.Or(vfs, "os"))
}

// Close closes the connection, and rolls back its transaction.
func (c *Conn) Close() (err error) {
	if c == nil {
		return nil
	}
	c.closeDB()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failure = sql.ErrConnDone
	defer func() {
		_ = recover() // SQLite has panicked before; its memory is freed all the same
		err = errors.Join(c.clock.Close(), c.raw.Close())
	}()
	for s := range c.inUse {
		_ = c.release(s) // only a failure leaves one behind
	}
	c.forgetStatements()
	return nil
}

func (c *Conn) closeDB() {
	c.mu.Lock()
	db := c.db
	c.db = nil
	c.mu.Unlock()
	if db != nil {
		_ = db.Close() // its connections are only views of this one, and cannot fail
	}
}

// Failure returns the first error that another member might not have had: of the disk, the memory, or a damaged file.
func (c *Conn) Failure() error { return c.failure }

// guard calls SQLite, and keeps a failure. An error is the fault of the SQL only if it is known to be.
func (c *Conn) guard(f func() error) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failure != nil {
		return c.failure
	}
	defer func() {
		if reason := recover(); reason != nil { // the driver panics if memory runs out
			c.failure = fmt.Errorf("SQLite has failed: %v", reason)
			err = c.failure
		}
	}()
	if err = f(); err == nil {
		return nil
	}
	if c.session.active && IsMissing(err) {
		c.Missing = err
	}
	code, ofSQLite := errors.AsType[sqlite3.ErrorCode](err)
	switch s := &c.session; {
	case !ofSQLite:
	case s.refusal != nil && code == sqlite3.INTERRUPT:
		return s.refusal
	case s.active && code == sqlite3.FULL && failedWrites.Load() == s.failedWritesBefore:
		if s.refusal == nil || errors.Is(s.refusal, sqlite3.FULL) {
			s.refusal = errors.New("raftsql: an AUTOINCREMENT has reached 2^63-1: delete its row in sqlite_sequence")
		}
		return s.refusal
	case !s.active || !isFaultOfSQL(code):
		c.failure = err
	case s.denied != "":
		err, s.denied = fmt.Errorf("raftsql: %s: %w", s.denied, err), ""
	}
	return err
}

func isFaultOfSQL(code sqlite3.ErrorCode) bool {
	switch code {
	case sqlite3.ERROR, sqlite3.CONSTRAINT, sqlite3.MISMATCH, sqlite3.TOOBIG, sqlite3.RANGE, sqlite3.AUTH, sqlite3.ABORT:
		return true
	default: // a command has all locks, so these two come from its own open rows
		return code == sqlite3.LOCKED || code == sqlite3.BUSY
	}
}

// Run calls a program's function inside the open transaction, and returns its error, or why it is refused.
// Before a command, the last statement must have changed the same number of rows on all members.
// Check Failure afterwards. SQL such as INSERT OR ROLLBACK may also have ended the transaction.
func (c *Conn) Run(s Session, f func(*sql.DB) error) (err error) {
	err = c.guard(func() error {
		if c.db == nil {
			c.db = sql.OpenDB(view{c})
		}
		c.raw.SetLastInsertRowID(0)
		c.session = session{Session: s, active: true, changesBefore: c.raw.TotalChanges(), failedWritesBefore: failedWrites.Load()}
		return nil
	})
	if err != nil {
		return err
	}
	defer func() {
		if c.db.Stats().InUse > 0 { // rows were left open
			c.closeDB()
		}
		late := c.guard(c.endSession)
		c.mu.Lock()
		defer c.mu.Unlock()
		err = cmp.Or(c.failure, c.session.refusal, err, late)
		c.session, c.altered = session{}, c.session.altered
	}()
	return f(c.db)
}

func (c *Conn) endSession() error {
	var unfinished error
	for s := range c.inUse {
		if err := c.release(s); errors.Is(err, sqlite3.CONSTRAINT) {
			unfinished = errForeignKey
		} else if err != nil {
			return err
		}
	}
	c.session.active = false
	if c.session.altered || c.raw.GetAutocommit() { // go on as a member would that has just read the schema
		c.forgetStatements()
		if err := c.raw.Exec("PRAGMA writable_schema = RESET"); err != nil {
			return err
		}
	}
	broken, _, err := c.raw.Status(sqlite3.DBSTATUS_DEFERRED_FKS, false)
	if broken != 0 {
		return errForeignKey
	}
	return cmp.Or(err, unfinished)
}

var errForeignKey = errors.New("raftsql: FOREIGN KEY constraint failed at the end of the command")

// Altered reports whether the last Run may have changed the schema.
func (c *Conn) Altered() bool { return c.altered }

// InTransaction reports whether a transaction is open.
func (c *Conn) InTransaction() bool { return c.failure == nil && !c.raw.GetAutocommit() }

// EnforceForeignKeys is like the pragma foreign_keys, but works inside a transaction.
func (c *Conn) EnforceForeignKeys(on bool) error {
	return c.guard(func() error {
		c.forgetStatements()
		_, err := c.raw.Config(sqlite3.DBCONFIG_ENABLE_FKEY, on)
		return err
	})
}

// Row is a row of Each. It is valid during the call.
type Row = *sqlite3.Stmt

// Exec runs SQL of the library, outside a Session. Any error is a Failure.
func (c *Conn) Exec(query string, args ...any) error { return c.Each(query, args, nil) }

// Each is like Exec, and calls f for each row. f must not use the connection.
func (c *Conn) Each(query string, args []any, f func(Row)) error {
	return c.guard(func() error { return c.script(context.Background(), query, numbered(args), f) })
}

// Texts returns the first column of all rows.
func (c *Conn) Texts(query string, args ...any) (all []string, err error) {
	err = c.Each(query, args, func(r Row) { all = append(all, r.ColumnText(0)) })
	return all, err
}

// IsMissing reports whether an error is one for Conn.Missing.
func IsMissing(err error) bool {
	return strings.Contains(err.Error(), "no such ") || strings.Contains(err.Error(), "has no column")
}
