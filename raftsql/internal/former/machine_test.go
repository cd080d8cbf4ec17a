package former

import (
	"context"
	"database/sql"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/internal/command"
)

// newProgram has the command "sql". That runs statements with | between them, and ignores their errors. Only the word
// "refuse" refuses.
func newProgram(migrations ...string) *command.Program {
	return &command.Program{Migrations: migrations, Commands: map[string]command.Command{"sql": {
		Remember: func(any) ([]byte, error) { return nil, nil },
		Bind: func(input []byte) (command.Body, error) {
			return func(db command.Statements, _ time.Time) (any, error) {
				for query := range strings.SplitSeq(string(input), "|") {
					if query == "refuse" {
						return nil, io.EOF
					}
					_, _ = db.ExecContext(context.Background(), query)
				}
				return nil, nil
			}, nil
		},
	}}}
}

const table = "CREATE TABLE t (a UNIQUE)"

// start returns a machine that has run the migration `table`.
func start(t *testing.T, path string, p *command.Program) *Machine {
	m, err := Open(p, path)
	require.NoError(t, err)
	t.Cleanup(func() { _ = m.Close() })
	require.NoError(t, m.Apply(entry{Kind: kindMigrate, Number: 1, Input: []byte(table)}.encode()))
	return m
}

func call(query string) entry { return entry{Kind: kindCall, Name: "sql", Input: []byte(query)} }

func rows(t *testing.T, m *Machine, query string) string {
	all, err := m.conn.Texts(query)
	require.NoError(t, err)
	return strings.Join(all, " ")
}

func TestCorruptPageInsideACommandIsNoRefusal(t *testing.T) {
	for _, end := range []string{"", "|refuse"} {
		path := filepath.Join(t.TempDir(), "db")
		m := start(t, path, newProgram())
		require.NoError(t, m.Apply(call("INSERT INTO t VALUES (1)").encode()))
		require.NoError(t, m.Close())
		file, err := os.ReadFile(path)
		require.NoError(t, err)
		file[len(file)-2*4096] ^= 0xff // the type of the table's page, which its index follows
		require.NoError(t, os.WriteFile(path, file, 0o600))
		m = start(t, path, newProgram())
		assert.ErrorContains(t, m.Apply(call("INSERT INTO t VALUES (2)"+end).encode()), "malformed")
	}
}

func TestEndlessSQLIsRefusedEvenIfTheCommandIgnoresThat(t *testing.T) {
	m := start(t, ":memory:", newProgram())
	for _, query := range []string{
		strings.Repeat("SELECT count(*) FROM generate_series(1, 1000)|", 20),
		"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) INSERT INTO t SELECT count(*) FROM n",
	} {
		body, _ := m.program.Commands["sql"].Bind([]byte(query))
		m.exec("BEGIN")
		_, err := m.run(entry{}, 10_000, func(db *sql.DB, now time.Time) (any, error) { return body(db, now) })
		assert.ErrorContains(t, err, "more than 10000 steps")
		m.rollBack()
		assert.NoError(t, m.failure)
	}
}

func TestClockNeverGoesBackAndKeysExpire(t *testing.T) {
	m := start(t, ":memory:", newProgram())
	require.NoError(t, m.Apply(call("CREATE TABLE times (a)").encode()))
	for _, c := range []struct {
		hour time.Duration
		key  string
	}{{5, "a"}, {3, "b"}, {28, "a"}, {30, "a"}} {
		e := call("INSERT INTO times VALUES (concat(time(), '" + c.key + "'))")
		e.Time, e.Key = int64(c.hour*time.Hour), c.key
		require.NoError(t, m.Apply(e.encode()))
	}
	assert.Equal(t, "05:00:00a 05:00:00b 06:00:00a", rows(t, m, "SELECT a FROM times"))
	assert.Equal(t, "a", rows(t, m, "SELECT key FROM raftsql_once"))
}

func TestPausedCallsChangeNothing(t *testing.T) {
	m := start(t, ":memory:", newProgram())
	for _, e := range []entry{
		{Kind: kindNote, Input: []byte(`["paused","name"]`)},
		call("INSERT INTO t VALUES ('during')"),
		{Kind: kindNote, Input: []byte(`["failed","why"]`)},
		call("INSERT INTO t VALUES ('after')"),
	} {
		require.NoError(t, m.Apply(e.encode()))
	}
	assert.Equal(t, "after", rows(t, m, "SELECT a FROM t"))
}

func TestProgramThatIsAheadOfTheLog(t *testing.T) {
	for name, tt := range map[string]struct{ migration, query, failure string }{
		"needs a new column":      {"ALTER TABLE t ADD b", "INSERT INTO t (a, b) VALUES (2, 2)", "from before migration 2"},
		"needs a new table":       {"CREATE TABLE u (a)", "INSERT INTO u VALUES (2)", "from before migration 2"},
		"fails with any schema":   {"CREATE TABLE u (a)", "INSERT INTO missing VALUES (2)", ""},
		"refuses":                 {"CREATE TABLE u (a)", "INSERT INTO t VALUES (2)|refuse", ""},
		"rolls the trial back":    {"CREATE TABLE u (a)", "INSERT OR ROLLBACK INTO t VALUES (2), (1)", ""},
		"has a migration at odds": {"CREATE TABLE t (a)", "INSERT INTO t VALUES (2)|refuse", ""},
	} {
		t.Run(name, func(t *testing.T) {
			m := start(t, ":memory:", newProgram(table, tt.migration))
			require.NoError(t, m.Apply(call("INSERT INTO t VALUES (1)").encode()))
			err := m.Apply(call(tt.query).encode())
			if tt.failure != "" {
				require.ErrorContains(t, err, tt.failure)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, "1", rows(t, m, "SELECT a FROM t"))
			assert.Equal(t, "1", rows(t, m, "SELECT count(*) FROM raftsql_migrations"))
		})
	}
}
