package compat

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/released"
)

const (
	root        = "../../.."
	workingTree = "the working tree"
)

var (
	judging       = flag.Bool("judge", false, "let the last release judge the working tree")
	workloadsFlag = flag.String("workloads", "", "a pattern for the workloads to run, such as TestReport/import/^5$")
)

// tree is a temporary copy of a version.
type tree struct {
	version, dir string
	// paths adapts the files that the tree gets from the other version. It may be nil.
	paths *strings.Replacer
}

func (tr tree) adapt(text string) string {
	if tr.paths == nil {
		return text
	}
	return tr.paths.Replace(text)
}

// checkOut returns the last release and the working tree.
func checkOut(t *testing.T) (old, next tree) {
	if !*judging {
		t.Skip("run .ci/long last-release")
	}
	t.Parallel()
	return releasedTree(t), presentTree(t)
}

func releasedTree(t *testing.T) tree {
	last := released.Last()
	return tree{version: last.Version, dir: released.Source(t, last.Commit), paths: pathsOfRelease()}
}

// presentTree includes the changes that are not committed.
func presentTree(t *testing.T) tree {
	names, err := exec.Command("git", "-C", root, "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	require.NoError(t, err)
	present := tree{version: workingTree, dir: t.TempDir()}
	for name := range strings.SplitSeq(strings.TrimSuffix(string(names), "\x00"), "\x00") {
		source := filepath.Join(root, name)
		if _, err := os.Stat(source); !os.IsNotExist(err) {
			present.add(t, filepath.Dir(name), source)
		}
	}
	present.paths = pathsOfPresent()
	return present
}

func (tr tree) path(parts ...string) string { return filepath.Join(tr.dir, filepath.Join(parts...)) }

// add copies files into a directory of the tree.
func (tr tree) add(t *testing.T, dir string, sources ...string) {
	for _, source := range sources {
		write(t, tr.path(tr.adapt(dir), filepath.Base(source)), tr.adapt(read(t, source)))
	}
}

// install replaces a directory of the tree by the files of the working tree that match the patterns.
func (tr tree) install(t *testing.T, dir string, patterns ...string) {
	require.NoError(t, os.RemoveAll(tr.path(tr.adapt(dir))))
	for _, pattern := range patterns {
		sources := glob(t, filepath.Join(root, pattern))
		require.NotEmpty(t, sources, pattern)
		tr.add(t, dir, sources...)
	}
}

// checkOutForJudges gives the last release the present helpers for seeds.
func checkOutForJudges(t *testing.T) (old, next tree) {
	old, next = checkOut(t)
	old.install(t, "internal/testing/tier", "internal/testing/tier/*.go")
	return old, next
}

func glob(t *testing.T, pattern string) []string {
	names, err := filepath.Glob(pattern)
	require.NoError(t, err)
	return names
}

func read(t *testing.T, name string) string {
	data, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(data)
}

func write(t *testing.T, name, text string) {
	require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
}
