package former_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/replica"
)

func backup(t *testing.T, db *raftsql.DB) *bytes.Buffer {
	var b bytes.Buffer
	require.NoError(t, db.Member().Backup(soon(t), &b))
	return &b
}

// edited returns a file after plain SQLite has run a script on it. That connection stays open.
func edited(t *testing.T, content []byte, script string) *os.File {
	path := filepath.Join(t.TempDir(), "own.db")
	require.NoError(t, os.WriteFile(path, content, 0o600))
	c, err := sqlite3.Open(path)
	require.NoError(t, err)
	require.NoError(t, c.Exec(script))
	f, err := os.Open(path)
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = f.Close(), c.Close() })
	return f
}

const oneNote = notes + "; INSERT INTO notes (body) VALUES ('own');"

func TestRestoreTakesAnExistingDatabase(t *testing.T) {
	const stars = "ALTER TABLE notes ADD stars DEFAULT 3;"
	p := newProgram(notes, stars)
	p.onCalls(t, func(t *testing.T, c *cluster) {
		for name, script := range map[string]string{
			"of the first version": oneNote,
			"of the last version":  oneNote + stars,
			"in WAL mode":          "PRAGMA journal_mode = WAL;" + oneNote + "PRAGMA wal_checkpoint(TRUNCATE)",
			"with other settings":  "PRAGMA page_size = 65536; PRAGMA encoding = 'UTF-16'; PRAGMA auto_vacuum = FULL;" + oneNote + "ANALYZE",
			"with other tables":    oneNote + `CREATE TABLE "x""y" ("a b" COLLATE NOCASE, c AS (1), PRIMARY KEY ("a b" DESC)) WITHOUT ROWID; INSERT INTO "x""y" VALUES (1)`,
		} {
			require.NoError(t, c.DB(2).Restore(soon(t), edited(t, nil, script)), name)
			p.must(t, c.DB(1), "INSERT INTO notes (body) VALUES ('new')")
			assert.Equal(t, "own3 new3", read(t, c.DB(3), "SELECT body || stars FROM notes ORDER BY id"), name)
			require.NoError(t, c.DB(1).Member().Verify(soon(t)), name)
			require.NoError(t, c.DB(2).Restore(soon(t), edited(t, backup(t, c.DB(3)).Bytes(), "UPDATE notes SET stars = id")), name)
			assert.Equal(t, "1 2", read(t, c.DB(1), "SELECT stars FROM notes"), name)
		}
		files, err := filepath.Glob(filepath.Join(c.Dir(2), "sqlite", "state-*"))
		require.NoError(t, err)
		assert.Len(t, files, 3, "one database with its log and index")
	})
}

func TestRestoreRefusesBadInput(t *testing.T) {
	p := newProgram(notes)
	p.onCalls(t, func(t *testing.T, c *cluster) {
		p.must(t, c.DB(1), "INSERT INTO notes (body) VALUES ('kept')")
		good := backup(t, c.DB(1)).Bytes()
		plain, err := io.ReadAll(edited(t, nil, oneNote))
		require.NoError(t, err)
		for why, input := range map[string]io.Reader{
			"empty":                   strings.NewReader(""),
			"not a database":          strings.NewReader(oneNote),
			"ends after":              bytes.NewReader(good[:len(good)/2]),
			"checksum":                bytes.NewReader(bytes.ReplaceAll(good, []byte("kept"), []byte("lost"))),
			"database is damaged":     bytes.NewReader(bytes.Replace(plain, []byte("own"), []byte("now"), 1)),
			"may hold changes":        edited(t, plain, "PRAGMA journal_mode = WAL; DELETE FROM notes"),
			"no tables":               io.MultiReader(edited(t, nil, "PRAGMA journal_mode = WAL;"+oneNote)),
			"newer schema":            edited(t, good, "INSERT INTO raftsql_migrations VALUES (2, '')"),
			"newer version":           edited(t, good, "UPDATE raftsql_state SET format = 2"),
			"was edited":              edited(t, good, "UPDATE raftsql_migrations SET text = ''"),
			"lacks column notes.body": edited(t, nil, "CREATE TABLE notes (other)"),
			"2^63-1":                  edited(t, plain, "UPDATE notes SET id = 9223372036854775807"),
		} {
			err := c.DB(2).Restore(soon(t), input)
			assert.ErrorIs(t, err, replica.ErrNoEffect, why)
			assert.ErrorContains(t, err, why)
		}
		assert.Equal(t, "kept", read(t, c.DB(3), "SELECT body FROM notes"))
	})
}

func TestStalledBackupHoldsUpNothing(t *testing.T) {
	p := newProgram(oneNote)
	p.onCalls(t, func(t *testing.T, c *cluster) {
		from, to := io.Pipe()
		db := c.DB(1)
		go func() { to.CloseWithError(db.Member().Backup(t.Context(), to)) }()
		first := make([]byte, 10)
		_, err := io.ReadFull(from, first)
		require.NoError(t, err)
		p.must(t, db, "DELETE FROM notes")
		require.NoError(t, db.Member().Snapshot(soon(t)))
		require.NoError(t, db.Restore(soon(t), backup(t, db)))
		require.NoError(t, p.restart(t, c, 1).Restore(soon(t), io.MultiReader(bytes.NewReader(first), from)))
		assert.Equal(t, "own", read(t, c.DB(2), "SELECT body FROM notes"))
	})
}
