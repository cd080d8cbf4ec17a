package driver

import (
	"cmp"
	"fmt"

	"github.com/ncruces/go-sqlite3"
)

// A rebuild drops a table, and gives its name to a copy. In SQLite, the AUTOINCREMENT counter of that copy knows only the
// copied rows, so the ids of deleted rows would be handed out again. Here it goes on from the counter of the dropped table.
// A table that is dropped and then created begins anew.

// sequences has the counters of the tables that a transaction has dropped, by their names in lower case.
type sequences map[string]int64

// noteSequence is called before a table is dropped. The name is empty for another statement.
func (c *conn) noteSequence(table string) error {
	if table == "" || !c.hasSequence(table) {
		return nil
	}
	query := "SELECT seq FROM main.sqlite_sequence WHERE name = " + sqlite3.Quote(table) + " COLLATE NOCASE"
	return eachRow(c.raw, query, func(row *sqlite3.Stmt) { c.sequences[table] = max(c.sequences[table], row.ColumnInt64(0)) })
}

// inheritSequence is called after a table has got a name.
func (c *conn) inheritSequence(table string) error {
	if c.sequences[table] == 0 || !c.hasSequence(table) {
		return nil
	}
	const raise = `UPDATE main.sqlite_sequence SET seq = max(seq, %[2]d) WHERE name = %[1]s;
		INSERT INTO main.sqlite_sequence SELECT %[1]s, %[2]d WHERE %[1]s NOT IN (SELECT name FROM main.sqlite_sequence)`
	var spelled string // as in sqlite_sequence
	err := eachRow(c.raw, "SELECT name FROM main.sqlite_schema WHERE type = 'table' AND name = "+sqlite3.Quote(table)+" COLLATE NOCASE",
		func(row *sqlite3.Stmt) { spelled = row.ColumnText(0) })
	total, lastID := c.raw.TotalChanges(), c.raw.LastInsertRowID()
	err = cmp.Or(err, c.raw.Exec(fmt.Sprintf(raise, sqlite3.Quote(spelled), c.sequences[table])))
	c.totalBefore += c.raw.TotalChanges() - total // the program has changed no row
	c.raw.SetLastInsertRowID(lastID)
	return err
}

func (c *conn) hasSequence(table string) bool {
	has := false
	// For a table that has a column of that name, the next one means its key.
	for _, key := range []string{"rowid", "_rowid_", "oid"} {
		_, _, _, _, counts, err := c.raw.TableColumnMetadata("main", table, key)
		has = has || err == nil && counts
	}
	return has
}
