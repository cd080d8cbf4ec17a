package calljudge_test

import (
	"bytes"
	"iter"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/statement"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
)

// everywhere is run by package sqlite3 itself, for each connection of the process.
var everywhere atomic.Pointer[func(*sqlite3.Conn) error]

func init() {
	sqlite3.AutoExtension(func(c *sqlite3.Conn) error {
		if f := everywhere.Load(); f != nil {
			return (*f)(c)
		}
		return nil
	})
}

// Member 1 updates a row, and has not heard yet that it is deleted.
func TestGuessCallsNoCodeOfTheProgram(t *testing.T) {
	var calls atomic.Int32
	function := func(c *sqlite3.Conn) error {
		return c.CreateFunction("own", 1, 0, func(sqlite3.Context, ...sqlite3.Value) { calls.Add(1) })
	}
	for name, test := range map[string]struct {
		value    string
		register func(*sqlite3.Conn) error
	}{
		"function":      {"own(a)", function},
		"AutoExtension": {"own(a)", function},
		"aggregate": {"(SELECT own(a) FROM t)", func(c *sqlite3.Conn) error {
			return c.CreateAggregateFunction("own", 1, 0, func(*sqlite3.Context, iter.Seq[[]sqlite3.Value]) { calls.Add(1) })
		}},
		"collation": {"a < 'b' COLLATE own", func(c *sqlite3.Conn) error {
			return c.CreateCollation("own", func(a, b []byte) int { calls.Add(1); return bytes.Compare(a, b) })
		}},
		"update hook": {"1", func(c *sqlite3.Conn) error {
			c.UpdateHook(func(sqlite3.AuthorizerActionCode, string, string, int64) { calls.Add(1) })
			return nil
		}},
		"pre-update hook": {"1", func(c *sqlite3.Conn) error {
			c.PreUpdateHook(func(sqlite3.PreUpdateData) { calls.Add(1) })
			return nil
		}},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			app := raftsql.New("CREATE TABLE t (a)")
			if name == "AutoExtension" {
				everywhere.Store(&test.register)
				defer everywhere.Store(nil)
			} else {
				app.OnConnect(test.register)
			}
			c := sqltest.NewCluster(t, 3, app, quiet)
			require.NoError(t, c.DB(2).Member().Lead(soon(t), 2))
			for range 2 { // on a new connection, and on a known one
				require.NoError(t, try(soon(t), c.DB(2).SQL(), "INSERT INTO t VALUES ('a')"))
				time.Sleep(time.Second)
				c.CutOff(1)
				require.NoError(t, try(soon(t), c.DB(2).SQL(), "DELETE FROM t"))
				calls.Store(0)
				time.AfterFunc(10*time.Millisecond, c.Heal)
				require.NoError(t, try(soon(t), c.DB(1).SQL(), "UPDATE t SET a = "+test.value))
				require.Zero(t, calls.Load(), "the program is called for a row that is gone")
			}
		})
	}
}

func TestModuleGetsItsArgumentsAsText(t *testing.T) {
	inVirtualTime(t, "statement", func(t *testing.T) {
		pool := sqltest.NewCluster(t, 1, raftsql.New().OnConnect(statement.Register), quiet).DB(1).SQL()
		require.NoError(t, try(soon(t), pool, "CREATE VIRTUAL TABLE doubled USING statement((SELECT 2 * :n AS result)); CREATE TABLE t AS SELECT ? n", 21))
		require.Equal(t, 42, number(t, pool, "SELECT result FROM t, doubled(t.n)"))
	})
}
