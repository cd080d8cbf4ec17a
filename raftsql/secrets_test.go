package raftsql_test

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/secrets"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica/admin"
)

func TestCorruptDatabaseShowsNoSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		search := secrets.New(t)
		c := sqltest.NewCluster(t, 1, raftsql.New(rightRow), search.Configure)
		run(t, c.DB(1).SQL(), fmt.Sprintf("INSERT INTO t VALUES ('%s'), (?)", secrets.Text), secrets.Number)
		require.NoError(t, c.Stop(1))
		require.NoError(t, spoilRow(c.Dir(1)))
		db := c.Start(1)

		err := try(soon(t), db.SQL(), "INSERT INTO t SELECT a FROM t")
		require.ErrorIs(t, err, raft.ErrDataLoss)
		search.Public("the error of another caller", err)
		search.Member("the member", db.Member())
		admitted := search.Handlers("the member", func(o admin.Options) http.Handler { return admin.Handler(db.Member(), o) })
		require.Contains(t, admitted, "state machine's message: ")
	})
}
