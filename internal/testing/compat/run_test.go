package compat

import (
	"encoding/json"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

// The modes of a run, as settings of the environment.
const (
	reporting = "RAFTTEST_REPORT=1"
	quick     = "RAFTTEST_LONG=ci"
	full      = "RAFTTEST_LONG=1"
)

// run is the outcome of go test for one package. The keys of its maps are the names of tests.
type run struct {
	// ends holds "pass", "fail" or "skip", or "run" for a test that has not ended.
	ends map[string]string
	// output has that of the compiler and of the package under "".
	output     map[string]string
	attributes map[string]map[string]string
	// complete: the package has compiled, and neither a panic nor a timeout has ended its tests.
	complete bool
	passed   bool
}

// test runs the tests of a directory.
func (tr tree) test(t *testing.T, dir, mode string, flags ...string) run {
	command := exec.CommandContext(t.Context(), "go", "test", "-json", "-tags=slow", "-trimpath", "-vet=off", "-count=1", "-timeout=15m")
	command.Args = append(command.Args, flags...)
	command.Dir = tr.path(dir)
	command.Env = slices.Concat(command.Environ(), strings.Fields(mode), []string{"GOWORK="})
	output, err := command.CombinedOutput()
	require.NotEmpty(t, output, "go test: %v", err)
	r := parseRun(string(output))
	r.passed = err == nil
	return r
}

func parseRun(output string) run {
	r := run{ends: map[string]string{}, output: map[string]string{}, attributes: map[string]map[string]string{}}
	for line := range strings.Lines(output) {
		var event struct{ Action, Test, Output, Key, Value string }
		if err := json.Unmarshal([]byte(line), &event); err != nil {
			event.Output = line
		}
		if !strings.HasPrefix(event.Output, "=== ") && !strings.HasPrefix(event.Output, "--- PASS") {
			r.output[event.Test] += event.Output
		}
		switch {
		case event.Test == "":
			r.complete = r.complete || event.Output == "PASS\n" || event.Output == "FAIL\n"
		case event.Action == "run":
			r.ends[event.Test] = event.Action
			r.attributes[event.Test] = map[string]string{}
		case event.Action == "attr":
			r.attributes[event.Test][event.Key] = event.Value
		case event.Action == "pass", event.Action == "fail", event.Action == "skip":
			r.ends[event.Test] = event.Action
		}
	}
	return r
}

// with returns the sorted names of the tests that have one of these ends.
func (r run) with(ends ...string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.ends)), func(name string) bool { return !slices.Contains(ends, r.ends[name]) })
}

// passedLeaves returns the tests without subtests that have passed.
func (r run) passedLeaves() []string {
	parents := map[string]bool{}
	for name := range r.ends {
		for i, c := range name {
			if c == '/' {
				parents[name[:i]] = true
			}
		}
	}
	return slices.DeleteFunc(r.with("pass"), func(name string) bool { return parents[name] })
}

// failures returns the output that tells why the run has not passed.
func (r run) failures() string {
	var text strings.Builder
	for _, name := range append(r.with("fail", "run"), "") {
		if r.ends[name] == "run" {
			text.WriteString("--- " + name + " has not ended\n")
		}
		text.WriteString(r.excerpt(name))
	}
	return text.String()
}

// excerpt returns the output of a test without the members' logs. If that is long, it leaves out the middle.
func (r run) excerpt(name string) string {
	const half = 30
	lines := slices.Collect(strings.Lines(r.output[name]))
	lines = slices.DeleteFunc(lines, logLine.MatchString)
	if len(lines) > 2*half {
		lines = slices.Replace(lines, half, len(lines)-half, "...\n")
	}
	return strings.Join(lines, "")
}

var logLine = regexp.MustCompile(`\blevel=(DEBUG|INFO|WARN)\b`)

// exactly returns a pattern for -run or -skip that matches only these tests.
func exactly(names ...string) string {
	var patterns []string
	for _, name := range names {
		patterns = append(patterns, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
	}
	return strings.Join(patterns, "|")
}

// sample returns a module whose package p has one test, TestA.
func sample(t *testing.T, body string) tree {
	tr := tree{dir: t.TempDir()}
	write(t, tr.path("go.mod"), "module sample\ngo 1.27\n")
	write(t, tr.path("p", "a_test.go"), `package p_test; import "testing"; func TestA(t *testing.T) { `+body+` }`)
	return tr
}

func TestRunShowsHowTestsHaveEnded(t *testing.T) {
	tier.Nightly(t)
	for body, want := range map[string]struct {
		complete bool
		leaves   []string
		says     string
	}{
		`t.Run("b/c", (*testing.T).Helper); t.Run("d", (*testing.T).SkipNow)`: {true, []string{"TestA/b/c"}, ""},
		`t.Run("b", (*testing.T).Helper); t.Error("wrong")`:                   {true, []string{"TestA/b"}, "wrong"},
		`panic("broken")`: {false, nil, "panic: broken"},
		`gone()`:          {false, nil, "undefined: gone"},
	} {
		got := sample(t, body).test(t, "p", quick)
		assert.Equal(t, want.complete, got.complete, body)
		assert.Equal(t, want.says == "", got.passed, body)
		assert.ElementsMatch(t, want.leaves, got.passedLeaves(), body)
		assert.Contains(t, got.failures(), want.says)
	}
}
