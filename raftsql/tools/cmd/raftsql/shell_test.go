package main

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"unicode/utf8"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fileio"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/testing/saved"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/internal/shell"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

const shellToken = "0123456789abcdef"

// shellUser has a member with the table t, in a new working directory.
type shellUser struct {
	user
	db      *raftsql.DB
	options admin.Options
}

func newShellUser(t *testing.T, hooks ...func(*sqlite3.Conn) error) shellUser {
	t.Chdir(t.TempDir())
	app := raftsql.New("CREATE TABLE t (a UNIQUE, at DATETIME); INSERT INTO t VALUES (1, '2026-03-01T14:05')")
	for _, hook := range hooks {
		app.OnConnect(hook)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	quiet := slog.New(slog.DiscardHandler)
	db, err := app.Open(t.Context(), replica.Config{ID: 1, Dir: t.TempDir(), Listener: l, Plaintext: true, Members: map[uint64]string{1: l.Addr().String()}, Logger: quiet})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	u := shellUser{user: user{t: t}, db: db, options: admin.Options{Token: shellToken, Shell: db.Shell, Logger: quiet}}
	u.env = map[string]string{"RAFTCTL_URL": u.serve(), "RAFTCTL_TOKEN": shellToken}
	return u
}

func (u shellUser) serve() string {
	server := httptest.NewServer(u.db.Handler(u.options))
	u.t.Cleanup(server.Close)
	return server.URL + "/raft/"
}

func (u shellUser) sql(status int, flags, script, says string) {
	u.t.Helper()
	u.in = strings.NewReader(script)
	got, stdout, stderr := u.run("shell " + flags)
	if got != status || !strings.Contains(stdout+stderr, says) {
		u.t.Errorf("%.200q: want %d and %q, got %d and\n%.500s%s", script, status, says, got, stdout, stderr)
	}
}

func (u shellUser) holds(rows string) {
	u.t.Helper()
	var got string
	require.NoError(u.t, u.db.SQL().QueryRow("SELECT group_concat(a) FROM t").Scan(&got))
	require.Equal(u.t, rows, got)
}

func TestShellValues(t *testing.T) {
	u := newShellUser(t)
	for _, tt := range []struct{ sql, table, csv, json string }{
		{"-9223372036854775807", "-9223372036854775807", "-9223372036854775807", "-9223372036854775807"},
		{"1.0", "1.0", "1.0", "1.0"},
		{"-1e999", "-9e999", "-9e999", "-9e999"},
		{"NULL", "NULL", "", "null"},
		{"'NULL'", `"NULL"`, `"NULL"`, `"NULL"`},
		{"''", `""`, `""`, `""`},
		{"x''", "x''", "x''", `{"blob":""}`},
		{"CAST(x'ff00' AS TEXT)", `"\xff\x00"`, `"\xff\x00"`, `{"text":"ff00"}`},
		{"at", "2026-03-01T14:05", `"2026-03-01T14:05"`, `"2026-03-01T14:05"`},
		{"char(27, 155, 8238)", `"\x1b\u009b\u202e"`, `"\x1b\u009b\u202e"`, `"\u001b\u009b\u202e"`},
		{"'=1;@A'", "=1;@A", `"'=1;'@A"`, `"=1;@A"`},
	} {
		query := "SELECT a, " + tt.sql + " AS a FROM t"
		u.sql(0, "", query, "\n1  "+tt.table+"\n")
		u.sql(0, "--csv", query, "\"a\",\"a\"\n1,"+tt.csv+"\n")
		u.sql(0, "--json", query, `{"columns":["a","a"],"rows":[[1,`+tt.json+"]]}\n")
	}
	u.sql(0, "", "SELECT '日本' a, 2 b", "a     b\n----  -\n日本  2\n")
	u.expect(0, "shell .tables", "\nt\n$")
	u.sql(0, "", ".schema T\n.quit\nnonsense", "CREATE TABLE t (a UNIQUE, at DATETIME);\n")
}

func TestShellLetsNoNameBeginALine(t *testing.T) {
	u := newShellUser(t)
	const name = "\"a\nok\x1b\""
	u.sql(0, "--write", "CREATE TABLE "+name+" (\nb DEFAULT 'c\nd' /* e\nf */\n); CREATE TABLE g (\nh\n)", "")
	u.sql(0, "", ".tables a%", `a\nok\x1b`+"\nValues that were altered")
	u.sql(0, "", ".schema a%", `CREATE TABLE "a\nok\x1b" (`+"\n  "+`b DEFAULT 'c\nd' /* e`+"\n  f */\n  );\nValues that were altered")
	u.expect(0, "shell --json .schema", `'c\\nd'`)
	u.sql(0, "", ".schema g\n.tables g", "CREATE TABLE g (\n  h\n  );\n\ng\n")
	u.sql(cli.ExitFailed, "", "SELECT * FROM \"x\nok\"", "no such table: x\n  ok")
}

func TestShellOnlyReads(t *testing.T) {
	u := newShellUser(t)
	for _, write := range []string{
		"DELETE FROM t RETURNING a", "WITH x AS (SELECT 1) DELETE FROM t", "DROP TABLE t", "ANALYZE",
		"PRAGMA user_version = 1", "PRAGMA temp.user_version = 1", "CREATE TEMP TABLE x (a)", "CREATE VIEW temp.x AS SELECT 1",
		"PRAGMA writable_schema = ON; DELETE FROM sqlite_schema",
	} {
		for _, form := range []string{"%s", "BEGIN; %s; COMMIT", "BEGIN; COMMIT; %s", "SAVEPOINT s; %s; RELEASE s"} {
			u.sql(1, "", fmt.Sprintf(form, write), "give --write\n")
		}
	}
	u.sql(1, "", "VACUUM", "give --write")
	u.sql(1, "", "PRAGMA query_only = OFF", "cannot set the pragma")
	tx, err := u.db.SQL().Begin()
	require.NoError(t, err)
	u.sql(0, "", "BEGIN; PRAGMA table_info(t); SELECT * FROM json_each('[1]'); PRAGMA integrity_check; COMMIT", "ok")
	require.NoError(t, tx.Commit(), "a reader takes no turn")
	u.holds("1")
}

func TestShellReachesNoFile(t *testing.T) {
	u := newShellUser(t, fileio.Register, func(c *sqlite3.Conn) error {
		seven := func(ctx sqlite3.Context, _ ...sqlite3.Value) { ctx.ResultInt(7) }
		return errors.Join(c.Exec("ATTACH ':memory:' AS other"), c.CreateFunction("pure", 0, sqlite3.DETERMINISTIC, seven), c.CreateFunction("impure", 0, 0, seven))
	})
	for script, says := range map[string]string{
		"ATTACH 'f' AS f":                   "cannot access files",
		"VACUUM; ATTACH 'f' || '' AS f":     "cannot access files",
		"vacuum/**/main into'f'":            "cannot access files",
		"PRAGMA temp_store_directory = '.'": "cannot set",
		"SELECT load_extension('f')":        "no such function",
		"SELECT writefile('f', 'x')":        "might access files",
		"SELECT impure()":                   "might access files",
		"SELECT * FROM fsdir('.')":          "might access files",
		"SELECT * FROM other.sqlite_schema": "no such table",
		"CREATE TEMP TABLE x (a DEFAULT (writefile('f', 'x'))); INSERT INTO x DEFAULT VALUES": "might access files",
	} {
		u.sql(1, "--write", script, says)
	}
	require.NoFileExists(t, "f")
	u.sql(0, "", "SELECT pure()", "7")
}

func TestShellLeavesNoState(t *testing.T) {
	u := newShellUser(t)
	u.sql(0, "--write", "CREATE TEMP TABLE t (a); PRAGMA foreign_keys = OFF", "")
	u.sql(0, "--json", "PRAGMA foreign_keys", "[[1]]")
	u.holds("1")
}

func TestShellFailures(t *testing.T) {
	const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) "
	u := newShellUser(t)
	for _, tt := range []struct{ flags, script, says string }{
		{"", "SELECT '\n'; /*\n*/\nSELEC", "line 4: "},
		{"", "DELETE FROM t;\nBEGIN;", "line 2: this transaction has no end"},
		{"", "DELETE FROM t;\n.mode csv", "line 2: there is no command"},
		{"", "DELETE FROM t;\nSELECT 'caf\xe9'", "line 2: the input is not valid UTF-8"},
		{"", "BEGIN; DELETE FROM t;\nSELEC; COMMIT", "from line 1 is rolled back"},
		{"", "DELETE FROM t\x00 WHERE a = 2", "standard input: line 1: the input is not valid UTF-8"},
		{"", "\n", "the input is empty"},
		{"", "ROLLBACK", "no transaction is active"},
		{"", "SELECT ?", "no parameters"},
		{"", "DELETE FROM t RETURNING zeroblob(17e6)", "more than 16 MiB"},
		{"", endless + "SELECT zeroblob(1000) FROM n", "more than 16 MiB"},
		{"", "PRAGMA temp_store = MEMORY; CREATE TEMP TABLE x AS " + endless + "SELECT zeroblob(1e6) FROM n", "MiB of memory"},
		{"", strings.Repeat(";", largestScript+1), "at most 16 MiB"},
		{"--timeout 50ms", endless + "SELECT max(i) FROM n", "longer --timeout"},
		{"--timeout 1h", "DELETE FROM t", "at most 10m"},
		{"--token wrong", "DELETE FROM t", "token"},
	} {
		u.sql(1, "--write "+tt.flags, tt.script, tt.says)
		u.holds("1")
	}
	u.sql(1, "--write", "UPDATE t SET a = 2; SELEC; DELETE FROM t", "before the error remain committed")
	u.holds("2")
}

func TestShellFiles(t *testing.T) {
	const script = `-- it's a comment;
PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TRIGGER r AFTER DELETE ON t BEGIN
  INSERT INTO t (a) VALUES (CASE WHEN 1 THEN ';
.quit' END);
END;
DELETE FROM t;
DROP TRIGGER r;
COMMIT;
`
	u := newShellUser(t)
	for form, text := range saved.Forms(script) {
		require.NoError(t, os.WriteFile("f.sql", []byte(text), 0o600))
		u.expect(0, "shell --write --file f.sql", "Rows changed: 1")
		_, end, _ := strings.Cut(form, ", ")
		u.holds(";" + strings.NewReplacer("CR", "\r", "LF", "\n").Replace(end) + ".quit")
	}
}

func TestShellKeepsBytesOfValues(t *testing.T) {
	u := newShellUser(t)
	for _, before := range []string{"", "-- '\r", "/* '\r\n*/", `1 "'",`, "1 ['],", "1 `'`,", "'--''/*',"} {
		u.sql(0, "", "SELECT "+before+" hex('a\r\nb\rc\ufeff');\r\n", "610D0A620D63EFBBBF")
	}
}

func TestShellLimitsTemporaryFiles(t *testing.T) {
	tier.Long(t)
	u := newShellUser(t)
	spillMB := func(n int) string {
		return fmt.Sprintf("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT %d), "+
			"large AS MATERIALIZED (SELECT zeroblob(1e6) b FROM n) SELECT sum(length(b)) FROM large;\n", n)
	}
	u.sql(0, "--timeout 1m", spillMB(600)+spillMB(600), "600000000")
	u.sql(1, "--timeout 1m", spillMB(1200), "the temporary files need more")
	u.holds("1")
}

func TestShellSendsOnce(t *testing.T) {
	u := newShellUser(t)
	var calls atomic.Int32
	u.options.Shell = func(context.Context, string, bool) (json.RawMessage, error) {
		calls.Add(1)
		panic(http.ErrAbortHandler)
	}
	urls := "--url " + u.serve() + "," + u.serve()
	u.sql(cli.ExitUnknown, urls+" --write", "DELETE FROM t", "may still have one: the write may commit later")
	require.EqualValues(t, 1, calls.Load())
	u.sql(cli.ExitFailed, urls, "SELECT 1", "")
}

func TestShellCollectsTypedTransactions(t *testing.T) {
	u := newShellUser(t)
	var out strings.Builder
	s := &session{Console: cli.Console{Out: &out, Err: &out}}
	require.NoError(t, s.flags(func(name string) string { return u.env[name] }).Parse([]string{"--write", "--json"}))
	lines := strings.Split("PRAGMA foreign_keys = OFF;|oops;|BEGIN;|UPDATE t|SET a = 2;|COMMIT;|BEGIN;|DELETE FROM t;|^C|PRAGMA foreign_keys;|BEGIN;|DELETE FROM t;|.quit", "|")
	err := s.runTyped(t.Context(), func(context.Context, string) (line string, _ error) {
		u.sql(0, "--write --timeout 5s", "UPDATE t SET at = random()", "") // the turn is free
		line, lines = lines[0], lines[1:]
		if line == "^C" {
			return "", errDropped
		}
		return line, nil
	})
	require.ErrorContains(t, err, "was not sent")
	require.Contains(t, out.String(), "[[0]]", "the pragma lasts")
	u.holds("2")
}

func TestShellEditor(t *testing.T) {
	e := newEditor(nil, io.Discard)
	e.keys.Reset(strings.NewReader("é\tb\r" + "gone\x03" + "\x1b[A;\r" + strings.Repeat("x", longestLine+1) + "\r\x04"))
	for _, want := range []string{"^é\tb<nil>", "^the typed SQL was discarded", "^é\tb;<nil>", "^a line has more", "^EOF"} {
		require.Regexp(t, want, fmt.Sprint(e.edit()))
	}
}

func FuzzShellValues(f *testing.F) {
	f.Add(" =\x1b\xff\r\"", int64(math.MinInt64), 1e21)
	f.Add(`{"blob":"0"}`, int64(0), math.Inf(1))
	f.Fuzz(func(t *testing.T, text string, n int64, x float64) {
		_ = json.Unmarshal([]byte(text), new(shell.Value)) // it must not panic
		if math.IsNaN(x) {
			return
		}
		r := shell.Result{Columns: []string{"a", "b", "c", "d"}, Rows: [][]shell.Value{{{V: text}, {V: []byte(text)}, {V: n}, {V: x}}}}
		printed := func(o options) *bytes.Buffer {
			var out bytes.Buffer
			s := &session{Console: cli.Console{Out: &out, Err: io.Discard}, options: o}
			require.NoError(t, s.printResults([]shell.Result{r}))
			require.True(t, utf8.Valid(out.Bytes()))
			require.NotRegexp(t, `[^\P{Cc}\t\r\n]|\r[^\n]|\x{202e}`, out.String())
			return &out
		}
		require.Equal(t, 3, strings.Count(printed(options{}).String(), "\n"))
		var back shell.Result
		require.NoError(t, json.NewDecoder(printed(options{json: true})).Decode(&back))
		require.Equal(t, r, back)
		rows, err := csv.NewReader(printed(options{csv: true})).ReadAll()
		require.NoError(t, err)
		require.NotRegexp(t, `(^|;)\s*[-=+@]`, rows[1][0])
	})
}
