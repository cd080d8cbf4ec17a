package mutate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"github.com/raft/raft/internal/testing/mutants"
)

// Tests runs Go tests with mutants. It builds the tests of a package once for all mutants that Combine accepts.
// It is safe for concurrent use.
type Tests struct {
	root, dir string
	combined  mutants.Mutant
	switches  map[string]string

	mu       sync.Mutex
	programs map[build]func() (string, error)
	controls map[Selection]func() error
}

// build identifies a test program. The mutant is empty for the combined program.
type build struct{ mutant, pkg string }

// Selection describes one run of a test program.
type Selection struct {
	// Package is a directory, relative to the root. Pattern is the value of -test.run.
	Package, Pattern string
	// Full gives the tests their full size. Slow and long tests run in either case.
	Full bool
	// Flag, if set, is a further argument of the program.
	Flag string
}

// NewTests prepares for these mutants. It writes its files into dir, which must exist and must not be below root.
func NewTests(root, dir string, all []mutants.Mutant) *Tests {
	combined, switches := Combine(root, all)
	return &Tests{
		root: root, dir: dir, combined: combined, switches: switches,
		programs: map[build]func() (string, error){}, controls: map[Selection]func() error{},
	}
}

var (
	passedTest = regexp.MustCompile(`(?m)^--- PASS: `)
	failedTest = regexp.MustCompile(`--- FAIL: (\S+)`)
)

// Detect returns the name of a test that matches the pattern and fails with m, or "" if m survives.
// It tries the small size first, which is enough for most mutants. At each size, it begins with Control.
func (t *Tests) Detect(ctx context.Context, m mutants.Mutant, pkg, pattern string) (test string, err error) {
	for _, full := range []bool{false, true} {
		s := Selection{Package: pkg, Pattern: pattern, Full: full}
		if err := t.Control(ctx, s); err != nil {
			return "", err
		}
		out, passed, err := t.Run(ctx, m, s)
		if err != nil {
			return "", err
		}
		if failure := failedTest.FindStringSubmatch(out); failure != nil {
			return failure[1], nil
		}
		if !passed {
			return "", fmt.Errorf("mutants: %s: the tests of %s ended without a result:\n%s", m.Name, pkg, out)
		}
	}
	return "", nil
}

// Control returns an error if, without a mutant, a selected test fails or none runs. It runs each selection only once.
func (t *Tests) Control(ctx context.Context, s Selection) error {
	t.mu.Lock()
	if t.controls[s] == nil {
		t.controls[s] = sync.OnceValue(func() error { return t.control(ctx, s) })
	}
	result := t.controls[s]
	t.mu.Unlock()
	return result()
}

func (t *Tests) control(ctx context.Context, s Selection) error {
	out, passed, err := t.run(ctx, t.combined, Off, s)
	switch {
	case err != nil:
		return err
	case !passed:
		return fmt.Errorf("mutants: %s fails in %s without a mutant:\n%s", s.Pattern, s.Package, out)
	case !passedTest.MatchString(out):
		return fmt.Errorf("mutants: %s is skipped or missing in %s:\n%s", s.Pattern, s.Package, out)
	}
	return nil
}

// Run runs the selected tests with m, until one fails. An error means that they could not be built or run.
func (t *Tests) Run(ctx context.Context, m mutants.Mutant, s Selection) (output string, passed bool, err error) {
	if entry, isCombined := t.switches[m.Number]; isCombined {
		return t.run(ctx, t.combined, entry, s)
	}
	return t.run(ctx, m, Off, s)
}

func (t *Tests) run(ctx context.Context, m mutants.Mutant, mutantSwitch string, s Selection) (output string, passed bool, err error) {
	program, err := t.program(ctx, m, s.Package)
	if err != nil {
		return "", false, err
	}
	tier := "RAFTTEST_LONG=release"
	if s.Full {
		tier = "RAFTTEST_LONG=1"
	}
	cmd := exec.CommandContext(ctx, program, "-test.v", "-test.failfast", "-test.timeout=10m", "-test.run="+s.Pattern)
	cmd.Args = append(cmd.Args, strings.Fields(s.Flag)...)
	cmd.Dir = filepath.Join(t.root, s.Package)
	cmd.Env = append(cmd.Environ(), mutantSwitch, tier)
	out, err := cmd.CombinedOutput()
	if _, failed := errors.AsType[*exec.ExitError](err); failed {
		return string(out), false, ctx.Err()
	}
	return string(out), err == nil, err
}

// program returns the path of a package's test program, and builds it at the first call.
func (t *Tests) program(ctx context.Context, m mutants.Mutant, pkg string) (string, error) {
	b := build{mutant: m.Number, pkg: pkg}
	t.mu.Lock()
	if t.programs[b] == nil {
		t.programs[b] = sync.OnceValues(func() (string, error) {
			dir, err := os.MkdirTemp(t.dir, "tests-")
			if err != nil {
				return "", err
			}
			return compile(ctx, t.root, m, dir, "./"+pkg, "test", "-c", "-tags=slow", "-vet=off")
		})
	}
	result := t.programs[b]
	t.mu.Unlock()
	return result()
}

// DetectByName reports whether the test that m names detects it.
func (t *Tests) DetectByName(ctx context.Context, m mutants.Mutant) (detected bool, err error) {
	pkg, err := m.TestPackage(t.root)
	if err != nil {
		return false, err
	}
	test, err := t.Detect(ctx, m, pkg, "^"+m.Test+"$")
	return test != "", err
}
