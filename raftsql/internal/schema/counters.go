package schema

import (
	"context"
	"database/sql"
	"maps"
	"slices"
	"time"

	"github.com/raft/raft/raftsql/internal/driver"
)

// Counters has the highest id that AUTOINCREMENT has handed out, by the name of the table.
type Counters map[string]int64

// ReadCounters also works if the schema is malformed. The pool must be a scratch one, because a pragma stays set.
func ReadCounters(ctx context.Context, p *driver.Pool) (all Counters, err error) {
	err = p.Run(ctx, driver.Read, func(tx *sql.Tx, _ time.Time) error {
		if _, err := tx.Exec("PRAGMA writable_schema = ON"); err != nil {
			return err
		}
		all, err = countersOf(tx)
		return err
	})
	return all, err
}

// countersOf returns nil if the database lacks the table sqlite_sequence.
func countersOf(tx *sql.Tx) (Counters, error) {
	if has, err := HasTable(tx, "sqlite_sequence"); !has {
		return nil, err
	}
	const query = "SELECT name, max(CAST(seq AS INTEGER)) FROM sqlite_sequence WHERE typeof(name) = 'text' AND seq NOT NULL GROUP BY name"
	all := Counters{}
	return all, eachRow(tx, query, func(row []any) error {
		all[row[0].(string)] = row[1].(int64)
		return nil
	})
}

// Raise lifts the counters of a file to at least c. If the file lacks a table, its counter waits until that is created.
func (c Counters) Raise(ctx context.Context, file *driver.Pool) error {
	return c.raise(ctx, file, true)
}

// RaiseExisting is like Raise, but skips the tables that the file lacks.
func (c Counters) RaiseExisting(ctx context.Context, file *driver.Pool) error {
	return c.raise(ctx, file, false)
}

func (c Counters) raise(ctx context.Context, file *driver.Pool, ofMissingTables bool) error {
	if len(c) == 0 {
		return nil
	}
	return file.Run(ctx, driver.Migration, func(tx *sql.Tx, _ time.Time) error {
		wanted, err := c.spelledLike(tx, ofMissingTables)
		if err != nil {
			return err
		}
		has, err := countersOf(tx)
		if err != nil {
			return err
		}
		maps.DeleteFunc(wanted, func(table string, id int64) bool { return id <= has[table] })
		if has == nil && len(wanted) > 0 { // SQLite creates sqlite_sequence with the first such table
			_, err = tx.Exec("CREATE TABLE raftsql_counter (id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE raftsql_counter")
		}
		for _, table := range slices.Sorted(maps.Keys(wanted)) {
			if err == nil {
				_, err = tx.Exec(setCounter, table, wanted[table])
			}
		}
		return err
	})
}

// setCounter puts a new row first. If a migration tool later gives another table this name, two rows have it, and SQLite
// uses the first.
const setCounter = `UPDATE sqlite_sequence SET seq = ?2 WHERE name = ?1;
	INSERT INTO sqlite_sequence (rowid, name, seq) SELECT (SELECT min(rowid) - 1 FROM sqlite_sequence), ?1, ?2 WHERE changes() = 0`

// spelledLike returns the counters under the names of a file's tables. SQLite ignores the case of names, but not in
// sqlite_sequence.
func (c Counters) spelledLike(tx *sql.Tx, ofMissingTables bool) (Counters, error) {
	tables, err := column(tx, "SELECT name FROM sqlite_schema WHERE type = 'table'")
	spelling := map[string]string{}
	for _, table := range tables {
		spelling[driver.FoldName(table)] = table
	}
	spelled := Counters{}
	for table, id := range c {
		if name, exists := spelling[driver.FoldName(table)]; exists {
			spelled[name] = max(spelled[name], id)
		} else if ofMissingTables {
			spelled[table] = id
		}
	}
	return spelled, err
}
