package fileread_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/sys/fileread"
)

func TestWholeHasALimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "identity")
	_, err := fileread.WholeAt(path)
	require.ErrorIs(t, err, os.ErrNotExist)

	for _, content := range []string{"", "{}"} {
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		data, err := fileread.WholeAt(path)
		require.NoError(t, err)
		require.Equal(t, content, string(data))
	}

	require.NoError(t, os.Truncate(path, fileread.MaxMetadata+1))
	_, err = fileread.WholeAt(path)
	require.ErrorIs(t, err, fileread.ErrTooLarge)
	require.EqualError(t, err, path+": the input is larger than the limit of 256 MiB: it has 268435457 bytes")
}
