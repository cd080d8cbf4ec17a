package main

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/databases"
	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/tier"
)

func TestMain(m *testing.M) {
	child.Serve(&databases.Site{})
	m.Run()
}

func TestAllScenariosRun(t *testing.T) {
	tier.Long(t)
	if _, err := databases.FindPostgres(databases.DebianPrograms); err != nil {
		ci.Missing(t, err)
	}
	dir, err := os.MkdirTemp("", "compare-test-") // the user postgres may not enter t.TempDir
	require.NoError(t, err)
	defer os.RemoveAll(dir)
	require.NoError(t, os.Chmod(dir, 0o755))

	self, err := os.Executable()
	require.NoError(t, err)
	var out strings.Builder
	require.NoError(t, run(t.Context(), []string{"-rounds=1", "-time=30ms", "-dir", dir, "-beside", self}, &out, t.Output()))
	for _, s := range databases.Scenarios {
		require.Regexp(t, s.String()+"(.* /s){4}", out.String())
	}
	require.NoError(t, os.Remove(dir), "the run leaves no files")
}

func TestMistakesAreExplained(t *testing.T) {
	for argument, want := range map[string]string{
		"-postgres=" + t.TempDir(): "apt-get install postgresql",
		"-run=none":                "see -list",
		"-run=(":                   "-run: error parsing",
		"-rounds=0":                "must be positive",
		"-time=0":                  "must be positive",
		"web":                      "choose scenarios with -run",
	} {
		require.ErrorContains(t, run(t.Context(), []string{argument}, io.Discard, io.Discard), want, argument)
	}
}
