package sqlconn

import (
	"database/sql"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// inCommand runs f as a command, on a database with the empty table t.
func inCommand(t *testing.T, f func(*sql.DB)) {
	c, err := Open(":memory:", "")
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, c.Close()) })
	require.NoError(t, c.Exec("CREATE TABLE t (a real); BEGIN"))
	s := Session{Now: time.Date(2000, 1, 1, 0, 0, 30, 25e7, time.UTC), Steps: 1e6}
	require.NoError(t, c.Run(s, func(db *sql.DB) error {
		f(db)
		return nil
	}))
}

func TestFunctionsDependOnlyOnTheSession(t *testing.T) {
	inCommand(t, func(db *sql.DB) {
		for query, want := range map[string]any{
			"CURRENT_DATE || CURRENT_TIME":                      "2000-01-0100:00:30",
			"datetime('NOW', '+1 day')":                         "2000-01-02 00:00:30",
			"time('subsec')":                                    "00:00:30.250",
			"strftime('now %f')":                                "now 30.250",
			"timediff('now', '2000-01-01')":                     "+0000-00-00 00:00:30.250",
			"unixepoch()":                                       int64(946684830),
			"julianday(2451545.5, '+1 day')":                    2451546.5,
			"date(86400, 'unixepoch')":                          "1970-01-02",
			"date(NULL)":                                        nil,
			"changes() + total_changes() + last_insert_rowid()": int64(0),
		} {
			var got any
			assert.NoError(t, db.QueryRow("SELECT "+query).Scan(&got), query)
			assert.Equal(t, want, got, query)
		}
	})
}

func TestPreparedStatementRunsWithNewArguments(t *testing.T) {
	inCommand(t, func(db *sql.DB) {
		_, err := db.Prepare("INSERT INTO missing VALUES (?)")
		require.ErrorContains(t, err, "no such table")
		insert, err := db.Prepare("INSERT INTO t VALUES (?)")
		require.NoError(t, err)
		for _, value := range []any{0.5, 2, nil} {
			_, err := insert.Exec(value)
			require.NoError(t, err)
		}
		var all string
		require.NoError(t, db.QueryRow("SELECT json_group_array(a) FROM t").Scan(&all))
		assert.Equal(t, "[0.5,2.0,null]", all)
	})
}

func TestRowsAffectedAreNotThoseOfAnEarlierStatement(t *testing.T) {
	inCommand(t, func(db *sql.DB) {
		affected := func(query string) int64 {
			r, err := db.Exec(query)
			require.NoError(t, err)
			n, err := r.RowsAffected()
			require.NoError(t, err)
			return n
		}
		assert.EqualValues(t, 2, affected("INSERT INTO t VALUES (1), (2)"))
		assert.Zero(t, affected("SELECT 1"))
	})
}

func TestMalformedQueryIsRefused(t *testing.T) {
	inCommand(t, func(db *sql.DB) {
		for why, row := range map[string]*sql.Row{
			"is empty":                     db.QueryRow("-- nothing"),
			"one statement":                db.QueryRow("SELECT 1; SELECT 2"),
			"syntax error":                 db.QueryRow("SELECT 1; nonsense"),
			"zero byte":                    db.QueryRow("SELECT 1\x00"),
			"2 arguments for 1 parameters": db.QueryRow("SELECT ?", 1, 2),
			"no argument for parameter :a": db.QueryRow("SELECT :a", sql.Named("b", 1)),
		} {
			assert.ErrorContains(t, row.Err(), why)
		}
	})
}

func TestDBIsOfNoUseAfterItsSession(t *testing.T) {
	var kept *sql.DB
	inCommand(t, func(db *sql.DB) { kept = db })
	_, err := kept.Exec("DELETE FROM t")
	assert.ErrorIs(t, err, sql.ErrTxDone)
}
