package raftsql_test

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/blobio"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

// spell writes a change as table(key), as its table, or as * for anything. Floats have a point.
func spell(c raftsql.Change) string {
	if c.Key == nil {
		return cmp.Or(c.Table, "*")
	}
	var values []string
	for _, v := range c.Key {
		format := map[string]string{"int64": "%d", "float64": "%.1f", "string": "'%s'", "[]uint8": "x%x", "<nil>": "%v"}
		values = append(values, fmt.Sprintf(format[fmt.Sprintf("%T", v)], v))
	}
	return c.Table + "(" + strings.Join(values, ",") + ")"
}

// listen returns a function that returns the changes since its last call, sorted.
func listen(t *testing.T, db *raftsql.DB) (heard func() []string) {
	items := make(chan string, 1<<12)
	go func() {
		for change := range db.Changes(t.Context()) {
			items <- spell(change)
		}
	}()
	require.Equal(t, "*", <-items)
	return func() (all []string) {
		read(t, db, "SELECT 1")
		synctest.Wait()
		for len(items) > 0 {
			all = append(all, <-items)
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
}

// defineWriters adds the functions run(sql) and writeblob.
func defineWriters(c *sqlite3.Conn) error {
	return cmp.Or(blobio.Register(c), c.CreateFunction("run", 1, 0, func(ctx sqlite3.Context, args ...sqlite3.Value) {
		if err := c.Exec(args[0].Text()); err != nil {
			ctx.ResultError(err)
		}
	}))
}

func TestChangesNameTheRows(t *testing.T) {
	const (
		plain     = "CREATE TABLE t (k INTEGER PRIMARY KEY, v UNIQUE); INSERT INTO t VALUES (1, 'a'), (2, 'b'); CREATE TABLE u (v);"
		composite = "CREATE TABLE t (g AS (v + 1), v, a TEXT, s AS (v + 2) STORED, h AS (7), b REAL, c INT, PRIMARY KEY (c, a, b))"
		twoRows   = "; INSERT INTO t (v, a, b, c) VALUES (0, 1, 2, 3), (9, 4, 5, 6)"
		allWrites = "INSERT INTO t (v, a, b, c) VALUES (5, 7, '8', '9'); DELETE FROM t WHERE v = 9; UPDATE t SET a = 10, b = 11, c = '12' WHERE v = 0"
		allKeys   = "t(12,'10',11.0) t(3,'1',2.0) t(6,'4',5.0) t(9,'7',8.0)"
		redefine  = "DROP TABLE t; CREATE TABLE t (k, v PRIMARY KEY); INSERT INTO t VALUES (8, 9);"
	)
	tests := []struct{ name, schema, write, want string }{
		{"rowid", plain, "INSERT INTO T (v) VALUES (0); INSERT INTO u VALUES (0)", "t(3) u(1)"},
		{"changed key", plain, "UPDATE t SET k = -5 WHERE k = 1", "t(-5) t(1)"},
		{"no alias", "CREATE TABLE t (k INTEGER PRIMARY KEY DESC)", "INSERT INTO t VALUES (7)", "t(7)"},
		{"types", "CREATE TABLE t (k PRIMARY KEY)", "INSERT INTO t VALUES (1), (2.5), (''), ('é'), (x''), (zeroblob(1)), (NULL)", "t('') t('é') t(1) t(2.5) t(<nil>) t(x) t(x00)"},
		{"composite", composite + twoRows, allWrites, allKeys},
		{"without rowid", composite + " WITHOUT ROWID" + twoRows, allWrites, allKeys},
		{"same key", composite + " WITHOUT ROWID" + twoRows, "UPDATE t SET v = 1 WHERE v = 0", "t(3,'1',2.0)"},
		{"integer behind a real", "CREATE TABLE t (v REAL, k INT PRIMARY KEY) WITHOUT ROWID; INSERT INTO t VALUES (1, 2)", "DELETE FROM t WHERE v", "t(2)"},
		{"copy", "CREATE TABLE t (v, k PRIMARY KEY) WITHOUT ROWID; CREATE TABLE u (v, k PRIMARY KEY) WITHOUT ROWID; INSERT INTO u VALUES (1, 2)", "INSERT INTO t SELECT * FROM u", "t(2)"},
		{"collation", "CREATE TABLE t (k PRIMARY KEY COLLATE NOCASE) WITHOUT ROWID; INSERT INTO t VALUES ('a')", "REPLACE INTO t VALUES ('A')", "t('A') t('a')"},
		{"odd name", `CREATE TABLE "It's" (k PRIMARY KEY)`, `INSERT INTO "it's" VALUES (5)`, "It's(5)"},
		{"huge key", "CREATE TABLE t (k PRIMARY KEY)", "INSERT INTO t VALUES (zeroblob(100000))", "t"},
		{"many rows", plain, "INSERT INTO t VALUES (3, 3); INSERT INTO u SELECT value FROM generate_series(1, 3000)", "t(3) u"},
		{"many parts", plain, "INSERT INTO u VALUES (randomblob(700000))", "u(1)"},
		{"replace", plain, "REPLACE INTO t VALUES (3, 'a')", "t(1) t(3)"},
		{"upsert", plain, "INSERT INTO t VALUES (3, 'a') ON CONFLICT DO UPDATE SET v = 'c'", "t(1)"},
		{"or fail", plain, "INSERT OR FAIL INTO t VALUES (3, 'c'), (4, 'a')", "t(3)"},
		{"rollback", plain, "BEGIN; DELETE FROM t; ROLLBACK; INSERT INTO u VALUES (0)", "u(1)"},
		{"cascade", "CREATE TABLE t (k PRIMARY KEY, p REFERENCES t ON DELETE CASCADE); INSERT INTO t VALUES (4, NULL), (5, 4)", "DELETE FROM t WHERE k = 4", "t(4) t(5)"},
		{"trigger", plain + "CREATE TRIGGER g AFTER INSERT ON u BEGIN DELETE FROM t; END", "INSERT INTO u VALUES (0)", "t(1) t(2) u(1)"},
		{"truncation", plain, "INSERT INTO u VALUES (0); DELETE FROM T", "t u(1)"},
		{"undone schema", plain, "BEGIN; SAVEPOINT s;" + redefine + "ROLLBACK TO s; INSERT INTO t VALUES (3, 4); COMMIT", "t(3) t(9)"},
		{"dropped schema", plain, "BEGIN;" + redefine + "ROLLBACK; INSERT INTO t VALUES (3, 4)", "t(3)"},
		{"new schema", plain, redefine, "*"},
		{"same schema", plain, "CREATE TABLE IF NOT EXISTS u (v); INSERT INTO u VALUES (0)", "u(1)"},
		{"header", plain, "BEGIN; INSERT INTO u VALUES (0); PRAGMA user_version = 7; COMMIT", "*"},
		{"fts5", "CREATE VIRTUAL TABLE t USING fts5(v)", "INSERT INTO t VALUES ('a')", "t"},
		{"rtree", "CREATE VIRTUAL TABLE t USING rtree(k, a, b)", "SELECT run('INSERT INTO t VALUES (1, 2, 3)')", "t"},
		{"sequence", "CREATE TABLE t (k INTEGER PRIMARY KEY AUTOINCREMENT)", "INSERT INTO t VALUES (NULL)", "sqlite_sequence t(1)"},
		{"function", plain, "INSERT INTO u VALUES (run('DELETE FROM t'))", "t(1) t(2) u(1)"},
		{"blob", "CREATE TABLE t (v, k PRIMARY KEY); INSERT INTO t VALUES (x'00', 'a')", "BEGIN; SELECT writeblob('main', 't', 'v', 1, 0, x'01'); COMMIT", "t('a')"},
		{"temporary", plain, "CREATE TEMP TABLE t (k PRIMARY KEY); INSERT INTO t VALUES (7); INSERT INTO main.t VALUES (3, 4); DROP TABLE temp.t", "t(3)"},
	}
	p := newProgram()
	p.OnConnect(defineWriters)
	p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		heard := listen(t, c.DB(2))
		for _, tt := range tests {
			run(t, c.DB(1).SQL(), "DROP TABLE IF EXISTS u; DROP TABLE IF EXISTS t;"+tt.schema)
			heard()
			err := try(soon(t), c.DB(1).SQL(), tt.write)
			require.Equal(t, tt.name == "or fail", err != nil, "%s: %v", tt.name, err)
			isShadow := func(change string) bool { return strings.HasPrefix(change, "t_") }
			assert.Equal(t, tt.want, strings.Join(slices.DeleteFunc(heard(), isShadow), " "), tt.name)
		}
	})
}

func TestChangesLeaveTheHookOfAProgram(t *testing.T) {
	p, rows := newProgram(notes), 0
	p.OnConnect(func(c *sqlite3.Conn) error {
		c.PreUpdateHook(func(row sqlite3.PreUpdateData) {
			if row.Table == "notes" {
				rows++
			}
		})
		return nil
	})
	p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		heard := listen(t, c.DB(2))
		heard()
		for range 2 {
			p.must(t, c.DB(1), "INSERT INTO notes VALUES (1, 'a')")
			require.Equal(t, []string{"notes(1)"}, heard())
			p.must(t, c.DB(1), "DELETE FROM notes")
			require.Equal(t, []string{"notes"}, heard())
		}
		require.Equal(t, 4, rows)
	})
}

// SQLite calls an update hook unless it drops all rows at once.
func TestChangesLeaveTruncationQuick(t *testing.T) {
	p := newProgram(notes)
	p.OnConnect(func(c *sqlite3.Conn) error {
		c.UpdateHook(func(op sqlite3.AuthorizerActionCode, _, _ string, _ int64) {
			assert.NotEqual(t, sqlite3.AUTH_DELETE, op)
		})
		return nil
	})
	p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		for i := range 2 {
			run(t, c.DB(1).SQL(), fmt.Sprintf("INSERT INTO notes VALUES (1, 'a'); DELETE FROM notes; CREATE INDEX i%d ON notes (body)", i))
		}
	})
}

func TestChangesReportARestore(t *testing.T) {
	newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		heard := listen(t, c.DB(2))
		heard()
		require.NoError(t, c.DB(1).Restore(soon(t), backup(t, c.DB(1))))
		require.Equal(t, []string{"*"}, heard())
	})
}

func TestChangesReportASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t, raftsql.New(notes), quiet, func(cfg *replica.Config) { cfg.SnapshotBytes = 64 << 10 })
		read(t, c.db(2), "SELECT 1") // the migration is a reset, too
		resets := countResets(t, c.db(2))
		require.NoError(t, c.db(1).Member().Lead(soon(t), 3))
		c.CutOff(2)
		time.Sleep(15 * time.Second)
		// A new leader only probes member 2. The old one could put the writes into the link, which delivers them when it heals.
		require.NoError(t, c.db(1).Member().Lead(soon(t), 1))
		for range 3 {
			run(t, c.db(1).SQL(), "REPLACE INTO notes VALUES (1, randomblob(500000))")
			require.NoError(t, c.db(1).Member().Snapshot(soon(t)))
		}
		forLostContact := resets.Load()
		c.Heal()
		time.Sleep(15 * time.Second)
		require.Greater(t, resets.Load(), forLostContact)
	})
}

func TestChangesEnd(t *testing.T) {
	for _, want := range []error{context.Canceled, replica.ErrClosed} {
		synctest.Test(t, func(t *testing.T) {
			db := sqltest.NewCluster(t, 1, raftsql.New()).DB(1)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for range db.Changes(ctx) {
				break
			}
			next, stop := iter.Pull2(db.Changes(ctx))
			defer stop()
			_, err, _ := next()
			require.NoError(t, err)
			time.AfterFunc(time.Second, func() {
				if want == context.Canceled {
					cancel()
				} else {
					assert.NoError(t, db.Close())
				}
			})
			_, err, _ = next()
			require.ErrorIs(t, err, want)
			_, _, more := next()
			require.False(t, more)
		})
	}
}

// countResets returns the number of zero Changes after the first.
func countResets(t *testing.T, db *raftsql.DB) *atomic.Int64 {
	var resets atomic.Int64
	resets.Store(-1)
	go func() {
		for change, err := range db.Changes(t.Context()) {
			if err == nil && change.Table == "" {
				resets.Add(1)
			}
		}
	}()
	synctest.Wait()
	return &resets
}

func TestChangesResetWhenTheMemberIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := sqltest.NewCluster(t, 3, raftsql.New())
		db := c.DB(2)
		read(t, db, "SELECT 1")
		resets := countResets(t, db)
		require.NoError(t, c.DB(1).Member().Remove(soon(t), 2))
		<-db.Member().Done()
		synctest.Wait()
		require.Positive(t, resets.Load())
		require.ErrorIs(t, c.Stop(2), replica.ErrRemoved)
	})
}

func TestChangesResetOnlyWithoutContact(t *testing.T) {
	for name, test := range map[string]struct {
		event func(*testing.T, *sqltest.Cluster)
		want  int64
	}{
		"idle":                   {func(*testing.T, *sqltest.Cluster) {}, 0},
		"transfer to the member": {func(t *testing.T, c *sqltest.Cluster) { require.NoError(t, c.DB(2).Member().Lead(soon(t), 2)) }, 0},
		"transfer to another":    {func(t *testing.T, c *sqltest.Cluster) { require.NoError(t, c.DB(2).Member().Lead(soon(t), 3)) }, 0},
		"leader is cut off":      {func(_ *testing.T, c *sqltest.Cluster) { c.CutOff(1) }, 0},
		"member is cut off":      {func(_ *testing.T, c *sqltest.Cluster) { c.CutOff(2) }, 1},
		"member is cut off as leader": {func(t *testing.T, c *sqltest.Cluster) {
			require.NoError(t, c.DB(2).Member().Lead(soon(t), 2))
			c.CutOff(2)
		}, 1},
		"a query succeeds during the outage": {func(t *testing.T, c *sqltest.Cluster) {
			token := c.DB(2).Seen()
			c.CutOff(2)
			time.Sleep(time.Minute)
			require.NoError(t, try(raftsql.After(soon(t), token), c.DB(2).SQL(), "SELECT 1"))
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			newProgram(notes).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
				require.NoError(t, c.DB(1).Member().Lead(soon(t), 1))
				read(t, c.DB(2), "SELECT 1")
				resets := countResets(t, c.DB(2))
				time.Sleep(3 * time.Second)
				test.event(t, c)
				time.Sleep(5 * time.Second)
				assert.Equal(t, test.want, resets.Load(), "soon")
				time.Sleep(2 * time.Minute)
				c.Heal()
				time.Sleep(30 * time.Second)
				assert.Equal(t, test.want, resets.Load(), "in the end")
			})
		})
	}
}
