package main

import (
	"bufio"
	"bytes"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

// asProgram is an environment variable. If it is set, the test binary runs main instead of tests.
const asProgram = "RAFTSIM_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

func program(t *testing.T, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	var out, err bytes.Buffer
	status = run(t.Context(), args, &out, &err)
	return status, out.String(), err.String()
}

func TestUsageErrors(t *testing.T) {
	for _, tt := range []struct {
		args string
		says string
	}{
		{"walk", `there is no command "walk"; raftsim -h lists them`},
		{"run -seed x", `"x" for flag -seed: want a number from 0 to 18446744073709551615; see raftsim run -h`},
		{"run -seed -1", `"-1" for flag -seed: want a number from 0 to`},
		{"run -members x", `"x" for flag -members: want a number, such as 3`},
		{"run -for 60", `"60" for flag -for: want a duration, such as 90s or 5m`},
		{"help walk", `there is no command "walk"; raftsim -h lists them`},
		{"run -speed 3", "flag provided but not defined: -speed; see raftsim run -h"},
		{"run 7", `unexpected argument "7"; see raftsim run -h`},
		{"run -seed 1 -seeds 1-2", "give one of them"},
		{"run -seeds 5-4", "the last seed, 4, is lower than the first, 5"},
		{"run -seeds a-b", "want a seed (7), a range (1-1000)"},
		{"run -seeds 1-", "say for how long, as in -for 60s"},
		{"run -for 0s", "-for must be positive"},
		{"run -members 0", "a cluster has 1 to 9"},
		{"run -members 10", "a cluster has 1 to 9"},
		{"run -time -1s", "-time must be positive"},
		{"run -parallel 0", "-parallel must be at least 1"},
		{"run -failures 0", "-failures must be at least 1"},
		{"run -faults cash", `there is no fault "cash"; there are drop duplicate`},
		{"run -faults drop=lots", `drop: "lots" is not a rate`},
		{"run -faults drop=-1", `drop: must be from 0 to 1, but is -1; see raftsim run -h`},
		{"run -faults drop=2", `drop: must be from 0 to 1, but is 2`},
		{"run -faults drop=NaN", `drop: must be from 0 to 1, but is NaN`},
		{"run -faults crash=1001", `crash: must be from 0 to 1000, but is 1001`},
		{"run -faults drift=1", `drift: must be at least 0 and less than 1, but is 1`},
		{"run -faults delay=-5ms", `delay: must not be negative, but is -5ms`},
		{"run -faults delay=5", `delay: "5" is not a duration, such as 20ms`},
		{"run -faults uneven=1", "uneven: this fault is either on or off"},
		{"run -faults -drop=1", "turns a fault off and also gives it a rate"},
		{"mutants -only 99", `there is no broken copy "99"`},
		{"mutants -only 1 -others", "-only names the copies"},
		{"mutants -seeds 0", "-seeds must be at least 1"},
		{"mutants -seeds 5 -for 1s", "takes the place of -for"},
		{"mutants -part log", "want core or replica"},
		{"mutants -only 1 -part replica", "has none of these copies"},
		{"mutants -for 0s", "-for must be positive"},
		{"mutants -root testdata-that-is-not-there", "is not the source of"},
	} {
		t.Run(tt.args, func(t *testing.T) {
			status, stdout, stderr := program(t, strings.Fields(tt.args)...)
			assert.Equal(t, exitUsage, status)
			assert.Empty(t, stdout)
			assert.Contains(t, stderr, tt.says)
			assert.Equal(t, 1, strings.Count(stderr, "\n"), "the error takes one line")
		})
	}
	status, _, stderr := program(t)
	assert.Equal(t, exitUsage, status)
	assert.Equal(t, string(usage), stderr)
}

func TestHelpFitsOnAScreen(t *testing.T) {
	helps := [][]string{{"-h"}, {"replay", "7", "-h"}}
	for name := range commands() {
		helps = append(helps, []string{name, "-h"})
		assert.Contains(t, usage, "\n  raftsim "+name)
	}
	for _, args := range helps {
		status, stdout, stderr := program(t, args...)
		if len(args) == 2 {
			_, same, _ := program(t, "help", args[0])
			assert.Equal(t, stdout, same, "help %s", args[0])
		}
		assert.Equal(t, exitPass, status)
		assert.Empty(t, stderr)
		assert.LessOrEqual(t, strings.Count(stdout, "\n"), 40, "%v", args)
		for line := range strings.Lines(stdout) {
			assert.LessOrEqual(t, len(line), 90, line)
		}
	}
}

func process(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), self, args...)
	cmd.Env = append(os.Environ(), asProgram+"=1", "GORACE=atexit_sleep_ms=0")
	return cmd
}

func TestRunReportsResultsAfterSignal(t *testing.T) {
	tier.Long(t)
	if runtime.GOOS == "windows" {
		t.Skip("Go cannot send these signals to a process on Windows")
	}
	for _, signal := range []os.Signal{os.Interrupt, syscall.SIGTERM} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			cmd := process(t, "run", "-seeds", "1-1000000", "-parallel", "1")
			var stdout bytes.Buffer
			cmd.Stdout = &stdout
			stderr, err := cmd.StderrPipe()
			require.NoError(t, err)
			require.NoError(t, cmd.Start())
			// Interrupt the program when a line of progress shows that it has results to report.
			for lines := bufio.NewScanner(stderr); lines.Scan(); {
				if !strings.HasPrefix(lines.Text(), "0/") {
					break
				}
			}
			require.NoError(t, cmd.Process.Signal(signal))
			require.NoError(t, cmd.Wait())
			assert.Regexp(t, `\nstopped after [0-9]+ runs? of 1000000: no rule was broken( in them, but 1 had not ended)?\n$`, stdout.String())
			assert.Contains(t, stdout.String(), "events/s per core")
		})
	}
}

// In this run, a worker sends to the same host before and after a fetch, within one step.
func TestRunMachineKeepsFramesIntactAcrossAFetch(t *testing.T) {
	tier.Slow(t)
	status, stdout, stderr := program(t, "run", "-machine", "-seed", "17987000149", "-shrink", "0", "-out", t.TempDir())
	require.Equal(t, exitPass, status, stdout+stderr)
}
