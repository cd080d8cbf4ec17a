package raftsql_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/archive"
)

func TestRecipeDeleteTheChainOfAFormerCluster(t *testing.T) {
	withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
		last := a.writeSlowly(2, 100)
		a.shutDown()
		a.found(t)
		require.NoError(t, a.restore(last.at))
		time.Sleep(noticeTime)
		a.requireUpToDate()

		deleted := 0
		for _, name := range a.store.names("") {
			if strings.HasPrefix(name, "000001-") {
				a.store.spoil(name, lose)
				deleted++
			}
		}
		require.NotZero(t, deleted)
		a.requireBack(moment{state: last.state})
		a.writeSlowly(1, 100)
		a.requireUpToDate()
	})
}
