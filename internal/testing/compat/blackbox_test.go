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
)

// judged lists the directories whose old tests must pass.
var judged = []string{"raftsql", "replica", "raftlog", "protocoltests", "."}

func TestReleaseTests(t *testing.T) {
	old, next := checkOut(t)
	for _, dir := range judged {
		next.takeTests(t, old, dir)
	}
	next.takeDirectory(t, old, "docs")                      // the old tests run the recipes that users copied from the old manual
	next.takeDirectory(t, old, "internal/testing/released") // they have no samples of their own version
	for _, dir := range judged {
		t.Run(dir, func(t *testing.T) {
			t.Parallel()
			list := slices.DeleteFunc(listed(t), func(e exception) bool { return e.dir != dir || e.isWorkload() })
			got := next.testWith(t, dir, list)
			skipped := got.with("skip")
			t.Logf("%d tests of %s pass on %s, with %d exceptions. %d skip themselves at the quick size: %s",
				len(got.passedLeaves()), old.version, next.version, len(list), len(skipped), strings.Join(skipped, " "))
			if !got.passed || len(got.passedLeaves()) == 0 {
				t.Errorf("tests of %s fail on %s:\n%s", old.version, next.version, got.failures())
			}
			for _, e := range next.stale(t, dir, list) {
				t.Errorf("exceptions.txt: %s does not need its exception: %s", e.test, e.change)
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
		if strings.HasSuffix(file.Name.Name, "_test") || dir == "protocoltests" {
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
