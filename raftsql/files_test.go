package raftsql_test

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/sqltest"
)

func TestFilesThatSQLCreatesArePrivate(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("files inherit the permissions of their directory")
	}
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	other, err := sqlite3.Open(path("other.db"))
	require.NoError(t, err)
	require.NoError(t, other.Exec("PRAGMA journal_mode = WAL; CREATE TABLE u (a)"))
	require.NoError(t, other.Close())
	require.NoError(t, os.WriteFile(path("shared.db"), nil, 0o600))
	require.NoError(t, os.Chmod(path("shared.db"), 0o640))
	newProgram(oneRow).onThree(t, func(t *testing.T, c *sqltest.Cluster) {
		pool := c.DB(1).SQL()
		run(t, pool, "VACUUM INTO ?", path("shared.db"))
		run(t, pool, "VACUUM INTO ?", path("copy.db"))
		run(t, pool, "VACUUM main INTO ?", "file:"+path("uri.db")+"?mode=rwc")
		run(t, pool, "ATTACH ? AS other; SELECT * FROM other.u", path("other.db"))
		require.Error(t, try(soon(t), pool, "VACUUM INTO ?", path("copy.db")), "it exists")
		require.Error(t, try(soon(t), pool, "ATTACH ? AS missing", path("missing.db")))
		require.NoFileExists(t, path("missing.db"))
		for name, mode := range map[string]os.FileMode{
			"shared.db": 0o640, "copy.db": 0o600, "uri.db": 0o600, "other.db-wal": 0o600, "other.db-shm": 0o600,
		} {
			info, err := os.Stat(path(name))
			require.NoError(t, err)
			assert.Equal(t, mode, info.Mode(), name)
		}
	})
}
