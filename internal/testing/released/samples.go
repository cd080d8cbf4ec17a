package released

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each runs a subtest for a version, and for each later one.
func Each(t *testing.T, since string, test func(*testing.T, Release)) {
	for _, r := range Since(since) {
		t.Run(r.Version, func(t *testing.T) { test(t, r) })
	}
}

// Sample returns the path of a file or directory in testdata that a release has written.
func Sample(t *testing.T, name string) string {
	t.Helper()
	path := filepath.Join("testdata", name)
	_, err := os.Stat(path)
	require.NoError(t, err, "a sample is missing: for a new release, run .ci/samples, and commit its files")
	return path
}

// Expected decodes the values that were saved with the samples of a release.
func Expected[T any](t *testing.T, r Release) (want T) {
	t.Helper()
	text, err := os.ReadFile(Sample(t, r.Commit+".json"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &want))
	return want
}
