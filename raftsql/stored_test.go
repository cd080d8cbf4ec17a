package raftsql_test

import (
	"archive/zip"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// Each archive has the directory and a backup of a lone member that has inserted a random number.
func TestStoredDataOpen(t *testing.T) {
	for _, source := range []string{"database", "log", "backup"} {
		t.Run(source, func(t *testing.T) {
			archive, err := zip.OpenReader("testdata/format1.zip")
			require.NoError(t, err)
			defer archive.Close()
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, archive))
			if source == "log" {
				require.NoError(t, os.RemoveAll(filepath.Join(dir, "sqlite")))
			}
			p := newProgram(notes)
			db, err := p.Open(t.Context(), replica.Config{Dir: dir, ID: 1, Members: map[uint64]string{1: "127.0.0.1:0"}})
			require.NoError(t, err)
			defer db.Close()
			if source == "backup" {
				p.must(t, db, "DELETE FROM notes")
				f, err := archive.Open("backup.db")
				require.NoError(t, err)
				require.NoError(t, db.Restore(soon(t), f))
			}
			assert.Equal(t, "7000318481165591109 2026-12-27 04:51:18", read(t, db, "SELECT body FROM notes"))
		})
	}
}
