package driver

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/raft/raft/raftsql/internal/changed"
)

// table is what the collector needs to know of a table.
type table struct {
	key []keyColumn // nil for the rowid
	// opaque says that the hook misses its rows: it is virtual, or belongs to SQLite.
	opaque bool
	// counts says that it has AUTOINCREMENT.
	counts bool
	// owners are the virtual tables that, by its name, may keep their data in it.
	owners []string
}

type keyColumn struct {
	inTable, inKey int
	// real says that queries return its integers as floats.
	real bool
}

// appendKey returns nil if a value cannot be read. That stands for all rows.
func (t *table) appendKey(key []byte, rowid int64, read func(column int) (sqlite3.Value, error)) []byte {
	if t.key == nil {
		return changed.AppendInteger(key, rowid)
	}
	for _, column := range t.key {
		value, err := read(column.inTable)
		if err != nil {
			return nil
		}
		switch kind := value.Type(); {
		case kind == sqlite3.FLOAT, kind == sqlite3.INTEGER && column.real:
			key = changed.AppendFloat(key, value.Float())
		case kind == sqlite3.INTEGER:
			key = changed.AppendInteger(key, value.Int64())
		case kind == sqlite3.TEXT:
			key = changed.AppendText(key, value.RawText())
		case kind == sqlite3.BLOB:
			key = changed.AppendBlob(key, value.RawBlob())
		default:
			key = changed.AppendNull(key)
		}
	}
	return key
}

// tables remembers the tables that a conn has written. They may be wrong while a change of the schema is not
// committed. That does no harm: the commit stands for anything, and a rollback also undoes the later rows.
type tables struct {
	raw    *sqlite3.Conn
	known  map[string]*table
	schema uint64
	// altered says that the transaction may have changed the schema.
	altered bool
}

func (ts *tables) begin(schema uint64) {
	if ts.altered || ts.schema != schema {
		*ts = tables{raw: ts.raw, schema: schema}
	}
}

func (ts *tables) rolledBack() {
	if ts.altered {
		ts.known = nil
	}
}

// find may run queries, also inside the hook, as SQLite's extension for sessions does.
func (ts *tables) find(name string) (*table, error) {
	if t := ts.known[name]; t != nil {
		return t, nil
	}
	t := &table{opaque: strings.HasPrefix(name, "sqlite_")}
	kindErr := ts.readKind(name, t)
	keyErr := ts.readKey(name, t)
	if err := cmp.Or(kindErr, keyErr); err != nil {
		return nil, err
	}
	if ts.known == nil {
		ts.known = map[string]*table{}
	}
	ts.known[name] = t
	return t, nil
}

func (ts *tables) readKind(name string, t *table) error {
	query := "SELECT name, rootpage, sql FROM main.sqlite_schema WHERE type = 'table' AND (rootpage = 0 OR name = " + sqlite3.Quote(name) + ")"
	return eachRow(ts.raw, query, func(row *sqlite3.Stmt) {
		if other := row.ColumnText(0); other == name {
			t.opaque = t.opaque || row.ColumnInt64(1) == 0
			t.counts = HasWord(row.ColumnText(2), "AUTOINCREMENT")
		} else if strings.HasPrefix(name, other+"_") {
			t.owners = append(t.owners, other)
		}
	})
}

// readKey relies on each primary key having an index, unless it is the rowid.
func (ts *tables) readKey(name string, t *table) error {
	const origin = 3                                 // a column of index_list
	const number, declaredType, placeInKey = 0, 2, 5 // columns of table_xinfo
	indexed := false
	err := eachRow(ts.raw, "PRAGMA main.index_list("+sqlite3.Quote(name)+")", func(row *sqlite3.Stmt) {
		indexed = indexed || row.ColumnText(origin) == "pk"
	})
	if err != nil || !indexed {
		return err
	}
	err = eachRow(ts.raw, "PRAGMA main.table_xinfo("+sqlite3.Quote(name)+")", func(row *sqlite3.Stmt) {
		if place := row.ColumnInt(placeInKey); place > 0 {
			t.key = append(t.key, keyColumn{inTable: row.ColumnInt(number), inKey: place, real: isReal(row.ColumnText(declaredType))})
		}
	})
	slices.SortFunc(t.key, func(a, b keyColumn) int { return a.inKey - b.inKey })
	return err
}

func eachRow(raw *sqlite3.Conn, query string, f func(row *sqlite3.Stmt)) error {
	stmt, _, err := raw.Prepare(query)
	if err != nil {
		return err
	}
	for stmt.Step() {
		f(stmt)
	}
	stepErr := stmt.Err()
	closeErr := stmt.Close()
	return cmp.Or(stepErr, closeErr)
}

// isReal follows SQLite's rules for the affinity of a column.
func isReal(declaredType string) bool {
	has := func(part string) bool { return strings.Contains(strings.ToUpper(declaredType), part) }
	return !slices.ContainsFunc([]string{"INT", "CHAR", "CLOB", "TEXT", "BLOB"}, has) &&
		slices.ContainsFunc([]string{"REAL", "FLOA", "DOUB"}, has)
}
