package former_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOddSQLEndsNoMember(t *testing.T) {
	p, times := newProgram("CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE); INSERT INTO t VALUES (1, 1)"), strings.Repeat
	const exhaust = "INSERT OR IGNORE INTO t VALUES (9223372036854775807, 1)" // raises the counter, but writes no row
	p.onCalls(t, func(t *testing.T, c *cluster) {
		for _, test := range []struct{ query, why string }{
			{exhaust + ", (NULL, 2)", "AUTOINCREMENT"},
			{exhaust + "; INSERT INTO t (a) VALUES (2)", "AUTOINCREMENT"},
			{"CREATE TABLE c (a REFERENCES raftsql_state (applied))", "reserved"},
			{"ALTER TABLE t RENAME TO raftsql_t", "reserved"},
			{"CREATE TABLE pragma_table_xinfo (a)", "reserved"},
			{"SELECT '" + times("a", 20000) + "' LIKE '" + times("%a", 20000) + "'", "too complex"},
			{"SELECT 1" + times("+1", 990), "too large"},
			{"SELECT 1" + times(" UNION ALL SELECT 1", 498), "too many terms"},
			{"SELECT decimal_add('1e9999999', '1e-9999999')", "decimal"},
			{"SELECT * FROM " + times("(SELECT DISTINCT * FROM ", 300) + "t" + times(")", 300), "Recursion limit"},
		} {
			_, err := p.exec.Do(soon(t), c.DB(1), test.query)
			require.ErrorContains(t, err, test.why, "%.80s", test.query)
		}
		p.must(t, c.DB(1), "SELECT '"+times("a", 1000)+"' LIKE '"+times("%a", 1000)+"', 1"+times("+1", 240))
		p.must(t, c.DB(1), exhaust)
		require.NoError(t, c.DB(1).Restore(soon(t), backup(t, c.DB(1))))
		assert.EqualValues(t, 2, p.must(t, c.DB(1), "DELETE FROM sqlite_sequence; INSERT INTO t (a) VALUES (2)"))
	})
}

func TestStateThatWouldEndAllMembersIsRefused(t *testing.T) {
	const deferred = "CREATE TABLE d (note REFERENCES notes DEFERRABLE INITIALLY DEFERRED); INSERT INTO d VALUES (7);"
	p := newProgram(notes)
	p.onCalls(t, func(t *testing.T, c *cluster) {
		db := c.DB(1)
		p.must(t, db, "CREATE TABLE c (note REFERENCES notes)")
		good := backup(t, db).Bytes()
		restore := func(script string) error {
			return db.Restore(soon(t), edited(t, good, "PRAGMA foreign_keys = OFF;"+script))
		}
		for why, script := range map[string]string{
			"deferred":    deferred,
			"was dropped": "DROP TABLE raftsql_once",
			"reserved":    "CREATE TRIGGER t BEFORE INSERT ON raftsql_once BEGIN SELECT raise(ABORT, 'no'); END",
		} {
			assert.ErrorContains(t, restore(script), why)
		}
		require.NoError(t, restore("INSERT INTO c VALUES (7)"), "other orphans do no harm")
		next := newProgram(notes, deferred+"DROP TABLE c")
		_, err := next.exec.Do(soon(t), next.restart(t, c, 3), "SELECT 1")
		assert.ErrorContains(t, err, "deferred")
	})
}
