package compat

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/released"
)

// judged lists the directories whose old tests must pass.
var judged = []string{"raftsql", "replica", "raftlog", "protocoltests", "."}

func TestReleaseTests(t *testing.T) {
	olds, next := checkOut(t, released.Last().Version)
	old := olds[0]
	for _, dir := range judged {
		next.takeTests(t, old, dir)
	}
	next.takeDirectory(t, old, "docs")           // the old tests run the recipes that users copied from the old manual
	const releases = "internal/testing/released" // the old tests have no samples of their own version
	next.add(t, releases, glob(t, old.path(releases, "releases.txt"))...)
	for _, dir := range judged {
		t.Run(dir, func(t *testing.T) {
			if _, err := os.Stat(old.path(dir)); os.IsNotExist(err) {
				t.Skipf("%s has no such package", old.version)
			}
			t.Parallel()
			list := slices.DeleteFunc(listed(t), func(e exception) bool { return e.version != old.version || e.dir != dir || e.isWorkload() })
			got := next.testWith(t, dir, list)
			skipped := got.with("skip")
			t.Logf("%d tests of %s pass on %s, with %d exceptions. %d skip themselves at the quick size: %s",
				len(got.passedLeaves()), old.version, next.version, len(list), len(skipped), strings.Join(skipped, " "))
			if !got.passed || len(got.passedLeaves()) == 0 {
				t.Errorf("tests of %s fail on %s:\n%s", old.version, next.version, got.failures())
			}
			for _, e := range next.stale(t, dir, list) {
				t.Errorf("exceptions.txt: %s does not need its exception: %s", e.test, e.reason)
			}
		})
	}
}

// takeTests replaces the tests of a directory by the black-box tests of another version.
// It keeps export_test.go, which belongs to the code.
func (tr tree) takeTests(t *testing.T, old tree, dir string) {
	for _, name := range glob(t, tr.path(dir, "*_test.go")) {
		if filepath.Base(name) != "export_test.go" {
			require.NoError(t, os.Remove(name))
		}
	}
	for _, name := range glob(t, old.path(dir, "*_test.go")) {
		if filepath.Base(name) == "mutants_test.go" {
			continue // it quotes the source, so it is no black-box test
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.PackageClauseOnly)
		require.NoError(t, err)
		// In 0.5, the black-box tests of the core need helpers of the other ones.
		whole := dir == "protocoltests" || (old.version == "0.5" && dir == ".")
		if strings.HasSuffix(file.Name.Name, "_test") || whole {
			tr.add(t, dir, name)
		}
	}
	tr.takeDirectory(t, old, filepath.Join(dir, "testdata"))
}

// takeDirectory replaces a directory by that of another version, which may have none.
func (tr tree) takeDirectory(t *testing.T, old tree, dir string) {
	require.NoError(t, os.RemoveAll(tr.path(dir)))
	for _, source := range glob(t, old.path(dir)) {
		require.NoError(t, os.CopyFS(tr.path(dir), os.DirFS(source)))
	}
}
