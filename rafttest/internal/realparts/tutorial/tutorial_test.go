// Package tutorial follows docs/core/database.md: it copies examples/tutorial into a new module, adds
// a state on bbolt or Pebble from testdata, and runs the copied tests.
package tutorial

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
)

func TestTutorialOnBolt(t *testing.T) {
	testTutorial(t, "bolt", "TestBoltServesConcurrentReaders", "TestBoltRewritesMetaPagesBeforeItsFirstCommit")
}

func TestTutorialOnPebble(t *testing.T) {
	race.Skip(t) // Pebble takes minutes to compile for the race detector
	testTutorial(t, "pebble", "TestPebbleNoticesLostTable")
}

// testTutorial takes the prefix of a state's type and files, and the tests in those files.
func testTutorial(t *testing.T, state string, ownTests ...string) {
	library, err := filepath.Abs("../../../..")
	require.NoError(t, err)
	dir := t.TempDir()
	copyFiles(t, dir, filepath.Join(library, "examples/tutorial/*.go"), "testdata/"+state+"*.go", "../go.mod", "../go.sum")
	require.NoError(t, errors.Join(os.Remove(filepath.Join(dir, "store.go")), os.Remove(filepath.Join(dir, "store_test.go"))))
	replace(t, filepath.Join(dir, "state.go"), "return &store{}", "return &"+state+"State{dir: dir}")
	goTool(t, dir, "mod", "edit", "-module=example.com/service", "-replace=github.com/raft/raft="+library)

	required := append(ownTests, "TestProgram", "TestBackupBecomesNewCluster")
	seeds := tier.Size("4", "32")
	args := []string{"test", "-count=1", "-v", "-timeout=1h"}
	if race.Enabled {
		seeds = "1"
		args = append(args, "-race", "-run", strings.Join(required, "|"))
	} else {
		goTool(t, dir, "vet")
		recordRelease(t, dir)
		required = append(required, "TestHistory")
	}
	if os.Getenv("RAFTTEST_SEEDS") == "" {
		t.Setenv("RAFTTEST_SEEDS", seeds)
	}
	output := goTool(t, dir, args...)
	for _, name := range required {
		require.Contains(t, output, "--- PASS: "+name+" ")
	}
}

// recordRelease records the first release, as the guide says. That run always fails.
func recordRelease(t *testing.T, dir string) {
	cmd := exec.CommandContext(t.Context(), "go", "test", "-run", "TestHistory")
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "GOWORK=off", "RAFTTEST_RECORD=v1", "RAFTTEST_SEEDS=0")
	output, _ := cmd.CombinedOutput()
	require.Contains(t, string(output), "commit it")
}

func copyFiles(t *testing.T, dir string, patterns ...string) {
	for _, pattern := range patterns {
		names, err := filepath.Glob(pattern)
		require.NoError(t, err)
		require.NotEmpty(t, names, pattern)
		for _, name := range names {
			content, err := os.ReadFile(name)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(filepath.Join(dir, filepath.Base(name)), content, 0o600))
		}
	}
}

func replace(t *testing.T, name, from, to string) {
	content, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(content), from))
	require.NoError(t, os.WriteFile(name, []byte(strings.Replace(string(content), from, to, 1)), 0o600))
}

func goTool(t *testing.T, dir string, args ...string) string {
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "GOWORK=off")
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	return string(output)
}
