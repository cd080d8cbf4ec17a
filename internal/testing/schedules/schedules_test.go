package schedules

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/mutants"
	"github.com/raft/raft/internal/testing/testmachine"
)

var (
	withMutants = flag.Bool("mutants", false, "check that each schedule fails without its fix")
	otherSeeds  = flag.Int("seeds", 0, "also run each schedule with the seeds from 1 to this one")
)

// root is the root of the module, seen from this directory.
const root = "../../.."

// saved is a run that passes, but breaks a rule if its fix is undone.
type saved struct {
	name     string
	schedule string
	onDisk   bool
	// undo may change only the bodies of functions, so that all mutants fit into one program.
	undo   []mutants.Replacement
	breaks string
}

var all = slices.Concat(ofLibrary, ofSimulator)

func replace(file, old, with string) []mutants.Replacement {
	return []mutants.Replacement{{File: file, Old: old, New: with}}
}

func (s saved) mutant() mutants.Mutant {
	return mutants.Mutant{Number: s.name, Name: s.name, Also: s.undo}
}

func (s saved) withSeed(seed int) saved {
	_, rest, _ := strings.Cut(s.schedule, ",")
	s.schedule = fmt.Sprintf("seed %d,%s", seed, rest)
	return s
}

func (s saved) run(t *testing.T) {
	if s.onDisk {
		machine := testmachine.OnDisk
		machine.Schedule = s.schedule
		machine.Run(t)
		return
	}
	machine := testmachine.InMemory
	machine.Schedule = s.schedule
	machine.Run(t)
}

func TestSchedulesPass(t *testing.T) {
	for _, s := range all {
		t.Run(s.name, func(t *testing.T) {
			s.run(t)
			for seed := range *otherSeeds {
				s.withSeed(seed + 1).run(t)
			}
		})
	}
}

func TestSchedulesHaveMutants(t *testing.T) {
	_, switches := combine()
	for _, s := range all {
		t.Run(s.name, func(t *testing.T) {
			require.NotEmpty(t, s.breaks)
			require.NotEmpty(t, s.undo)
			_, err := mutants.Overlay(root, s.mutant(), t.TempDir())
			require.NoError(t, err)
			require.NotEmpty(t, switches[s.name], "the mutant must change only the bodies of functions")
		})
	}
	require.Equal(t, len(all), len(switches), "each schedule needs a name and a mutant of its own")
}

func TestSchedulesFailWithoutTheirFixes(t *testing.T) {
	if !*withMutants {
		t.Skip("pass -mutants to run it")
	}
	combined, switches := combine()
	program := buildTests(t, combined)
	for _, s := range all {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			out, err := s.runIn(t, program, switches[s.name], 0)
			if err == nil {
				const seeds = 500
				out, _ = s.runIn(t, program, switches[s.name], seeds)
				t.Fatalf("The schedule passes without its fix. With the seeds up to %d, the result is:\n%s", seeds, out)
			}
			require.Contains(t, out, ": "+s.breaks+", in seed ")
			require.NotContains(t, out, "panic: ") // the simulator reports a panic as a broken rule
		})
	}
}

// combine returns one mutant that holds all, and for each name the entry of the environment that turns it on.
func combine() (combined mutants.Mutant, switches map[string]string) {
	var each []mutants.Mutant
	for _, s := range all {
		each = append(each, s.mutant())
	}
	return mutants.Combine(root, each)
}

// buildTests compiles the tests of this package with a mutant.
func buildTests(t *testing.T, m mutants.Mutant) (program string) {
	dir := t.TempDir()
	overlay, err := mutants.Overlay(root, m, dir)
	require.NoError(t, err)
	program = filepath.Join(dir, "mutant.exe")
	out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay="+overlay, "-o", program).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return program
}

// runIn runs the schedule in a program from buildTests.
func (s saved) runIn(t *testing.T, program, mutantSwitch string, seeds int) (output string, err error) {
	only := "-test.run=^TestSchedulesPass$/^" + regexp.QuoteMeta(s.name) + "$"
	cmd := exec.CommandContext(t.Context(), program, only, fmt.Sprint("-seeds=", seeds))
	cmd.Env = append(os.Environ(), mutantSwitch)
	out, err := cmd.CombinedOutput()
	return string(out), err
}
