package raftsql_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/secrets"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

var secretRows = fmt.Sprintf("CREATE TABLE t (a UNIQUE);\nINSERT INTO t VALUES ('%s'), (%d)", secrets.Text, secrets.Number)

// searched is a cluster of one member.
type searched struct {
	*sqltest.Cluster
	*secrets.Search
	t  *testing.T
	db *raftsql.DB
}

func newSearched(t *testing.T, app *raftsql.App) *searched {
	s := &searched{Search: secrets.New(t), t: t}
	s.Cluster = sqltest.NewCluster(t, 1, app, s.Configure)
	s.db = s.DB(1)
	return s
}

func (s *searched) reopen(app *raftsql.App) (err error) {
	require.NoError(s.t, s.Stop(1))
	s.db, err = s.Open(1, app)
	time.Sleep(3 * time.Second)
	return err
}

// post sends a request as an operator. Its response may hold anything.
func (s *searched) post(route string, body io.Reader) string {
	var cfg replica.Config
	s.Configure(&cfg)
	h := s.db.Handler(admin.Options{Authorize: func(*http.Request) error { return nil }, Shell: s.db.Shell, Logger: cfg.Logger})
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(s.t.Context(), http.MethodPost, "http://localhost/"+route, body))
	return w.Body.String()
}

// searchAll returns the statuses that the token shows.
func (s *searched) searchAll() (admitted string) {
	s.Public("the error of another reader", try(soon(s.t), s.db.SQL(), "SELECT 1"))
	s.Public("the error of another writer", try(soon(s.t), s.db.SQL(), "CREATE TABLE other (a)"))
	s.Public("the error of a backup", s.db.Member().Backup(soon(s.t), io.Discard))
	s.Member("the member", s.db.Member())
	return s.Handlers("the member", s.db.Handler)
}

func TestCorruptDatabaseShowsNoSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSearched(t, raftsql.New(rightRow))
		run(t, s.db.SQL(), fmt.Sprintf("INSERT INTO t VALUES ('%s'), (?)", secrets.Text), secrets.Number)
		require.NoError(t, s.Stop(1))
		require.NoError(t, spoilRow(s.Dir(1)))
		s.db = s.Start(1)

		err := try(soon(t), s.db.SQL(), "INSERT INTO t SELECT a FROM t")
		require.ErrorIs(t, err, raft.ErrDataLoss)
		s.Public("the error of another caller", err)
		require.Contains(t, s.searchAll(), "state machine's message: ")
	})
}

func TestFailedMigrationShowsItsMessageOnlyToOperators(t *testing.T) {
	for name, migration := range map[string]string{
		"a syntax error": "INSERT INTO t VALUES (1 '" + secrets.Message + "')",
		"a stored value": "INSERT INTO t VALUES ('" + secrets.Message + "'); SELECT json_extract('{}', a) FROM t WHERE rowid = 3",
		"a panic":        "SELECT fail()",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSearched(t, raftsql.New(secretRows))
				require.NoError(t, s.reopen(raftsql.New(secretRows, migration).OnConnect(func(c *sqlite3.Conn) error {
					return c.CreateFunction("fail", 0, 0, func(sqlite3.Context, ...sqlite3.Value) { panic(secrets.Message) })
				})))
				assert.Contains(t, s.searchAll(), secrets.Message)
				assert.Regexp(t, "migration 2 has failed.*"+secrets.Message, s.Log())
				assert.ErrorContains(t, try(soon(t), s.db.SQL(), "SELECT 1"), "migration 2 has failed")
			})
		})
	}
}

func TestEditedMigrationShowsNoSQL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSearched(t, raftsql.New(secretRows))
		run(t, s.db.SQL(), "UPDATE raftsql_migrations SET text = text || ', (3)'; CREATE TABLE later (a)")
		time.Sleep(time.Second)
		const want = "migration 1 was edited: the database has run a text that differs in line 2"
		assert.Contains(t, s.searchAll(), want)
		err := s.reopen(raftsql.New(secretRows))
		assert.ErrorContains(t, err, want)
		s.Guarded("the error of Open", err)
	})
}

func TestFailedCallsOfADatabaseShowNoSecret(t *testing.T) {
	app := raftsql.New(secretRows)
	panics := raftsql.Define(app, "panics", func(*raftsql.Tx, int) (int, error) { panic(secrets.Message) })
	long := raftsql.Define(app, "long", func(*raftsql.Tx, int) (int, error) { panic(strings.Repeat("x", 4097)) })
	app.Every(time.Hour, "sweep", func(*raftsql.Tx) error { return errors.New(strings.Repeat("x", 4098)) })
	const storedTime = "2011-12-13T14:15:16.17Z"
	for name, test := range map[string]struct {
		fail   func(*searched)
		logged string
	}{
		"a panic":            {func(s *searched) { _, _ = panics.Do(soon(s.t), s.db, secrets.Number) }, secrets.Message + `.* stack=.*secrets_test.go`},
		"a long panic":       {func(s *searched) { _, _ = long.Do(soon(s.t), s.db, 0) }, `x\.\.\. \(cut from 4097 bytes\)`},
		"a periodic command": {func(*searched) { time.Sleep(time.Second) }, `x\.\.\. \(cut from 4098 bytes\)`},
		"a statement":        {func(s *searched) { require.Error(s.t, try(soon(s.t), s.db.SQL(), "SELECT 1 1"+secrets.Text)) }, ""},
		"a script":           {func(s *searched) { s.post("shell", strings.NewReader("SELECT json_extract('{}', a) FROM t")) }, "failed=true"},
		"no database":        {func(s *searched) { s.post("restore", strings.NewReader(strings.Repeat(secrets.Text, 99))) }, "admin request failed"},
		"a backup that is cut": {func(s *searched) {
			b := backup(s.t, s.db).Bytes()
			s.post("restore", bytes.NewReader(b[:bytes.Index(b, []byte(secrets.Text))+20]))
		}, "admin request failed"},
		"a backup with other migrations": {func(s *searched) {
			s.post("restore", edited(s.t, backup(s.t, s.db).Bytes(), "UPDATE raftsql_migrations SET text = text || ', (3)'"))
		}, "was edited"},
		"a backup with other times": {func(s *searched) {
			s.post("restore", edited(s.t, backup(s.t, s.db).Bytes(), "CREATE TABLE u (at DATETIME); INSERT INTO u VALUES ('"+storedTime+"')"))
			assert.NotContains(s.t, s.Log(), storedTime)
		}, "compare wrongly"},
		"an archive": {func(s *searched) {
			store := newFaultyStore()
			store.fault.Store(int32(fails))
			go func() { _ = archive.Run(s.t.Context(), s.db, store, archive.Options{}) }()
			time.Sleep(time.Minute)
		}, "archiving failed"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSearched(t, app)
				test.fail(s)
				s.searchAll()
				assert.Regexp(t, test.logged, s.Log())
				assert.NotRegexp(t, `stack=.*\(\{?0x`, s.Log(), "an argument may be the input of a command")
			})
		})
	}
}
