package driver

import (
	"reflect"
	"slices"

	"github.com/ncruces/go-sqlite3"

	"github.com/raft/raft/raftsql/internal/changed"
)

type rowHook = func(sqlite3.PreUpdateData)

// collector notes the rows that a conn writes, even if they are rolled back later. SQLite's pre-update hook names most
// of them. For the others, the authorizer names the tables.
type collector struct {
	raw *sqlite3.Conn
	// installed points to the hook that SQLite calls. It is nil if that cannot be known.
	installed *rowHook
	// own calls the hook of the program, if there is one.
	own, ofProgram rowHook

	set     *changed.Set // nil outside a transaction that may write
	tables  tables
	targets []target // of the present statement
	key     []byte   // a buffer
}

// target is a table that a statement, or one of its triggers, may write.
type target struct {
	table  string
	action sqlite3.AuthorizerActionCode
}

// open reads a private field, because a connection has only one hook, and package sqlite3 does not return it.
func (c *collector) open(raw *sqlite3.Conn) {
	c.raw = raw
	c.tables.raw = raw
	c.own = c.onRow
	field := privateField(raw, "preupdate")
	if field.IsValid() && field.Type() == reflect.TypeFor[rowHook]() {
		c.installed = (*rowHook)(field.Addr().UnsafePointer())
	}
	c.install()
}

func (c *collector) isInstalled() bool {
	return c.installed != nil && reflect.ValueOf(*c.installed).Pointer() == reflect.ValueOf(c.own).Pointer()
}

// install puts the collector before any hook that the program has set.
func (c *collector) install() {
	if c.installed != nil && !c.isInstalled() {
		c.ofProgram = *c.installed
		c.raw.PreUpdateHook(c.own)
	}
}

// begin takes the set for the next transaction, and its pages.Version.Schema.
func (c *collector) begin(set *changed.Set, schema uint64) {
	c.set = set
	c.tables.begin(schema)
	c.install()
}

// end completes the set of a transaction.
func (c *collector) end(wroteHeader bool) {
	if c.set != nil && (wroteHeader || !c.isInstalled()) {
		c.set.Add(changed.Item{})
	}
	c.set = nil
}

// prepare compiles a statement. SQLite drops all rows of a table at once only if it finds no hook at this time.
func (c *collector) prepare(s statement) (_ *sqlite3.Stmt, tail string, _ error) {
	c.targets = nil
	if s.truncates && c.isInstalled() {
		c.raw.PreUpdateHook(c.ofProgram)
		defer c.install()
	}
	return c.raw.Prepare(s.text)
}

// authorized takes each write to the main database that SQLite compiles.
func (c *collector) authorized(t target) {
	switch {
	case t.action == sqlite3.AUTH_ALTER_TABLE || t.table == "sqlite_master":
		c.tables.altered = true
	case !slices.Contains(c.targets, t):
		c.targets = append(slices.Clip(c.targets), t)
	}
}

// ran adds the tables whose rows the hook misses. A statement that has failed may have written, too.
func (c *collector) ran(s statement, failed bool) {
	if failed || s.kind == rewinds {
		c.tables.rolledBack()
	}
	if c.set == nil || s.kind.long() { // that makes a new schema, or changes no row
		return
	}
	for _, target := range c.targets {
		t := c.touch(target)
		if t != nil && (t.opaque || s.truncates && target.action == sqlite3.AUTH_DELETE) {
			c.set.Add(changed.Item{Table: target.table})
		}
	}
}

// touch adds the tables that change with a target. It returns nil if anything may have changed.
func (c *collector) touch(target target) *table {
	t, err := c.tables.find(target.table)
	if err != nil {
		c.set.Add(changed.Item{})
		return nil
	}
	if t.counts && target.action == sqlite3.AUTH_INSERT {
		c.set.Add(changed.Item{Table: "sqlite_sequence"})
	}
	for _, owner := range t.owners {
		c.set.Add(changed.Item{Table: owner})
	}
	return t
}

func (c *collector) onRow(row sqlite3.PreUpdateData) {
	if c.set != nil && row.Schema == "main" && !c.set.Covers(row.Table) {
		c.addRow(&row)
	}
	if c.ofProgram != nil {
		c.ofProgram(row)
	}
}

func (c *collector) addRow(row *sqlite3.PreUpdateData) {
	t := c.touch(target{table: row.Table, action: row.Op})
	if t == nil {
		return
	}
	if row.Op != sqlite3.AUTH_INSERT {
		c.key = t.appendKey(c.key[:0], row.OldRowID, row.Old)
		c.set.Add(changed.Item{Table: row.Table, Key: changed.Key(c.key)})
	}
	if row.Op != sqlite3.AUTH_DELETE {
		c.key = t.appendKey(c.key[:0], row.NewRowID, row.New)
		c.set.Add(changed.Item{Table: row.Table, Key: changed.Key(c.key)})
	}
}
