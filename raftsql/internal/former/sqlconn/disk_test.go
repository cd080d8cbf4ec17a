package sqlconn

import (
	"database/sql"
	"path/filepath"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/util/vfsutil"
	"github.com/ncruces/go-sqlite3/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// smallDisk has files of up to 1 MiB.
type smallDisk struct{ vfs.VFS }

func (d smallDisk) OpenFilename(name *vfs.Filename, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	f, flags, err := vfsutil.WrapOpenFilename(d.VFS, name, flags)
	return smallFile{f}, flags, err
}

type smallFile struct{ vfs.File }

func (f smallFile) WriteAt(b []byte, at int64) (int, error) {
	if at > 1<<20 {
		return 0, sqlite3.FULL
	}
	return f.File.WriteAt(b, at)
}

// SQLite has the same error for both.
func TestFullDiskIsAFailureAndAFullCounterIsNot(t *testing.T) {
	vfs.Register("small", smallDisk{vfs.Find("os")})
	for query, fails := range map[string]bool{
		"INSERT INTO t (a) VALUES (zeroblob(20000000))":                      true,
		"INSERT OR IGNORE INTO t VALUES (9223372036854775807, 1), (NULL, 2)": false,
	} {
		c, err := Open(filepath.Join(t.TempDir(), "db"), "small")
		require.NoError(t, err)
		require.NoError(t, c.Exec("CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE); INSERT INTO t VALUES (1, 1); BEGIN"))
		assert.Error(t, c.Run(Session{Steps: 1e6}, func(db *sql.DB) error {
			_, err := db.Exec(query)
			return err
		}))
		assert.Equal(t, fails, c.Failure() != nil, query)
		assert.NoError(t, c.Close())
	}
}
