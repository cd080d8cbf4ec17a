package mutate_test

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/mutants"
	"github.com/raft/raft/internal/testing/mutants/mutate"
	"github.com/raft/raft/internal/testing/tier"
)

const program = `package main

const base = 10

func sum[T int](ns ...T) (total T) {
	defer func() { total += base }()
	for _, n := range ns {
		total += n
	}
	return
}

func guard() { _ = recover() }

func main() { print(sum(1, 2)) }
`

func TestCombine(t *testing.T) {
	tree := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(tree, "a.go"), []byte(program), 0o600))
	combined, env := mutate.Combine(tree, []mutants.Mutant{
		{Number: "one body", File: "a.go", Old: "+= n", New: "-= n"},
		{Number: "two bodies", File: "a.go", Old: "+= base", New: "*= base", Also: []mutants.Replacement{{File: "a.go", Old: "1, 2", New: "4"}}},
		{Number: "a constant", File: "a.go", Old: "= 10", New: "= 20"},
		{Number: "recover", File: "a.go", Old: "_ = ", New: ""},
		{Number: "missing text", File: "a.go", Old: "product", New: "sum"},
		{Number: "wrong syntax", File: "a.go", Old: "return", New: "}"},
	})
	require.Equal(t, []string{"one body", "two bodies"}, slices.Sorted(maps.Keys(env)))

	t.Run("the environment selects the mutant", func(t *testing.T) {
		tier.Nightly(t)
		binary, err := mutate.Build(t.Context(), tree, combined, t.TempDir(), "a.go")
		require.NoError(t, err)
		for entry, want := range map[string]string{mutate.Off: "13", env["one body"]: "7", env["two bodies"]: "40"} {
			cmd := exec.CommandContext(t.Context(), binary)
			cmd.Env = []string{entry}
			out, err := cmd.CombinedOutput()
			require.NoError(t, err)
			assert.Equal(t, want, string(out), entry)
		}
	})
}
