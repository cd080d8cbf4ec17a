package state

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/raft/raft/raftsql/internal/former/internal/entry"
	"github.com/raft/raft/raftsql/internal/former/internal/sqlconn"
	"github.com/raft/raft/raftsql/internal/schema"
)

// The tables of the library, in format 1.
const tables = `
CREATE TABLE raftsql_state (format INTEGER NOT NULL, applied INTEGER NOT NULL, clock INTEGER NOT NULL);
INSERT INTO raftsql_state VALUES (1, 0, 0);
CREATE TABLE raftsql_migrations (number INTEGER PRIMARY KEY, text TEXT NOT NULL);
CREATE TABLE raftsql_members (id INTEGER PRIMARY KEY, abilities TEXT NOT NULL);
CREATE TABLE raftsql_ticks (name TEXT PRIMARY KEY, at INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE raftsql_once (id INTEGER PRIMARY KEY, key BLOB NOT NULL UNIQUE, at INTEGER NOT NULL, request BLOB NOT NULL, result BLOB);`

// setUp adds the tables of the library if they are missing.
func setUp(c *sqlconn.Conn) (added bool, _ error) {
	found, err := c.Texts("SELECT name FROM sqlite_schema WHERE name = 'raftsql_state'")
	if err != nil {
		return false, err
	}
	if len(found) == 0 {
		return true, c.Exec("BEGIN;" + tables + "COMMIT")
	}
	format, err := c.Texts("SELECT format FROM raftsql_state")
	if err == nil && !slices.Equal(format, []string{"1"}) {
		err = fmt.Errorf("the database has format %v, which is from a newer version of raftsql: upgrade the application", format)
	}
	return false, err
}

// checkReserved returns an error if the schema could make the SQL of the library fail. The authorizer does not see the
// new name of a table, the target of a foreign key, or a restored file.
func checkReserved(c *sqlconn.Conn) error {
	found, err := c.Texts(`SELECT sql FROM sqlite_schema
		WHERE lower(sql) GLOB '*[^a-z0-9_]raftsql_*' OR lower(name) GLOB 'pragma_*' ORDER BY name`)
	for _, text := range found {
		if !strings.Contains(tables, text+";") {
			return fmt.Errorf("raftsql: names that begin with raftsql_ or pragma_ are reserved: %.300q", text)
		}
	}
	if err == nil && len(found) != strings.Count(tables, "CREATE") {
		err = fmt.Errorf("one of the tables of raftsql was dropped: drop the other %d, too, whose names begin with raftsql_", len(found))
	}
	return err
}

// Catalog says what the database knows of the programs that use it.
type Catalog struct {
	// Revision is at most the Machine.Revision of this content.
	Revision   uint64
	Migrations []string
	// Abilities holds what each member has announced.
	Abilities map[uint64][]string
	clock     int64
}

// Catalog returns the catalog of the last commit.
func (m *Machine) Catalog() (*Catalog, error) {
	c := &Catalog{Revision: m.Revision(), Abilities: map[uint64][]string{}}
	r, err := m.beginRead()
	if err != nil {
		return nil, err
	}
	defer m.endRead(r)
	c.clock = r.clock
	c.Migrations, err = migrationsOf(r.Conn)
	failure := r.Each("SELECT id, abilities FROM raftsql_members", nil, func(row sqlconn.Row) {
		var abilities []string
		err = cmp.Or(err, json.Unmarshal(row.ColumnRawText(1), &abilities))
		c.Abilities[uint64(row.ColumnInt64(0))] = abilities
	})
	return c, cmp.Or(failure, err)
}

func migrationsOf(c *sqlconn.Conn) ([]string, error) {
	return c.Texts("SELECT text FROM raftsql_migrations ORDER BY number")
}

// Check returns an error if one of the migrations that a database has run is another one in the program.
func (p *Program) Check(done []string) error {
	for i := range min(len(done), len(p.Migrations)) {
		if err := schema.RequireSame(i+1, done[i], p.Migrations[i]); err != nil {
			return err
		}
	}
	return nil
}

// Migration returns the entry for the migration after the first `done` ones.
func (p *Program) Migration(done int) entry.Entry {
	return entry.Entry{Kind: entry.Migrate, Number: uint64(done + 1), Input: []byte(p.Migrations[done])}
}

// Announcement returns the entry by which a member says what it can run.
func Announcement(id uint64, abilities []string) entry.Entry {
	list, _ := json.Marshal(abilities) // strings always work
	return entry.Entry{Kind: entry.Announce, Number: id, Input: list}
}
