package schedules

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/mutants"
	"github.com/raft/raft/internal/testing/mutants/mutate"
)

func TestEachInvariantHasAMutantThatOnlyItDetects(t *testing.T) {
	if !*withMutants {
		t.Skip("pass -mutants to run it")
	}
	mutantOf := map[string]string{
		"checkInstalled": "511a", "checkApplied": "511b", "checkAcknowledged": "511c",
		"checkCalls": "511d", "checkCounts": "511e", "checkModes": "511f",
	}
	var each []mutants.Mutant
	for check, number := range mutantOf {
		m, _ := mutants.ByName(number)
		unchecked := m
		unchecked.Number = "without " + check
		unchecked.Also = replace("internal/replica/engine/invariants.go", "e."+check+"()", "")
		each = append(each, m, unchecked)
	}
	combined, switches := mutate.Combine(root, each)
	require.Len(t, switches, len(each))
	simulator, err := mutate.Build(t.Context(), root, combined, t.TempDir(), "./cmd/raftsim")
	require.NoError(t, err)
	simulate := func(mutantSwitch string) (string, error) {
		cmd := exec.CommandContext(t.Context(), simulator, "run", "-machine", "-seeds=1-50", "-shrink=0", "-out="+os.DevNull)
		cmd.Env = append(os.Environ(), mutantSwitch)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	out, err := simulate(mutate.Off)
	require.NoError(t, err, "without a mutant:\n%s", out)
	for check, number := range mutantOf {
		t.Run(check, func(t *testing.T) {
			out, _ := simulate(switches[number])
			require.Contains(t, out, "engine: broken invariant")
			out, err := simulate(switches["without "+check])
			require.NoError(t, err, out)
		})
	}
}
