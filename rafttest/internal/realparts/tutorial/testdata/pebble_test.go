package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each start moves the earlier writes to a table. A flipped bit at the end of the MANIFEST drops the last such table.
func TestPebbleNoticesLostTable(t *testing.T) {
	dir := t.TempDir()
	for index, name := range []string{"a", "b"} {
		s := &pebbleState{dir: dir}
		_, err := s.Load()
		require.NoError(t, err)
		_, err = s.Apply([]byte(name + "=1"))
		require.NoError(t, err)
		require.NoError(t, s.Commit(position{Index: uint64(index + 1)}))
		require.NoError(t, s.Close())
	}
	manifests, err := filepath.Glob(filepath.Join(dir, "state", "MANIFEST-*"))
	require.NoError(t, err)
	newest := manifests[len(manifests)-1]
	data, err := os.ReadFile(newest)
	require.NoError(t, err)
	data[len(data)-10] ^= 1
	require.NoError(t, os.WriteFile(newest, data, 0o600))

	_, err = (&pebbleState{dir: dir}).Load()
	require.ErrorContains(t, err, "has lost writes")
}
