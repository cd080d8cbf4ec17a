package program_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/rafttest/internal/program"
)

// outputVariable has the output directory in the child processes of TestCheckWritesPagesOnRequest.
const outputVariable = "RAFTTEST_OUTPUT"

// checkInChild runs the subtests, most of which fail.
func checkInChild(t *testing.T, dir string) {
	failing := func(t *testing.T) {
		start := func(rafttest.Server) (rafttest.Process, error) { return rafttest.Process{}, errors.New("no room") }
		rafttest.Program{Start: start}.Check(t, 1)
		t.Log("Check has returned")
	}
	t.Run("fails", func(t *testing.T) {
		for _, name := range []string{"a?", "a*"} { // equal as names of files
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				failing(t)
			})
		}
	})
	t.Run("passes", func(t *testing.T) {
		cfg := callerWith(nil)
		rafttest.Program{Workload: (*rafttest.Workload)(cfg.Workload), Only: "none", Start: func(s rafttest.Server) (rafttest.Process, error) {
			p, err := cfg.Start(program.Server(s))
			return rafttest.Process(p), err
		}}.Check(t, 1)
	})
	t.Run("noFile", func(t *testing.T) {
		require.NoError(t, os.Mkdir(filepath.Join(t.ArtifactDir(), "seed-0.html"), 0o700))
		failing(t)
	})
	t.Run("noDirectory", func(t *testing.T) {
		artifacts := filepath.Join(dir, "_artifacts")
		require.NoError(t, os.Remove(artifacts))
		require.NoError(t, os.WriteFile(artifacts, nil, 0o600))
		failing(t)
	})
}

func TestCheckWritesPagesOnRequest(t *testing.T) {
	if dir := os.Getenv(outputVariable); dir != "" {
		checkInChild(t, dir)
		return
	}
	const failure = `(?s)rule Recovery: member \d cannot start: no room.*set Program.Seed to 0.*`
	for _, tt := range []struct {
		subtest, artifacts, want string
		pages                    int
	}{
		{"fails", "false", failure + "add -artifacts to go test", 0},
		{"fails", "true", failure + "this run as a web page", 2},
		{"passes", "true", "^PASS", 0},
		{"noFile", "true", failure + "cannot write the web page of this run: open .*seed-0.html", 0},
		{"noDirectory", "true", failure + "ArtifactDir: .*_artifacts", 0},
	} {
		dir := t.TempDir()
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$/"+tt.subtest,
			"-test.artifacts="+tt.artifacts, "-test.outputdir="+dir)
		cmd.Env = append(os.Environ(), outputVariable+"="+dir)
		out, err := cmd.CombinedOutput()
		assert.Equal(t, tt.subtest == "passes", err == nil, "%s", out)
		assert.Regexp(t, tt.want, string(out))
		assert.NotContains(t, string(out), "Check has returned")

		var named, written []string
		for _, match := range regexp.MustCompile(`run as a web page: (.*)`).FindAllStringSubmatch(string(out), -1) {
			named = append(named, match[1])
		}
		require.NoError(t, filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
			if err == nil && !d.IsDir() && strings.HasSuffix(path, ".html") {
				written = append(written, path)
			}
			return err
		}))
		assert.Len(t, written, tt.pages)
		assert.ElementsMatch(t, written, named)
		for _, path := range written {
			html, err := os.ReadFile(path)
			require.NoError(t, err)
			assert.Regexp(t, `<title>TestCheck.*/fails/a., seed 0: Recovery</title>`, string(html))
		}
	}
}
