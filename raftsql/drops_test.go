package raftsql_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

// customers has a place for the action of its foreign key.
const customers = `CREATE TABLE Users (id INTEGER PRIMARY KEY, name);
	CREATE TABLE orders (id INTEGER PRIMARY KEY, user DEFAULT 0 REFERENCES "USERS" %s);
	INSERT INTO users VALUES (1, 'ann'), (2, 'bob'); INSERT INTO orders VALUES (1, 1), (2, 2), (3, NULL);`

const allOrders = "SELECT user FROM orders"

// rebuildUsers follows SQLite's recipe, and keeps the rows that meet a condition.
func rebuildUsers(condition string) string {
	return "CREATE TABLE rebuilt (id INTEGER PRIMARY KEY, name UNIQUE); INSERT INTO rebuilt SELECT * FROM users WHERE " + condition +
		"; DROP TABLE users; ALTER TABLE rebuilt RENAME TO users;"
}

// transactions are the ways to run several statements as one.
var transactions = map[string]func(twin, program, string) error{
	"one call": func(p twin, _ program, text string) error { return p.try(p.pool, text) },
	"a script": func(p twin, _ program, text string) error { return p.try(p.pool, "BEGIN;"+text+"COMMIT") },
	"a Conn":   func(p twin, _ program, text string) error { return p.onOwnConn("SAVEPOINT s", text, "RELEASE s") },
	"a Tx": func(p twin, _ program, text string) error {
		tx := begin(p.T, p.c.DB(1))
		run(p.T, tx, keysOff+text+keysOn) // SQLite ignores those pragmas here
		return tx.Commit()
	},
	"a command": func(p twin, app program, text string) error {
		_, err := app.exec.Do(soon(p.T), p.c.DB(1), text)
		return err
	},
	"the shell": func(p twin, _ program, text string) error {
		_, err := p.c.DB(1).Shell(soon(p.T), "BEGIN;"+text+"COMMIT", true)
		return err
	},
}

func TestRebuildKeepsTheRowsOfOtherTables(t *testing.T) {
	t.Parallel()
	for way, transaction := range transactions {
		t.Run(way, func(t *testing.T) {
			app := newProgram()
			app.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
				p := twin{t, c, c.DB(1).SQL()}
				for _, action := range []string{"ON DELETE CASCADE", "ON DELETE SET NULL", "ON DELETE SET DEFAULT", "ON DELETE RESTRICT", ""} {
					run(t, p.pool, fmt.Sprintf(customers, action))
					require.NoError(t, transaction(p, app, rebuildUsers("true")), action)
					err := transaction(p, app, rebuildUsers("id = 1"))
					require.ErrorContains(t, err, `rows of "orders" without their row in "users", 1 in all`, action)
					require.NotErrorIs(t, err, replica.ErrNoEffect, "a retry would fail again")
					require.Equal(t, "1 2 <nil>", read(t, c.DB(2), allOrders), action)
					require.Equal(t, "ann bob", read(t, c.DB(2), "SELECT name FROM users"), action)
					require.ErrorIs(t, p.try(p.pool, "INSERT INTO orders VALUES (4, 9)"), sqlite3.CONSTRAINT_FOREIGNKEY)
					require.NoError(t, transaction(p, app, "DROP TABLE users; DROP TABLE orders;"), action)
				}
			})
		})
	}
}

func TestDropCommitsNoNewOrphans(t *testing.T) {
	t.Parallel()
	const orphan = keysOff + "INSERT INTO orders VALUES (4, 9);" + keysOn
	const pairs = `CREATE TABLE pairs (a TEXT COLLATE NOCASE, b INTEGER, PRIMARY KEY (b, a)) WITHOUT ROWID;
		CREATE TABLE uses (x, y, FOREIGN KEY (y, x) REFERENCES pairs ON DELETE CASCADE, PRIMARY KEY (x, y)) WITHOUT ROWID;
		INSERT INTO pairs VALUES ('a', 1); INSERT INTO uses VALUES ('A', '1');`
	const quoted = "CREATE TABLE [Ä'b\"c`d] (id INTEGER PRIMARY KEY); INSERT INTO [Ä'b\"c`d] VALUES (1);" +
		"CREATE TABLE child (a REFERENCES 'Ä''B\"C`D' ON DELETE CASCADE); INSERT INTO child VALUES (1);"
	const newPairs = "DROP TABLE pairs; CREATE TABLE pairs (a TEXT %s, b INTEGER, PRIMARY KEY (b, a)); INSERT INTO pairs VALUES ('a', 1)"
	for name, test := range map[string]struct {
		before, transaction string
		commits             bool
	}{
		"alone":                      {"", `DROP TABLE IF EXISTS main.[users]`, false},
		"after the rows":             {"", "DELETE FROM orders WHERE user; DROP TABLE users", true},
		"undone":                     {"", "SAVEPOINT s; DROP TABLE users; ROLLBACK TO s", true},
		"explained":                  {"", "EXPLAIN DROP TABLE users", true},
		"of a temporary namesake":    {"", "CREATE TEMP TABLE users (id); DROP TABLE users", true},
		"for a view":                 {"", "DROP TABLE users; CREATE VIEW users (id) AS VALUES (1), (2)", false},
		"without the key":            {"", "DROP TABLE users; CREATE TABLE users AS SELECT 1 id UNION SELECT 2", false},
		"after a rename":             {"", "ALTER TABLE users RENAME TO old; CREATE TABLE users AS SELECT * FROM old; DROP TABLE old", false},
		"before a rename":            {"", rebuildUsers("true") + "ALTER TABLE users RENAME TO people", true},
		"hidden by a rename":         {"", rebuildUsers("id = 1") + "ALTER TABLE users RENAME TO people", false},
		"beside an old orphan":       {orphan, rebuildUsers("true") + "ALTER TABLE orders RENAME TO purchases", true},
		"in place of an old orphan":  {orphan, rebuildUsers("id = 1") + "DELETE FROM orders WHERE id = 4", false},
		"beside an invalid key":      {"CREATE TABLE tags (name); CREATE TABLE odd (a REFERENCES users, b REFERENCES tags (name))", rebuildUsers("true"), true},
		"with a key of two columns":  {pairs, fmt.Sprintf(newPairs, "COLLATE NOCASE"), true},
		"with a stricter collation":  {pairs, fmt.Sprintf(newPairs, ""), false},
		"that refers only to itself": {"CREATE TABLE tree (id PRIMARY KEY, up REFERENCES tree); INSERT INTO tree VALUES (1, 1)", "DROP TABLE tree", true},
		"with a case-sensitive LIKE": {"PRAGMA case_sensitive_like = ON; DROP TABLE orders; " +
			"CREATE TABLE carts (user references users on delete cascade); INSERT INTO carts VALUES (1)", "DROP TABLE users", false},
		"with quotes in its name": {quoted, "DROP TABLE [Ä'b\"c`d]", false},
		"without foreign keys":    {keysOff, "DROP TABLE users", true},
	} {
		runTwin(t, name, func(p twin) {
			run(p.T, p.pool, fmt.Sprintf(customers, "ON DELETE CASCADE")+test.before)
			err := p.try(p.pool, "BEGIN;"+imported+test.transaction+"; COMMIT")
			if test.commits {
				require.NoError(p, err)
				p.requireRows("import")
			} else {
				require.ErrorIs(p, err, sqlite3.CONSTRAINT_FOREIGNKEY)
				p.requireRows("")
			}
		})
	}
}

func TestDeferredKeysHoldAfterADrop(t *testing.T) {
	t.Parallel()
	const (
		items = `CREATE TABLE items (id INTEGER PRIMARY KEY); CREATE TABLE parts (id INTEGER PRIMARY KEY, item REFERENCES items %[1]s);
			CREATE TABLE screws (part REFERENCES parts %[1]s); INSERT INTO items VALUES (1); INSERT INTO parts VALUES (1, 1);`
		empty  = "DROP TABLE users; CREATE TABLE users (id INTEGER PRIMARY KEY, name);"
		refill = "INSERT INTO users (id) VALUES (1), (2);"
		orphan = "INSERT INTO parts VALUES (2, 9);"
	)
	for name, test := range map[string]struct {
		before, transaction string
		commits             bool
	}{
		"a child before its parent":      {"", empty + "INSERT INTO orders VALUES (4, 3);" + refill + "INSERT INTO users (id) VALUES (3);", true},
		"orphans that are dropped":       {"", "DELETE FROM items; DROP TABLE parts; DROP TABLE screws;", true},
		"an old orphan":                  {keysOff + orphan + keysOn, empty + refill, true},
		"an old orphan under a new name": {keysOff + orphan + keysOn, empty + refill + "ALTER TABLE items RENAME TO goods;", true},
		"an orphan before the drop":      {"", "INSERT INTO orders VALUES (4, 9);" + empty + refill, false},
		"an orphan of another table":     {"", empty + orphan + refill, false},
		"a new orphan beside an old one": {keysOff + "INSERT INTO parts VALUES (3, 8);" + keysOn, empty + orphan + refill, false},
	} {
		for clause, pragma := range map[string]string{"deferrable initially deferred": "", "": "PRAGMA defer_foreign_keys = ON;"} {
			for way, transaction := range transactions {
				if way == "one call" { // SQLite checks each of its statements
					continue
				}
				t.Run(name+"/"+clause+"/"+way, func(t *testing.T) {
					app := newProgram()
					app.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
						p := twin{t, c, c.DB(1).SQL()}
						run(t, p.pool, fmt.Sprintf(customers+items, clause)+test.before)
						if err := transaction(p, app, pragma+test.transaction); test.commits {
							require.NoError(t, err)
						} else {
							require.ErrorContains(t, err, "would lack its row")
							require.Equal(t, "ann bob", query(t, p.pool, "SELECT name FROM users"))
						}
					})
				})
			}
		}
	}
}

func TestDeleteStillRunsItsActionsAfterADrop(t *testing.T) {
	t.Parallel()
	runTwin(t, "in the same transaction", func(p twin) {
		run(p.T, p.pool, fmt.Sprintf(customers, "ON DELETE CASCADE"))
		run(p.T, p.pool, "BEGIN;"+rebuildUsers("true")+"DELETE FROM users WHERE id = 1; COMMIT")
		require.Equal(p, "2 <nil>", query(p.T, p.pool, allOrders))
	})
}

// A collation shows how many references the check compares.
func TestCheckOfReferencesCanBeCancelled(t *testing.T) {
	t.Parallel()
	const children = 20_000
	var compared atomic.Int64
	var atComparison atomic.Pointer[context.CancelFunc]
	app := newProgram(fmt.Sprintf(`CREATE TABLE parents (id TEXT PRIMARY KEY COLLATE counted); CREATE TABLE children (parent REFERENCES parents);
		INSERT INTO parents VALUES ('a'); INSERT INTO children SELECT 'a' FROM generate_series(1, %d)`, children), lines)
	app.OnConnect(func(c *sqlite3.Conn) error {
		return c.CreateCollation("counted", func(a, b []byte) int {
			compared.Add(1)
			if cancel := atComparison.Load(); cancel != nil {
				(*cancel)()
			}
			return strings.Compare(string(a), string(b))
		})
	})
	app.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		conn := connOf(t, c.DB(1).SQL())
		run(t, conn, visit)
		compared.Store(0)
		run(t, conn, "BEGIN;"+visit+"CREATE TABLE other (a); DROP TABLE other; COMMIT")
		require.Zero(t, compared.Load(), "no parent was dropped")

		run(t, conn, "BEGIN; DROP TABLE parents; CREATE TABLE parents (id TEXT PRIMARY KEY COLLATE counted, added); INSERT INTO parents (id) VALUES ('a')")
		ctx, cancel := context.WithCancel(t.Context())
		atComparison.Store(&cancel)
		compared.Store(0)
		err := try(ctx, conn, "COMMIT")
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.Less(t, compared.Load(), int64(children/10))
		require.Equal(t, "id", read(t, c.DB(2), "SELECT name FROM pragma_table_info('parents')"))
	})
}
