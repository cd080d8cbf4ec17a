//go:build unix

package raftsql_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/replica"
)

func TestDeletedDirectoryLeavesABackup(t *testing.T) {
	t.Parallel()
	open := func(dir string) *raftsql.DB {
		db, err := raftsql.New("CREATE TABLE files (body BLOB)").Open(t.Context(), replica.Config{
			ID: 1, Dir: dir, Members: map[uint64]string{1: "127.0.0.1:0"}, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		})
		require.NoError(t, err)
		t.Cleanup(func() { _ = db.Close() }) // it may fail to store its checkpoint
		return db
	}
	const insert = "INSERT INTO files VALUES (randomblob(200000))"
	dir := filepath.Join(t.TempDir(), "data")
	db := open(dir)
	run(t, db.SQL(), insert)
	_ = os.RemoveAll(dir) // it fails if the member creates a file meanwhile
	require.NoError(t, os.RemoveAll(dir))
	rows, err := 0, error(nil)
	for ; err == nil && rows < 100; rows++ {
		err = try(soon(t), db.SQL(), insert)
	}
	require.ErrorIs(t, err, replica.ErrFull)
	require.ErrorIs(t, err, replica.ErrNoEffect)
	require.True(t, db.Member().Status().FilesMissing)
	require.ErrorIs(t, db.Member().Snapshot(soon(t)), raftlog.ErrMissing)

	var saved bytes.Buffer
	require.NoError(t, db.Member().Backup(soon(t), &saved))
	restored := open(t.TempDir())
	require.NoError(t, restored.Restore(soon(t), &saved))
	require.Equal(t, strconv.Itoa(rows), query(t, restored.SQL(), "SELECT count(*) FROM files"))
}
