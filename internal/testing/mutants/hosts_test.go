package mutants_test

import (
	"os"
	"os/exec"
	"path"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/mutants"
)

// Each mutant needs a build of its own, so this test runs only those whose names match the regular
// expression in $RAFTTEST_MUTANTS. $RAFTTEST_SEEDS limits the search for each.
func TestFaultsCatchMutantsOfHosts(t *testing.T) {
	if os.Getenv("RAFTTEST_MUTANTS") == "" {
		t.Skip("set RAFTTEST_MUTANTS=. to run it")
	}
	chosen, err := regexp.Compile(os.Getenv("RAFTTEST_MUTANTS"))
	require.NoError(t, err)
	for _, m := range mutants.OfHosts() {
		if !chosen.MatchString(m.Name) {
			continue
		}
		t.Run(m.Name, func(t *testing.T) {
			overlay, err := mutants.Overlay(root, m, t.TempDir())
			require.NoError(t, err)
			test, dir := "TestFaults", "rafttest/internal/clusterfaults"
			caught := regexp.MustCompile(`seed \d+ fails .*|(?m)^panic: .*`)
			if m.Test != "" {
				test, dir = m.Test, path.Dir(m.File)
				caught = regexp.MustCompile("--- FAIL: " + m.Test)
			}
			cmd := exec.CommandContext(t.Context(), "go", "test", "-overlay="+overlay, "-vet=off", "-count=1", "-failfast",
				"-timeout=0", "-run=^"+test+"$", "./"+dir)
			cmd.Dir = root
			out, _ := cmd.CombinedOutput() // the output says more than the exit status
			require.True(t, caught.Match(out), "%s survives, or was not built:\n%s", m.Number, out)
			t.Logf("%s: %s", m.Number, caught.Find(out))
		})
	}
}
