package raftsql_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/secrets"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// planted has secrets in its schema, its rows and its keys.
var planted = fmt.Sprintf(`CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT UNIQUE CHECK (name <> '%[1]s!'), boss REFERENCES users);
	CREATE TRIGGER veto BEFORE UPDATE OF boss ON users BEGIN SELECT RAISE(ABORT, old.name); END;
	INSERT INTO users VALUES (%[2]d, '%[1]s', NULL)`, secrets.Text, secrets.Number)

// culprit causes a failure on member 1. Its own errors may hold anything.
type culprit struct {
	program
	*sqltest.Cluster
	t      *testing.T
	search *secrets.Search
}

// exec replaces each $ by the secret.
func (c culprit) exec(text string, args ...any) error {
	return try(within(c.t, 5*time.Second), c.DB(1).SQL(), strings.ReplaceAll(text, "$", secrets.Text), args...)
}

func (c culprit) post(route string, body io.Reader) error {
	var cfg replica.Config
	c.search.Configure(&cfg)
	db, w := c.DB(1), httptest.NewRecorder()
	h := db.Handler(admin.Options{Authorize: func(*http.Request) error { return nil }, Shell: db.Shell, Logger: cfg.Logger})
	h.ServeHTTP(w, httptest.NewRequestWithContext(c.t.Context(), http.MethodPost, "http://localhost/"+route, body))
	return errors.New(w.Body.String())
}

// restoreEdited plants the Message. If SQLite refuses the file, its message is that of a state machine, and is logged.
func (c culprit) restoreEdited(script string) error {
	return c.post("restore", edited(c.t, backup(c.t, c.DB(1)).Bytes(), strings.ReplaceAll(script, "$", secrets.Message)))
}

// bystanders writes on the culprit's member and on another one.
func (c culprit) bystanders() {
	for id := range uint64(2) {
		c.search.Public("the error of another caller", try(within(c.t, 2*time.Second), c.DB(id+1).SQL(), "INSERT INTO users DEFAULT VALUES"))
	}
}

func (c culprit) outlastLimit() error {
	tx := begin(c.t, c.DB(1))
	run(c.t, tx, "INSERT INTO users (name) VALUES (? || '"+secrets.Text+"')", secrets.Number)
	c.bystanders()
	time.Sleep(time.Minute)
	c.bystanders()
	return tx.Commit()
}

var failuresWithSecrets = map[string]struct {
	cause func(culprit) error
	own   string // is in the culprit's error
}{
	"UNIQUE":      {func(c culprit) error { return c.exec("INSERT INTO users (name) VALUES (?)", secrets.Text) }, "UNIQUE"},
	"CHECK":       {func(c culprit) error { return c.exec("INSERT INTO users (name) VALUES ('$!')") }, secrets.Text},
	"FOREIGN KEY": {func(c culprit) error { return c.exec("INSERT INTO users (boss) VALUES ('$')") }, "FOREIGN KEY"},
	"RAISE":       {func(c culprit) error { return c.exec("UPDATE users SET boss = id") }, secrets.Text},
	"orphans": {func(c culprit) error {
		return c.exec("CREATE TABLE pets (owner REFERENCES users (name)); INSERT INTO pets VALUES ('$'); DROP TABLE users")
	}, ""},
	"arguments":         {func(c culprit) error { return c.exec("SELECT '$', ?, ?", secrets.Number) }, ""},
	"BEGIN on the pool": {func(c culprit) error { return c.exec("BEGIN; INSERT INTO users (name) VALUES ('$?')") }, ""},
	"stack":             {func(c culprit) error { return c.exec(tooDeep + " UNION SELECT '$'") }, "too deeply nested"},
	"VACUUM INTO":       {func(c culprit) error { return c.exec("VACUUM INTO ?", c.t.TempDir()+"/missing/"+secrets.Text) }, "open"},
	"time limit":        {culprit.outlastLimit, "kept other writers waiting"},
	"no majority": {func(c culprit) error {
		c.CutOff(1)
		return c.exec("INSERT INTO users (name) VALUES ('$?')")
	}, context.DeadlineExceeded.Error()},
	"command": {func(c culprit) error {
		_, err := c.program.exec.Do(soon(c.t), c.DB(1), "SELECT json_extract('{}', name) FROM users", raftsql.Once(secrets.Text))
		return err
	}, secrets.Text},
	"reused key": {func(c culprit) error {
		c.must(c.t, c.DB(2), "SELECT '"+secrets.Text+"'", raftsql.Once(secrets.Text))
		_, err := c.program.exec.Do(soon(c.t), c.DB(1), "SELECT 2", raftsql.Once(secrets.Text))
		c.search.Public("the error of the second caller", err)
		return err
	}, raftsql.ErrKeyReused.Error()},
	"shell": {func(c culprit) error {
		return c.post("shell?write=true", strings.NewReader("DELETE FROM users WHERE 0; UPDATE users SET boss = '"+secrets.Text+"'"))
	}, secrets.Text},
	"restore of a wrong row": {func(c culprit) error {
		return c.restoreEdited("PRAGMA ignore_check_constraints = ON; INSERT INTO users (name) VALUES ('" + secrets.Text + "!')")
	}, "constraint"},
	"restore of a malformed schema": {func(c culprit) error {
		return c.restoreEdited("PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = 'CREATE TRIGGER veto ''$''' WHERE name = 'veto'")
	}, "malformed"},
	"restore of a row that cannot be checked": {func(c culprit) error {
		return c.restoreEdited(`CREATE TABLE paths (p CHECK (json_extract('{}', p))); PRAGMA ignore_check_constraints = ON;
			INSERT INTO paths VALUES ('$')`)
	}, "cannot be checked"},
}

func TestFailureShowsSecretsOnlyToItsCaller(t *testing.T) {
	for name, failure := range failuresWithSecrets {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, store := culprit{program: newProgram(planted), t: t, search: secrets.New(t)}, newFaultyStore()
				c.Cluster = sqltest.NewCluster(t, 3, c.App, c.search.Configure)
				keepArchiving(t, c.DB(2), store)
				read(t, c.DB(1), "SELECT 1")
				require.ErrorContains(t, failure.cause(c), failure.own)
				c.bystanders()
				for id := range uint64(2) {
					c.search.Member("a member", c.DB(id+1).Member())
					c.search.Handlers("a member", c.DB(id+1).Handler)
				}
				c.search.Public("the names in the archive", store.names("piece"))
			})
		})
	}
}
