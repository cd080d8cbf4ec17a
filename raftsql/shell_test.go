package raftsql_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func TestShellRoute(t *testing.T) {
	newProgram("CREATE TABLE t (a)").onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		const token = "0123456789abcdef"
		db := c.DB(1)
		on := db.Handler(admin.Options{Token: token, Shell: db.Shell, Logger: slog.New(slog.DiscardHandler)})
		post := func(h http.Handler, token, parameters, script string) string {
			w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/shell"+parameters, strings.NewReader(script))
			r.Header.Set("Authorization", "Bearer "+token)
			h.ServeHTTP(w, r)
			return w.Body.String()
		}
		const insert = "INSERT INTO t VALUES (1)"
		require.Contains(t, post(db.Handler(admin.Options{Token: token}), token, "", "SELECT 1"), "set admin.Options.Shell")
		require.Contains(t, post(on, "", "", "SELECT 1"), `"token"`)
		require.Contains(t, post(on, token, "", insert), "only reads")
		require.Contains(t, post(on, token, "", strings.Repeat(" ", 17<<20)), "at most 16 MiB")

		tx := begin(t, c.DB(2))
		var waiting sync.WaitGroup
		for range 4 {
			waiting.Go(func() { post(on, token, "?write=true", insert) })
		}
		synctest.Wait()
		require.Contains(t, post(on, token, "", "SELECT 1"), "4 scripts already")
		require.NoError(t, tx.Rollback())
		waiting.Wait()
		require.Equal(t, "4", read(t, c.DB(3), "SELECT count(*) FROM t"))
	})
}

// withHang adds hang() to SQL. Like json_patch, it notices no interrupt. A call ends when it receives from `ends`.
func withHang(p program, ends *chan struct{}) program {
	p.OnConnect(func(c *sqlite3.Conn) error {
		return c.CreateFunction("hang", 0, sqlite3.INNOCUOUS, func(sqlite3.Context, ...sqlite3.Value) { <-*ends })
	})
	return p
}

func TestCancelledScriptCountsUntilItEnds(t *testing.T) {
	var ends chan struct{}
	withHang(newProgram("CREATE TABLE t (a)"), &ends).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		ends = make(chan struct{})
		defer close(ends)
		const token = "0123456789abcdef"
		db := c.DB(1)
		h := db.Handler(admin.Options{Token: token, Shell: db.Shell, Logger: slog.New(slog.DiscardHandler)})
		post := func(script string) *httptest.ResponseRecorder {
			w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/shell?timeout=5s", strings.NewReader(script))
			r.Header.Set("Authorization", "Bearer "+token)
			h.ServeHTTP(w, r)
			return w
		}
		for range 4 {
			require.Contains(t, post("SELECT hang()").Body.String(), "timed out")
		}
		refused := post("SELECT 1")
		require.Equal(t, http.StatusServiceUnavailable, refused.Code)
		require.Contains(t, refused.Body.String(), "4 scripts already")
		require.Equal(t, "1", read(t, db, "SELECT 1"), "the program goes on")

		ends <- struct{}{}
		synctest.Wait()
		for range 5 {
			require.Contains(t, post("SELECT 1").Body.String(), `"rows":[[1]]`)
		}
	})
}

func TestCancelledStatementsAreLimited(t *testing.T) {
	var ends chan struct{}
	withHang(newProgram("CREATE TABLE t (a)"), &ends).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		ends = make(chan struct{})
		defer close(ends)
		db := c.DB(1)
		for range 64 {
			require.Equal(t, "1", read(t, db, "SELECT 1"))
			require.ErrorIs(t, try(within(t, time.Second), db.SQL(), "SELECT hang()"), context.DeadlineExceeded)
		}
		for _, statement := range []string{"SELECT hang()", "INSERT INTO t VALUES (1)"} {
			err := try(within(t, time.Second), db.SQL(), statement)
			require.ErrorIs(t, err, replica.ErrNoEffect)
			require.ErrorContains(t, err, "64 cancelled statements")
		}
		run(t, c.DB(2).SQL(), "INSERT INTO t VALUES (2)")

		time.AfterFunc(time.Second, func() { ends <- struct{}{} })
		require.Equal(t, "2", read(t, db, "SELECT a FROM t"), "a call waits until one has ended")
	})
}

func TestShellReportsUnknownOutcome(t *testing.T) {
	newProgram("CREATE TABLE t (a)").onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		id := c.Leader()
		holding(t, c.DB(id), func() { c.CutOff(id) })
		defer c.Heal()
		answer, err := c.DB(id).Shell(soon(t), "BEGIN; INSERT INTO t VALUES (1) RETURNING a; COMMIT", true)
		require.ErrorIs(t, err, replica.ErrUnknownOutcome)
		require.Regexp(t, `"results":\[\].*"unknown_outcome":true`, string(answer))
		require.NotContains(t, string(answer), "rolled back")
	})
}
