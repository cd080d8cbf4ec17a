package driver

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/ncruces/go-sqlite3"
)

// confinement has the rules for the conns of a Guest. It is nil for those of the program.
type confinement struct {
	writes bool
	room   atomic.Int64 // bytes that are left for rows
}

const noFiles = `the SQL shell cannot access files on the server: for a copy of the database, use "raftctl backup"`

// guestSettings are the pragmas that a Guest may set, beside the impersonal ones. Dumps need writable_schema.
var guestSettings = []string{
	"foreign_keys", "legacy_alter_table", "recursive_triggers", "ignore_check_constraints", "writable_schema",
	"case_sensitive_like", "automatic_index", "cache_size", "synchronous", "temp_store", "encoding",
}

func (r *confinement) memory() int64 {
	if r == nil {
		return maxMemory
	}
	return guestMemory
}

// requireRoom panics if rows of this size are too many. To end their statement would commit it.
func (r *confinement) requireRoom(bytes int) {
	if r != nil && int64(bytes) > r.room.Load() {
		panic(errGuestRows)
	}
}

// explain returns the limit that has caused a panic, or else the usual error.
func (r *confinement) explain(reason any, usual error) error {
	switch {
	case reason == errGuestRows:
		return breakdown{errGuestRows}
	case r != nil && isOutOfMemory(reason):
		return breakdown{errGuestMemory}
	}
	return usual
}

// veto returns why a part of a statement is refused, or "". It does not guard the database: a reader has no draft.
func (r *confinement) veto(action sqlite3.AuthorizerActionCode, first, second string, writesTemp bool) string {
	switch {
	case r == nil:
	case action == sqlite3.AUTH_ATTACH:
		return noFiles
	case writesTemp && !r.writes:
		return errOnlyReads.Error()
	case action == sqlite3.AUTH_PRAGMA && second != "":
		name := strings.ToLower(first)
		if !slices.Contains(impersonal, name) && !slices.Contains(guestSettings, name) {
			return fmt.Sprintf("the shell cannot set the pragma %s: leave it out, or set it in the application", name)
		}
	}
	return ""
}

// confineHooks keeps the functions of OnConnect, because the schema may need their collations and functions.
// Afterwards, it takes away all that may reach a file.
func confineHooks(hooks []func(*sqlite3.Conn) error) []func(*sqlite3.Conn) error {
	if len(hooks) == 0 {
		return nil
	}
	var builtIn []extension
	before := func(c *sqlite3.Conn) (err error) {
		builtIn, err = extensionsOf(c)
		return err
	}
	after := func(c *sqlite3.Conn) error {
		all, err := extensionsOf(c)
		for _, e := range all {
			if err == nil && !slices.Contains(builtIn, e) {
				err = e.disable(c)
			}
		}
		resetErr := c.Exec("PRAGMA writable_schema = RESET") // this disconnects the virtual tables
		return cmp.Or(err, resetErr)
	}
	return append(slices.Insert(slices.Clone(hooks), 0, before), after)
}

// extension is an attached database, a module for virtual tables, or a function that may have side effects.
type extension struct {
	kind, name string
	arguments  int
}

// extensionsOf uses pragmas, because a table could hide their table-valued functions.
func extensionsOf(c *sqlite3.Conn) (all []extension, _ error) {
	for _, kind := range []string{"database", "module", "function"} {
		err := eachRow(c, "PRAGMA "+kind+"_list", func(row *sqlite3.Stmt) {
			if e, harmless := extensionIn(kind, row); !harmless {
				all = append(all, e)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// lateModules matches those that SQLite registers at their first use.
var lateModules = regexp.MustCompile(`^(pragma_\w+|jsonb?_(each|tree))$`)

func extensionIn(kind string, row *sqlite3.Stmt) (e extension, harmless bool) {
	e = extension{kind: kind, name: row.ColumnText(0)}
	switch kind {
	case "database":
		e.name = row.ColumnText(1)
		return e, e.name == "temp"
	case "module":
		return e, lateModules.MatchString(e.name)
	}
	e.arguments = row.ColumnInt(4)
	flags := sqlite3.FunctionFlag(row.ColumnInt(5))
	return e, flags&sqlite3.DIRECTONLY == 0 && flags&(sqlite3.DETERMINISTIC|sqlite3.INNOCUOUS) != 0
}

// disable replaces a function, because the authorizer does not see one in the DEFAULT of a column.
func (e extension) disable(c *sqlite3.Conn) error {
	refusal := fmt.Errorf("the application's %s %s is disabled in the SQL shell, "+
		"because it might access files on the server", e.kind, e.name)
	switch e.kind {
	case "database":
		return c.Exec("DETACH " + sqlite3.Quote(e.name))
	case "module":
		refuse := func(*sqlite3.Conn, string, string, string, ...string) (sqlite3.VTab, error) { return nil, refusal }
		return c.CreateModule(e.name, nil, refuse)
	}
	return c.CreateFunction(e.name, e.arguments, 0, func(ctx sqlite3.Context, _ ...sqlite3.Value) {
		ctx.ResultError(fmt.Errorf("%w: if the function is harmless, register it with the flag sqlite3.INNOCUOUS", refusal))
	})
}
