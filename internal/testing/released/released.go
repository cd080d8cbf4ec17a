// Package released gives tests the list of the releases, their sample files, and their source.
package released

import (
	"archive/zip"
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/tier"
)

// Source returns a temporary directory with all files of a commit. It needs git, and the history of the repository.
// A test that asks for another commit than the last release's is a nightly one.
func Source(t *testing.T, commit string) (dir string) {
	t.Helper()
	if commit != Last().Commit {
		tier.Nightly(t)
	}
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		ci.Missing(t, "git finds no repository: ", err)
	}
	data, err := exec.Command("git", "-C", strings.TrimSpace(string(root)), "archive", "--format=zip", commit).Output()
	if err != nil {
		ci.Missing(t, "git does not have commit ", commit, ": ", err)
	}
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	require.NoError(t, err)
	dir = t.TempDir()
	require.NoError(t, os.CopyFS(dir, archive))
	return dir
}
