package mutate_test

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/mutants"
	"github.com/raft/raft/internal/testing/mutants/mutate"
	"github.com/raft/raft/internal/testing/tier"
)

const testsOfProgram = `package main

import ("os"; "testing")

func TestSum(t *testing.T) { if sum(1, 2) != 13 { t.Fail() } }
func TestLong(t *testing.T) { if os.Getenv("RAFTTEST_LONG") != "release" { t.Skip() }; TestSum(t) }
func TestFull(t *testing.T) { if os.Getenv("RAFTTEST_LONG") == "1" { TestSum(t) } }
func TestBlind(t *testing.T) {}
func TestBroken(t *testing.T) { t.Fail() }
func TestSkipped(t *testing.T) { t.Skip() }
func TestExit(t *testing.T) { if sum(1, 2) != 13 { os.Exit(3) } }
`

func TestDetect(t *testing.T) {
	tier.Slow(t)
	t.Setenv("RAFTTEST_LONG", "")
	tree, dir := t.TempDir(), t.TempDir()
	require.NoError(t, os.CopyFS(tree, fstest.MapFS{
		"go.mod":    {Data: []byte("module a\ngo 1.27\n")},
		"a.go":      {Data: []byte(program)},
		"a_test.go": {Data: []byte(testsOfProgram)},
	}))
	minus := mutants.Mutant{Number: "minus", File: "a.go", Old: "+= n", New: "-= n"}
	times := mutants.Mutant{Number: "times", File: "a.go", Old: "+= n", New: "*= n"}
	constant := mutants.Mutant{Number: "constant", File: "a.go", Old: "= 10", New: "= 20"}
	invalid := mutants.Mutant{Number: "invalid", File: "a.go", Old: "= 10", New: "= ten"}
	tests := mutate.NewTests(tree, dir, []mutants.Mutant{minus, times, constant, invalid})
	for _, tt := range []struct {
		mutant           mutants.Mutant
		pattern, by, err string
	}{
		{minus, "Sum", "TestSum", ""},
		{times, "Sum", "TestSum", ""},
		{constant, "Sum", "TestSum", ""},
		{minus, "Long", "TestLong", ""},
		{minus, "Full", "TestFull", ""},
		{minus, "Blind", "", ""},
		{minus, "Broken", "", "without a mutant"},
		{minus, "Skipped", "", "skipped or missing"},
		{minus, "Missing", "", "skipped or missing"},
		{minus, "Exit", "", "without a result"},
		{invalid, "Sum", "", "undefined: ten"},
	} {
		t.Run(tt.mutant.Number+"/"+tt.pattern, func(t *testing.T) {
			by, err := tests.Detect(t.Context(), tt.mutant, ".", tt.pattern)
			assert.Equal(t, tt.by, by)
			if tt.err == "" {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, tt.err)
			}
		})
	}
	programs, err := filepath.Glob(filepath.Join(dir, "*", "*.exe"))
	require.NoError(t, err)
	assert.Len(t, programs, 2, "only the constant needs a build of its own")
}
