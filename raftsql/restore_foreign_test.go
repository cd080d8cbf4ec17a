package raftsql_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func shopWith(action string) string {
	return `CREATE TABLE buyers (id INTEGER PRIMARY KEY); CREATE TABLE orders (buyer REFERENCES buyers ` + action + `);
		INSERT INTO buyers VALUES (1); INSERT INTO orders VALUES (1);`
}

const (
	cascade    = "ON DELETE CASCADE"
	mattnTimes = "CREATE TABLE sessions (expires DATETIME); INSERT INTO sessions VALUES ('2027-01-05 12:00:00-08:00');"
)

func TestRestoreAsksAboutActionsOfForeignKeys(t *testing.T) {
	pragma := func(value string) *raftsql.App {
		return raftsql.New().OnConnect(func(c *sqlite3.Conn) error { return c.Exec("PRAGMA " + value) })
	}
	for name, tt := range map[string]struct {
		app               *raftsql.App
		action, why, left string
	}{
		"no action":           {app: raftsql.New(), left: "1"},
		"ON UPDATE CASCADE":   {app: raftsql.New(), action: "ON UPDATE CASCADE", left: "1"},
		"turned off":          {app: raftsql.New().ForeignKeys(false), action: cascade, left: "1"},
		"turned on":           {app: raftsql.New().ForeignKeys(true), action: cascade, left: "0"},
		"off by a pragma":     {app: pragma("foreign_keys = OFF"), action: cascade, left: "1"},
		"on by a pragma":      {app: pragma("foreign_keys = ON"), action: cascade, left: "0"},
		"another pragma":      {app: pragma("cache_size = 100"), action: cascade, why: cascade},
		"not chosen":          {app: raftsql.New(), action: cascade, why: cascade},
		"the same migrations": {app: raftsql.New(shopWith(cascade)), action: cascade, why: cascade},
		"SET NULL":            {app: raftsql.New(), action: "ON DELETE SET NULL", why: "ON DELETE SET NULL"},
		"ON UPDATE SET NULL":  {app: raftsql.New(), action: "ON UPDATE SET NULL", why: "ON UPDATE SET NULL"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := sqltest.NewCluster(t, 1, tt.app).DB(1)
				err := db.Restore(soon(t), edited(t, nil, shopWith(tt.action)))
				if tt.why != "" {
					require.ErrorIs(t, err, replica.ErrNoEffect)
					require.Regexp(t, `"orders".*`+tt.why+`.*App.ForeignKeys`, err)
					return
				}
				require.NoError(t, err)
				run(t, db.SQL(), "REPLACE INTO buyers VALUES (1)")
				require.Equal(t, tt.left, read(t, db, "SELECT count(*) FROM orders"))
			})
		})
	}
}

// The program uses a migration tool, so its database has no table of raftsql.
func TestRestoreTakesOwnFilesWithAnyTimesAndActions(t *testing.T) {
	newProgram().onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		run(t, c.DB(1).SQL(), shopWith(cascade)+mattnTimes)
		saved := backup(t, c.DB(1)).Bytes()
		const grow = "INSERT INTO sessions VALUES (zeroblob(10000));"
		for name, file := range map[string]io.Reader{
			"a backup":         bytes.NewReader(saved),
			"an edited backup": edited(t, saved, "INSERT INTO buyers VALUES (2)"),
			"a checked file":   edited(t, saved, grow+"CREATE TABLE raftsql_checked (a)"),
		} {
			require.NoError(t, c.DB(2).Restore(soon(t), file), name)
			require.Equal(t, "buyers orders sessions", read(t, c.DB(3), "SELECT name FROM sqlite_schema"), name)
		}
		require.Regexp(t, "TimeMattn.*ForeignKeys.*raftsql_checked", c.DB(2).Restore(soon(t), edited(t, saved, grow)))
	})
}

func TestAdminRouteRefusesHarmfulFiles(t *testing.T) {
	newProgram().onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		const token = "only-for-this-test-0123456789"
		for why, script := range map[string]string{
			"App.WriteTimes":  mattnTimes,
			"App.ForeignKeys": shopWith(cascade),
			"VACUUM INTO":     notes + "; PRAGMA journal_mode = WAL; INSERT INTO notes VALUES (1, 'in the log')",
		} {
			request, response := httptest.NewRequest(http.MethodPost, "/restore", edited(t, nil, script)), httptest.NewRecorder()
			request.Header.Set("Authorization", "Bearer "+token)
			c.DB(1).Handler(admin.Options{Token: token}).ServeHTTP(response, request)
			require.Contains(t, response.Body.String(), why)
			require.NotContains(t, response.Body.String(), "2027")
		}
		require.Empty(t, read(t, c.DB(2), "SELECT name FROM sqlite_schema"))
	})
}

// The function of the constraint runs once for each row, in the integrity check.
func TestRestoreCanBeCancelledWhileItChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		app := raftsql.New().OnConnect(func(c *sqlite3.Conn) error {
			return c.CreateFunction("sign", 1, sqlite3.DETERMINISTIC, func(sqlite3.Context, ...sqlite3.Value) { cancel() })
		})
		db := sqltest.NewCluster(t, 1, app).DB(1)
		err := db.Restore(ctx, edited(t, nil, "CREATE TABLE t (a CHECK (sign(a))); INSERT INTO t SELECT * FROM generate_series(1, 10000)"))
		require.ErrorIs(t, err, context.Canceled)
		require.NotContains(t, err.Error(), "OnConnect")
		require.ErrorIs(t, err, replica.ErrNoEffect)
	})
}
