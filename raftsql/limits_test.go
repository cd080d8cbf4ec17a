package raftsql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql/sqltest"
)

// series joins n terms. In each, %[1]d is its number from 1 on, and %[2]d is the number before.
func series(n int, term, separator string) string {
	terms := make([]string, n)
	for i := range terms {
		terms[i] = strings.NewReplacer("%[1]d", fmt.Sprint(i+1), "%[2]d", fmt.Sprint(i)).Replace(term)
	}
	return strings.Join(terms, separator)
}

func nested(n int, open, core, end string) string {
	return strings.Repeat(open, n) + core + strings.Repeat(end, n)
}

// tooDeep obeys each limit of SQLite, but these multiply.
var tooDeep = "WITH w0 AS (SELECT 1), " + series(40, "w%[1]d AS (SELECT * FROM w%[2]d"+strings.Repeat(" EXCEPT SELECT 1", 499)+")", ",") +
	" SELECT * FROM w40"

const oneRow = "CREATE TABLE t (a); INSERT INTO t VALUES (1)"

func TestLongSQLRunsUpToTheLimitsOfSQLite(t *testing.T) {
	tier.LongWithRace(t)
	count := func(rows string) string { return "SELECT count(*) FROM (" + rows + ")" }
	newProgram(oneRow).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		for name, test := range map[string]struct{ setUp, query, want string }{
			"UNION ALL":  {"", count(series(500, "SELECT a FROM t", " UNION ALL ")), "500"},
			"UNION":      {"", count(series(500, "SELECT %[1]d", " UNION ")), "500"},
			"ORDER BY":   {"", series(500, "SELECT a FROM t", " INTERSECT ") + " ORDER BY 1", "1"},
			"AND":        {"", "SELECT a FROM t WHERE " + series(990, "a <= %[1]d", " AND "), "1"},
			"OR":         {"", "SELECT " + series(990, "a = %[1]d", " OR ") + " FROM t", "1"},
			"||":         {"", "SELECT length(" + series(990, "a", " || ") + ") FROM t", "990"},
			"sum":        {"", "SELECT " + series(1000, "a", " + ") + " FROM t", "1000"},
			"both":       {"", "SELECT " + series(990, "a", " + ") + " FROM t" + strings.Repeat(" EXCEPT SELECT 0", 499), "990"},
			"functions":  {"", "SELECT " + nested(800, "abs(", "a", ")") + " FROM t", "1"},
			"subqueries": {"", nested(400, "SELECT a FROM (", "SELECT a FROM t", ")"), "1"},
			"WITH":       {"", "WITH w0 AS (SELECT 1 a), " + series(400, "w%[1]d AS (SELECT a FROM w%[2]d)", ",") + " SELECT a FROM w400", "1"},
			"CASE":       {"", "SELECT CASE a " + series(5000, "WHEN %[1]d THEN 7", " ") + " END FROM t", "7"},
			"joins":      {"", "SELECT count(*) FROM " + series(64, "t t%[1]d", " JOIN "), "1"},
			"VALUES":     {"", count("VALUES " + series(20000, "(%[1]d)", ",")), "20000"},
			"IN":         {"", "SELECT a FROM t WHERE a IN (" + series(20000, "%[1]d", ",") + ")", "1"},
			"JSON":       {"", "SELECT length(json('" + nested(1000, "[", "", "]") + "'))", "2000"},
			"LIKE":       {"", "SELECT '" + strings.Repeat("a", 25000) + "' LIKE '" + strings.Repeat("%a", 25000) + "'", "1"},
			"columns": {"CREATE TABLE wide (" + series(2000, "c%[1]d", ",") + "); INSERT INTO wide VALUES (" + series(2000, "%[1]d", ",") + ")",
				"SELECT c2000 FROM (SELECT * FROM wide)", "2000"},
			"schema": {"CREATE TABLE long (a, b AS (" + series(990, "a", " + ") + ")); INSERT INTO long VALUES (1)", "SELECT b FROM long", "990"},
			"triggers": {"CREATE TABLE t0 (a);" + series(500, `CREATE TABLE t%[1]d (a);
				CREATE TRIGGER r%[1]d AFTER INSERT ON t%[2]d BEGIN INSERT INTO t%[1]d VALUES (1); END;`, ""), "INSERT INTO t0 VALUES (1) RETURNING a", "1"},
		} {
			if test.setUp != "" {
				require.NoError(t, try(soon(t), c.DB(1).SQL(), "BEGIN;"+test.setUp+"; COMMIT"), name)
			}
			got, err := joined(c.DB(2).SQL().Query(test.query))
			assert.NoError(t, err, name)
			assert.Equal(t, test.want, got, name)
		}
		const variables = 32766
		assert.Equal(t, "32766", query(t, c.DB(1).SQL(), count("VALUES "+series(variables, "(?)", ",")), make([]any, variables)...))
	})
}

func TestSQLBeyondALimitNamesIt(t *testing.T) {
	tier.LongWithRace(t)
	newProgram(oneRow).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		conn, err := c.DB(1).SQL().Conn(t.Context())
		require.NoError(t, err)
		defer conn.Close()
		for limit, text := range map[string]string{
			"too many terms in compound SELECT": series(501, "SELECT a FROM t", " UNION ALL "),
			"maximum depth 1000":                "SELECT " + series(1001, "a", " || ") + " FROM t",
			"too many columns":                  "SELECT " + series(2001, "a", ",") + " FROM t",
			"at most 64 tables in a join":       "SELECT 1 FROM " + series(65, "t t%[1]d", ","),
			"Recursion limit":                   "SELECT " + nested(100_000, "(", "1", ")"),
			"pattern too complex":               "SELECT 'a' LIKE '" + strings.Repeat("%a", 25001) + "'",
			"nested for SQLite's stack":         tooDeep,
			"subqueries nested too deep":        "WITH w0 AS (SELECT 1 a), " + series(12_000, "w%[1]d AS (SELECT a FROM w%[2]d)", ",") + " SELECT a FROM w12000",
		} {
			for _, before := range []string{"", "INSERT INTO t "} {
				_, err := conn.ExecContext(soon(t), before+text)
				require.ErrorContains(t, err, limit)
				assert.NotRegexp(t, "runtime error|panic", err.Error())
				var rows int
				require.NoError(t, conn.QueryRowContext(soon(t), "UPDATE t SET a = a RETURNING (SELECT count(*) FROM t)").Scan(&rows), limit)
				assert.Equal(t, 1, rows, limit)
			}
		}
		assert.Equal(t, "ok", query(t, c.DB(2).SQL(), "PRAGMA integrity_check"))
	})
}
