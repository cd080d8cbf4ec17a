package driver

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
	"github.com/ncruces/go-sqlite3/ext/rtree"
	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/raft/raft/raftsql/internal/pages"
)

const (
	// maxValue limits a row, and any text or blob.
	maxValue = 64 << 20
	// maxMemory is 1 GiB, or 128 MiB with 32 bits. Only the address space is reserved.
	maxMemory = 128 << 20 << (bits.UintSize / 64 * 3)
	// A connection keeps mostCached statements prepared, of up to longestCached bytes.
	mostCached    = 256
	longestCached = 16 << 10
)

// conn is a connection to SQLite. A session borrows it for one transaction. All that may run long, or panic, goes through call.
type conn struct {
	raw     *sqlite3.Conn
	vfsName string
	files   files
	cached  map[string]*prepared
	// schema is the pages.Version.Schema that SQLite has read.
	schema uint64
	worker
	counters
	totalBefore int64 // raw.TotalChanges when counters.total was set

	// personal says that a statement has changed the connection itself. So it stays with its session.
	personal, hasTemp bool
	vacuuming         bool
	denied            string // explains the last veto of the authorizer
}

// counters belong to a session, and follow it from one conn to the next.
type counters struct{ lastID, changes, total int64 }

func openConn(cfg *Config, view *pages.View) (*conn, error) {
	c := &conn{vfsName: rand.Text(), files: files{disk: cfg.Disk, main: mainFile{view: view}}, cached: map[string]*prepared{}, schema: view.Schema}
	vfs.Register(c.vfsName, &c.files)
	if err := c.call(unlimited, func() error { return c.setUp(cfg.OnConnect) }); err != nil {
		c.close()
		return nil, fmt.Errorf("raftsql: opening a connection: %w", err)
	}
	return c, nil
}

func (c *conn) setUp(hooks []func(*sqlite3.Conn) error) (err error) {
	c.raw, err = sqlite3.OpenContext(sqlite3.WithMaxMemory(context.Background(), maxMemory), "file:"+mainName+"?vfs="+c.vfsName)
	if err != nil {
		return err
	}
	c.raw.Limit(sqlite3.LIMIT_LENGTH, maxValue)
	// Existing schemas rely on the defaults of the usual builds.
	for _, option := range []sqlite3.DBConfig{sqlite3.DBCONFIG_DQS_DML, sqlite3.DBCONFIG_DQS_DDL, sqlite3.DBCONFIG_TRUSTED_SCHEMA} {
		if _, err := c.raw.Config(option, true); err != nil {
			return err
		}
	}
	err = cmp.Or(fts5.Register(c.raw), rtree.Register(c.raw), c.defineCounters(), c.raw.SetAuthorizer(authorizeHook))
	for _, hook := range hooks {
		if err == nil {
			err = hook(c.raw)
		}
	}
	if c.files.main.wantedToWrite || !c.raw.GetAutocommit() {
		return errors.New("a function of OnConnect must not write, or leave a transaction open: run that with DB.SQL, also PRAGMA auto_vacuum")
	}
	c.raw.SetInterrupt(&c.limits)
	return cmp.Or(err, c.raw.SetAuthorizer(c.authorize))
}

func (c *conn) defineCounters() error {
	return cmp.Or(c.raw.CreateFunction("changes", 0, sqlite3.INNOCUOUS, func(ctx sqlite3.Context, _ ...sqlite3.Value) {
		ctx.ResultInt64(c.changes)
		if c.raw.TotalChanges() != c.totalBefore { // inside a trigger
			ctx.ResultInt64(c.raw.Changes())
		}
	}), c.raw.CreateFunction("total_changes", 0, sqlite3.INNOCUOUS, func(ctx sqlite3.Context, _ ...sqlite3.Value) {
		ctx.ResultInt64(c.total + c.raw.TotalChanges() - c.totalBefore)
	}))
}

// count updates the counters after a statement.
func (c *conn) count(modifies bool) {
	total := c.raw.TotalChanges()
	c.lastID = c.raw.LastInsertRowID()
	if modifies {
		c.changes = c.raw.Changes()
	}
	c.total, c.totalBefore = c.total+total-c.totalBefore, total
}

// attach gives the connection the version for its next transaction.
func (c *conn) attach(view *pages.View, writable bool, of counters) error {
	f := &c.files.main
	f.view, f.writable, f.committed, c.counters = view, writable, false, of
	c.raw.SetLastInsertRowID(of.lastID)
	if c.schema == view.Schema {
		return nil
	}
	return c.call(unlimited, c.readSchema) // SQLite's own check relies on a counter, which may repeat
}

// detach rolls back what is still open, and reports whether the connection can be used again.
func (c *conn) detach() (usable bool) {
	if c.broken || !c.raw.GetAutocommit() && c.call(unlimited, func() error { return c.raw.Exec("ROLLBACK") }) != nil || c.files.main.locked {
		return false
	}
	c.schema, c.files.main.view = c.files.main.view.Schema, nil
	return true
}

// free must not run beside a call.
func (c *conn) free() {
	defer vfs.Unregister(c.vfsName)
	if c.raw == nil {
		return
	}
	if c.guard(c.raw.Close) == nil { // after a panic inside SQLite, this only frees its memory
		return
	}
	_ = c.guard(func() error { // nothing is left to write
		for _, s := range slices.Collect(c.raw.Stmts()) {
			_ = s.Close() // it repeats an earlier error
		}
		return c.raw.Close()
	})
}

// impersonal are the pragmas that take a value, but leave the connection as it is.
var impersonal = []string{
	"table_info", "table_xinfo", "table_list", "index_list", "index_info", "index_xinfo", "foreign_key_list", "foreign_key_check",
	"integrity_check", "quick_check", "optimize", "incremental_vacuum", "wal_checkpoint", "journal_mode", "locking_mode",
	"defer_foreign_keys", "user_version", "application_id",
}

// authorize is called for each part of a statement that is being prepared. SQLite's manual on sqlite3_set_authorizer
// says what the two names are.
func (c *conn) authorize(action sqlite3.AuthorizerActionCode, first, second, schema, _ string) sqlite3.AuthorizerReturnCode {
	writes := action == sqlite3.AUTH_INSERT || action == sqlite3.AUTH_UPDATE || action == sqlite3.AUTH_DELETE
	if action == sqlite3.AUTH_ALTER_TABLE {
		writes, schema = true, first
	} else if action == sqlite3.AUTH_PRAGMA && second != "" && schema != "" {
		writes = strings.EqualFold(first, "user_version") || strings.EqualFold(first, "application_id")
	}
	switch {
	case c.vacuuming: // SQLite attaches a file by itself
	case action == sqlite3.AUTH_UPDATE && first == "sqlite_master": // it asks for this when it reads a virtual table
	case writes && schema != "main" && schema != "temp":
		c.denied = fmt.Sprintf("the attached database %q is not replicated, so it can only be read; for scratch data, use a TEMP table", schema)
		return sqlite3.AUTH_DENY
	case schema == "temp" && (action == sqlite3.AUTH_INSERT || writes && first != "sqlite_temp_master"):
		c.personal, c.hasTemp = true, true
	case action == sqlite3.AUTH_ATTACH, action == sqlite3.AUTH_PRAGMA && second != "" && !slices.Contains(impersonal, strings.ToLower(first)):
		c.personal = true
	}
	return sqlite3.AUTH_OK
}

// authorizeHook skips a pragma that programs like to run on each new connection, and that writes now and then.
func authorizeHook(action sqlite3.AuthorizerActionCode, first, _, _, _ string) sqlite3.AuthorizerReturnCode {
	if action == sqlite3.AUTH_PRAGMA && strings.EqualFold(first, "optimize") {
		return sqlite3.AUTH_IGNORE
	}
	return sqlite3.AUTH_OK
}

// prepared is a statement that SQLite has compiled.
type prepared struct {
	*sqlite3.Stmt
	statement
	parameters []string // their names
}

// prepare returns a statement that no other caller has. Pass it to release.
func (c *conn) prepare(s statement) (*prepared, error) {
	c.vacuuming, c.files.exporting = s.kind == vacuums || s.kind == exports, s.kind == exports
	if p := c.cached[s.text]; p != nil {
		delete(c.cached, s.text)
		return p, nil
	}
	if strings.ContainsRune(s.text, 0) {
		return nil, errors.New("raftsql: the SQL contains a zero byte: pass values as parameters")
	}
	if s.kind == other {
		if err := c.beforePragma(s.text); err != nil {
			return nil, err
		}
	}
	stmt, tail, err := c.raw.Prepare(s.text)
	if err != nil {
		return nil, err
	} else if more, _ := token(tail); stmt == nil || more != "" {
		return nil, errors.Join(fmt.Errorf("raftsql: cannot tell where the statement %.80q ends", s.text), stmt.Close())
	}
	p := &prepared{Stmt: stmt, statement: s, parameters: make([]string, stmt.BindCount())}
	for i := range p.parameters {
		p.parameters[i] = stmt.BindName(i + 1)
	}
	return p, nil
}

// beforePragma is for pragmas that depend on what the connection has done, or will do.
func (c *conn) beforePragma(text string) error {
	c.personal = c.personal || HasWord(text, "data_version") || HasWord(text, "defer_foreign_keys") && c.raw.GetAutocommit()
	// FTS5 would check an outdated cache, and report damage.
	if !c.files.main.locked && (HasWord(text, "integrity_check") || HasWord(text, "quick_check")) {
		return c.readSchema()
	}
	return nil
}

func (c *conn) readSchema() error {
	c.forgetStatements()
	return c.raw.Exec("PRAGMA writable_schema = RESET; SELECT 1 FROM sqlite_schema LIMIT 0")
}

// release keeps no pragma, because many of them act when they are prepared.
func (c *conn) release(p *prepared) error {
	if p.kind == other || p.kind.long() || len(p.text) > longestCached || c.cached[p.text] != nil {
		return p.Close()
	}
	if len(c.cached) >= mostCached {
		c.forgetStatements()
	}
	c.cached[p.text] = p
	return cmp.Or(p.Reset(), p.ClearBindings())
}

func (c *conn) forgetStatements() {
	for _, p := range c.cached {
		_ = p.Close() // it has been reset, so no error is left
	}
	clear(c.cached)
}
