//go:build unix

package replica_test

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/replica"
)

func TestDiskDataArePrivate(t *testing.T) {
	t.Parallel()
	existing := t.TempDir()
	require.NoError(t, os.Chmod(existing, 0o755))
	m, err := replica.Open(t.Context(), replica.Config{
		ID: 1, Dir: filepath.Join(existing, "new", "data"), Members: map[uint64]string{1: ports.Reserve(t)},
		Tick: tick, Logger: slog.New(slog.DiscardHandler),
	}, Counters{})
	require.NoError(t, err)
	add(t, m, 1)
	require.NoError(t, m.Snapshot(t.Context()))
	require.NoError(t, m.Close())
	require.NoError(t, filepath.Walk(existing, func(path string, info fs.FileInfo, err error) error {
		require.NoError(t, err)
		want := fs.FileMode(0o600)
		if path == existing {
			want = 0o755
		} else if info.IsDir() {
			want = 0o700
		}
		require.Equal(t, want, info.Mode().Perm(), path)
		return nil
	}))
}
