package memfs_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
)

func TestSeparateDirs(t *testing.T) {
	for separate, want := range map[bool][]string{false: {"above", "file"}, true: {"file"}} {
		files := memfs.New()
		files.SeparateDirs = separate
		for _, name := range []string{"dir/file", "dir/above/file"} {
			_, err := files.Open(name, true)
			require.NoError(t, err)
		}
		require.NoError(t, files.SyncDir("dir"))
		files = files.Clone()
		files.PowerFailure(nil, 0)
		names, err := files.List("dir")
		require.NoError(t, err)
		require.Equal(t, want, names)
	}
}
