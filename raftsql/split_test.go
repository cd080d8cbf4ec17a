package raftsql_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

func TestFormerClusterRunsNoSQLUntilItIsChosen(t *testing.T) {
	const insert, all = "INSERT INTO notes (body) VALUES (?)", "SELECT body FROM notes ORDER BY id"
	p := newProgram(notes)
	synctest.Test(t, func(t *testing.T) {
		c := sqltest.NewCluster(t, 3, p.App)
		run(t, c.DB(1).SQL(), "INSERT INTO notes (body) VALUES ('one')")
		run(t, c.DB(2).SQL(), "INSERT INTO notes (body) VALUES ('two')") // it keeps the write lock
		require.NoError(t, c.Stop(1))
		_, err := replica.Recover(c.Dir(1))
		require.NoError(t, err)
		run(t, c.Start(1).SQL(), "INSERT INTO notes (body) VALUES ('recovered')")
		time.Sleep(5 * time.Second)
		require.NoError(t, c.Stop(1))

		require.NoError(t, c.Stop(3))
		c.Start(3)
		for id := uint64(2); id <= 3; id++ {
			db := c.DB(id)
			_, err = db.SQL().ExecContext(soon(t), insert, "refused")
			require.ErrorIs(t, err, replica.ErrSplit)
			require.ErrorIs(t, db.SQL().QueryRowContext(soon(t), all).Scan(new(string)), replica.ErrSplit)
			require.ErrorIs(t, db.Restore(soon(t), backup(t, db)), replica.ErrSplit)
		}
		require.NoError(t, c.DB(3).Member().Remove(soon(t), 1))
		run(t, c.DB(3).SQL(), "INSERT INTO notes (body) VALUES ('three')")
		require.Equal(t, "one two three", read(t, c.DB(2), all))
	})
}
