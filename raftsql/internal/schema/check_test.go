package schema

import (
	"database/sql"
	"testing"

	"github.com/ncruces/go-sqlite3/driver"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// edited returns a transaction on a small database that a script has changed.
func edited(t testing.TB, script string) *sql.Tx {
	db, err := driver.Open(":memory:")
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	_, err = db.Exec(`CREATE TABLE t (a CHECK (a > 0)); CREATE TABLE u (a); PRAGMA writable_schema = ON; PRAGMA ignore_check_constraints = ON;` +
		script + `; PRAGMA ignore_check_constraints = OFF; PRAGMA writable_schema = RESET`)
	require.NoError(t, err)
	tx, err := db.Begin()
	require.NoError(t, err)
	t.Cleanup(func() { _ = tx.Rollback() })
	return tx
}

// SQLite shows these causes only in its texts. TestOwnBackupIsJudgedByItsStructure has those of checkStructure.
func TestFindingsOfSQLiteAreRecognized(t *testing.T) {
	for script, want := range map[string]struct {
		says      string
		malformed bool
	}{
		"INSERT INTO t VALUES (-1)":                     {says: "break a constraint"},
		"DELETE FROM sqlite_schema WHERE name = 'u'":    {says: "is corrupt:"},
		"UPDATE sqlite_schema SET rootpage = 2":         {says: "is corrupt:"},
		"UPDATE sqlite_schema SET sql = 'CREATE TABLE'": {says: "is corrupt:", malformed: true},
	} {
		err := Check(edited(t, script), false)
		assert.ErrorContains(t, err, want.says, script)
		assert.Equal(t, want.malformed, isMalformedSchema(err), script)
	}
}
