package schedules

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/testmachine"
	"github.com/raft/raft/internal/testing/mutants"
	"github.com/raft/raft/internal/testing/mutants/mutate"
)

var (
	withMutants = flag.Bool("mutants", false, "check that each schedule fails without its fix")
	otherSeeds  = flag.Int("seeds", 0, "also run each schedule with the seeds from 1 to this one")
)

// root is the root of the module, seen from this directory.
const root = "../../../.."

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
	_, switches := mutate.Combine(root, allMutants())
	for _, s := range all {
		t.Run(s.name, func(t *testing.T) {
			require.NotEmpty(t, s.breaks)
			require.NotEmpty(t, s.undo)
			_, err := mutate.Overlay(root, s.mutant(), t.TempDir())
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
	tests := mutate.NewTests(root, t.TempDir(), allMutants())
	for _, s := range all {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			require.NoError(t, tests.Control(t.Context(), s.selection(0)))
			out, passed, err := tests.Run(t.Context(), s.mutant(), s.selection(0))
			require.NoError(t, err)
			if passed {
				const seeds = 500
				out, _, err = tests.Run(t.Context(), s.mutant(), s.selection(seeds))
				require.NoError(t, err)
				t.Fatalf("The schedule passes without its fix. With the seeds up to %d, the result is:\n%s", seeds, out)
			}
			require.Contains(t, out, ` breaks the rule "`+s.breaks+`"`)
			require.NotContains(t, out, "panic: ") // the simulator reports a panic as a broken rule
		})
	}
}

func allMutants() (each []mutants.Mutant) {
	for _, s := range all {
		each = append(each, s.mutant())
	}
	return each
}

// selection selects the test of this schedule, with so many other seeds.
func (s saved) selection(seeds int) mutate.Selection {
	return mutate.Selection{
		Package: "internal/replica/sim/schedules",
		Pattern: "^TestSchedulesPass$/^" + regexp.QuoteMeta(s.name) + "$",
		Flag:    fmt.Sprint("-seeds=", seeds),
	}
}
