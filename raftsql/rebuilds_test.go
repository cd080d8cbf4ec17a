package raftsql_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/sqltest"
)

// The cluster has handed out the ids up to 100, and only the row of id 2 is left.
func TestRebuildRepeatsNoID(t *testing.T) {
	t.Parallel()
	const (
		next    = "CREATE TABLE next (id INTEGER PRIMARY KEY AUTOINCREMENT, name);"
		copied  = "INSERT INTO next SELECT * FROM users;"
		replace = "DROP TABLE users; ALTER TABLE next RENAME TO users;"
	)
	for name, test := range map[string]struct{ transaction, want string }{
		"with its rows":         {next + copied + replace, "2 101"},
		"without rows":          {next + replace, "101"},
		"with a higher id":      {next + "INSERT INTO next (id) VALUES (500);" + replace, "500 501"},
		"in another spelling":   {next + `DROP TABLE USERS; ALTER TABLE next RENAME TO "Users";`, "101"},
		"with a column rowid":   {"CREATE TABLE next (id INTEGER PRIMARY KEY AUTOINCREMENT, name, rowid);" + replace, "101"},
		"twice":                 {next + copied + replace + next + copied + replace, "2 101"},
		"without AUTOINCREMENT": {"CREATE TABLE next (id INTEGER PRIMARY KEY, name);" + copied + replace, "2 3"},
		"a new table":           {"DROP TABLE users;" + countedUsers, "1"},
		"a new column":          {"DROP TABLE users;" + countedUsers + next + "ALTER TABLE next ADD users;", "1"},
	} {
		for way, transaction := range transactions {
			t.Run(name+"/"+way, func(t *testing.T) {
				app := newProgram()
				app.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
					p := twin{t, c, c.DB(1).SQL()}
					run(t, p.pool, countedUsers+"INSERT INTO users (id) VALUES (2), (100); DELETE FROM users WHERE id = 100")
					require.NoError(t, transaction(p, app, test.transaction))
					run(t, c.DB(2).SQL(), addUser)
					require.Equal(t, test.want, read(t, c.DB(3), "SELECT id FROM users ORDER BY id"))
				})
			})
		}
	}
	runTwin(t, "the counters of the session stay", func(p twin) {
		const counters = "SELECT concat_ws(' ', last_insert_rowid(), changes(), total_changes())"
		conn := connOf(p.T, p.pool)
		run(p.T, conn, countedUsers+"INSERT INTO users (id) VALUES (100)")
		before := query(p.T, conn, counters)
		run(p.T, conn, keysOff+next+replace)
		require.Equal(p, before, query(p.T, conn, counters))
	})
}
