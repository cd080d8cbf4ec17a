package raftsql_test

import (
	"sync"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/sqltest"
)

// These tests are about BEGIN as a statement. twins_test.go has its settled cases.

func TestOnlyAWriteToTheDatabaseLocksOutThePool(t *testing.T) {
	t.Parallel()
	const scratch = `CREATE TEMP TABLE scratch (a); CREATE TEMP TABLE inbox (a);
		CREATE TEMP TRIGGER forward AFTER INSERT ON inbox BEGIN ` + imported + ` END`
	for write, want := range map[string]error{
		"CREATE TEMP TABLE copy AS SELECT * FROM lines": nil,
		"DROP TABLE scratch":                            nil,
		"INSERT INTO scratch VALUES (slow())":           nil,
		"INSERT INTO lines VALUES (slow())":             sqlite3.BUSY,
		"INSERT INTO inbox VALUES (slow())":             sqlite3.BUSY,
		"CREATE TABLE copy AS SELECT * FROM scratch":    sqlite3.BUSY,
	} {
		t.Run(write, func(t *testing.T) {
			p := newProgram(lines)
			p.OnConnect(func(c *sqlite3.Conn) error {
				return c.CreateFunction("slow", 0, 0, func(ctx sqlite3.Context, _ ...sqlite3.Value) {
					time.Sleep(15 * time.Second)
					ctx.ResultInt(1)
				})
			})
			p.onThree(t, func(t *testing.T, c *sqltest.Cluster) {
				conn := connOf(t, c.DB(1).SQL())
				run(t, conn, scratch)
				run(t, conn, "BEGIN")
				var writing sync.WaitGroup
				writing.Go(func() { _ = try(soon(t), conn, write) })
				err := try(soon(t), c.DB(1).SQL(), visit)
				writing.Wait()
				require.ErrorIs(t, err, want)
				committed := try(soon(t), conn, "COMMIT") == nil
				require.Equal(t, want != nil, committed, "exactly one of the two succeeds")
			})
		})
	}
}
