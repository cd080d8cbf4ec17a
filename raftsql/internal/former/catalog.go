package former

import (
	"fmt"
	"strings"

	"github.com/raft/raft/raftsql/internal/former/sqlconn"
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
func setUp(c *sqlconn.Conn) error {
	found, err := c.Texts("SELECT name FROM sqlite_schema WHERE name = 'raftsql_state'")
	if err != nil || len(found) > 0 {
		return err
	}
	return c.Exec("BEGIN;" + tables + "COMMIT")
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

func migrationsOf(c *sqlconn.Conn) ([]string, error) {
	return c.Texts("SELECT text FROM raftsql_migrations ORDER BY number")
}
