package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raft/raft/internal/testing/mutants"
	"github.com/raft/raft/rafttest"
)

// brokenCopy describes a copy of the library into which a fault was built on purpose.
type brokenCopy struct {
	Number   string   `json:"number"`
	Name     string   `json:"name"`
	File     string   `json:"file,omitempty"`
	Change   string   `json:"change"`
	Expected []string `json:"expected"`
	// HeldOut means that the checks were written without knowledge of this fault.
	HeldOut bool `json:"held_out,omitempty"`
}

func describeCopy(m mutants.Mutant) brokenCopy {
	return brokenCopy{Number: m.Number, Name: m.Name, File: m.File, Change: m.Change, Expected: m.Expected, HeldOut: m.HeldOut()}
}

// kill is the result of testing a broken copy.
type kill struct {
	brokenCopy
	// By is the subcommand that found the fault, run or explore. It is empty if neither did.
	By     string `json:"by,omitempty"`
	Rule   string `json:"rule,omitempty"`
	Detail string `json:"detail,omitempty"`
	Seed   uint64 `json:"seed,omitempty"`
	// Runs is the number of seeds simulated until the fault was found, Seconds the time they took.
	Runs    uint64  `json:"runs"`
	Seconds float64 `json:"seconds"`
	// Actions is the number of actions in the failing run, and Shrunk their number after shrinking.
	Actions int `json:"actions,omitempty"`
	Shrunk  int `json:"shrunk,omitempty"`
	// Explored is what raftsim explore found, or nil if it found nothing.
	Explored     *explored `json:"explored,omitempty"`
	BuildSeconds float64   `json:"build_seconds"`
	// FalseAlarms are failing seeds that were ignored, because the correct library fails them too.
	FalseAlarms []uint64 `json:"false_alarms,omitempty"`
	// Problem is the reason why the broken copy could not be tested, or empty.
	Problem string `json:"problem,omitempty"`
}

// explored describes the shortest way to break a rule in a model, as found by raftsim explore.
type explored struct {
	Model   string  `json:"model"`
	Rule    string  `json:"rule"`
	Actions int     `json:"actions"`
	States  uint64  `json:"states"`
	Seconds float64 `json:"seconds"`
}

func (k *kill) noticed() bool { return k != nil && k.By != "" }

const (
	simulatorPackage = "./cmd/raftsim"
	// interruptTimeout is how long a simulator may still run after it was interrupted.
	interruptTimeout = 30 * time.Second
)

// killAll tests the chosen broken copies of the library one by one.
func (f *mutantFlags) killAll(ctx context.Context, std streams) (*killTable, error) {
	table := &killTable{Command: f.command, Machine: describeMachine(), Limit: f.limit.Seconds(), ExploreLimit: f.explored.Seconds(), Parallel: f.parallel}
	show := newProgress(std.err)
	for i, m := range f.chosen {
		if ctx.Err() != nil {
			std.complainf("stopped after %d of %d copies\n", i, len(f.chosen))
			return table, nil
		}
		show.show(0, fmt.Sprintf("%d/%d %s %s ...", i+1, len(f.chosen), m.Number, m.Name))
		k := kill{brokenCopy: describeCopy(m)}
		if err := f.judge(ctx, m, &k); err != nil && ctx.Err() == nil {
			k.Problem = err.Error()
		}
		show.clear()
		if ctx.Err() == nil || k.noticed() {
			table.Kills = append(table.Kills, k)
			std.complainf("%d/%d %s\n", i+1, len(f.chosen), k.line())
		}
	}
	if f.control == 0 || ctx.Err() != nil {
		return table, nil
	}
	std.complainf("now the library as it is, %d seeds\n", f.control)
	table.Control = &kill{brokenCopy: brokenCopy{Name: "control", Change: "Nothing."}}
	return table, f.inCopy(ctx, mutants.Mutant{Name: "control"}, func(binary, dir string) error {
		return f.simulate(ctx, binary, dir, table.Control, "-seeds", fmt.Sprintf("1-%d", f.control))
	})
}

// judge builds a broken copy of the library. Then simulator and explorer search for its fault.
func (f *mutantFlags) judge(ctx context.Context, m mutants.Mutant, k *kill) error {
	begin := time.Now()
	return f.inCopy(ctx, m, func(binary, dir string) error {
		k.BuildSeconds = time.Since(begin).Seconds()
		if err := f.search(ctx, binary, dir, k, m); err != nil || m.OfReplica() || (k.HeldOut && k.noticed()) {
			// Skip the explorer in two cases: the fault is outside package raft, which is all that
			// the explorer tests; or the fault is held out, and the simulator has already found it.
			return err
		}
		return f.explore(ctx, binary, dir, k)
	})
}

// search simulates a broken copy of the library until a rule is broken or the time is up. It
// skips seeds in which the correct library breaks a rule, too.
func (f *mutantFlags) search(ctx context.Context, binary, dir string, k *kill, m mutants.Mutant) error {
	runs := spec{members: m.Members}
	var flags []string
	if m.Members != 0 {
		flags = append(flags, "-members", strconv.Itoa(m.Members))
	}
	if m.Faults != "" {
		if err := runs.faults.Set(m.Faults); err != nil {
			return err
		}
		flags = append(flags, "-faults", m.Faults)
	}
	for first := uint64(1); ; {
		left := f.limit - time.Duration(k.Seconds*float64(time.Second))
		args := append([]string{"-seeds", fmt.Sprintf("%d-", first), "-for", left.String()}, flags...)
		simulate := runs.simulate
		if m.OfReplica() {
			args, simulate = append(args, "-machine"), simulateMachine
		}
		err := f.simulate(ctx, binary, dir, k, args...)
		if err != nil || !k.noticed() || k.Seed == 0 {
			return err
		}
		o, err := simulate(k.Seed, nil)
		if err != nil || o.Violation == nil {
			return err
		}
		k.FalseAlarms = append(k.FalseAlarms, k.Seed)
		first = k.Seed + 1
		k.By, k.Rule, k.Detail, k.Seed = "", "", "", 0
		if k.Seconds >= f.limit.Seconds() {
			return nil
		}
	}
}

type hunt struct{ model, bounds string }

// hunts returns the models to explore with each broken copy: those of package rafttest, and two
// more for faults that are hard to trigger. The two extra models allow fewer kinds of actions, so
// that the search can reach longer runs.
func hunts() []hunt {
	var all []hunt
	for _, m := range rafttest.Models() {
		all = append(all, hunt{m.Name, describeBounds(m.Budget)})
	}
	return append(all,
		hunt{"joint", "terms=3,timeouts=1,heartbeats=0,crashes=1,drops=1"},
		hunt{"joint", "terms=3,timeouts=1,heartbeats=0,reads=1"})
}

// explore explores one model after another until a rule is broken or the time is up.
func (f *mutantFlags) explore(ctx context.Context, binary, dir string, k *kill) error {
	all := hunts()
	begin := time.Now()
	for i, m := range all {
		left := f.explored - time.Since(begin)
		if left <= 0 || ctx.Err() != nil {
			return nil
		}
		share := left / time.Duration(len(all)-i)
		var reports []exploreReport
		err := f.inProcess(ctx, binary, []string{
			"explore", m.model, "-bounds", m.bounds, "-json", "-out", dir, "-parallel", strconv.Itoa(f.parallel),
			"-for", share.String(), "-states", strconv.Itoa(mostStates),
		}, &reports)
		if err != nil {
			return err
		}
		if len(reports) == 0 || reports[0].Violation == nil {
			continue
		}
		r := reports[0]
		if known, err := breaksHere(r.Files); known || err != nil {
			return errors.Join(err, fmt.Errorf("model %s: %s in the library as it is, too", m.model, r.Violation.Rule))
		}
		k.Explored = &explored{
			Model: m.model, Rule: string(r.Violation.Rule), Actions: r.Actions, States: r.States,
			Seconds: time.Since(begin).Seconds(),
		}
		if !k.noticed() {
			k.By, k.Rule, k.Detail = "explore", k.Explored.Rule, r.Violation.Detail
		}
		return nil
	}
	return nil
}

// breaksHere reports whether one of these files is a schedule.txt that breaks a rule in the correct
// library.
func breaksHere(files []string) (bool, error) {
	i := slices.IndexFunc(files, func(path string) bool { return filepath.Base(path) == "schedule.txt" })
	if i < 0 {
		return false, nil
	}
	content, err := os.ReadFile(files[i])
	if err != nil {
		return false, err
	}
	s, err := rafttest.ParseSchedule(bytes.NewReader(content))
	if err != nil {
		return false, err
	}
	out, err := s.Replay()
	return out.Violation != nil, err
}

// mostStates is the largest number of states to explore with a broken copy. It bounds the memory.
const mostStates = 20_000_000

// how says in a few words how the fault was found.
func (k *kill) how() string {
	var parts []string
	if k.By == "run" {
		parts = append(parts, fmt.Sprintf("in seed %d, after %d runs and %.1f s", k.Seed, k.Runs, k.Seconds))
	}
	if k.Shrunk > 0 {
		parts = append(parts, fmt.Sprintf("shrunk from %d to %d actions", k.Actions, k.Shrunk))
	}
	if e := k.Explored; e != nil {
		parts = append(parts, fmt.Sprintf("explored: %q in %d actions, model %s, %.1f s", e.Rule, e.Actions, e.Model, e.Seconds))
	}
	return strings.Join(parts, "; ")
}

func (k *kill) line() string {
	name := k.Number + " " + k.Name
	if len(k.FalseAlarms) > 0 {
		name += fmt.Sprintf(" (not counted: seeds %v, in which the library as it is fails, too)", k.FalseAlarms)
	}
	switch {
	case k.Problem != "":
		return name + ": " + firstLines(k.Problem)
	case k.noticed():
		return fmt.Sprintf("%s: killed by %q, %s", name, k.Rule, k.how())
	default:
		return fmt.Sprintf("%s: SURVIVED %d runs in %.0f s", name, k.Runs, k.Seconds)
	}
}

// inCopy builds the simulator with the fault m in a temporary directory, and calls the function
// use. Then it deletes the directory.
func (f *mutantFlags) inCopy(ctx context.Context, m mutants.Mutant, use func(binary, dir string) error) error {
	dir, err := os.MkdirTemp("", "raftsim-mutant-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // if this fails, files stay in the system's temporary directory
	binary, err := mutants.Build(ctx, f.root, m, dir, simulatorPackage)
	if err != nil {
		return err
	}
	return use(binary, dir)
}

// simulate calls "raftsim run" of a broken copy, and stores the result in k.
func (f *mutantFlags) simulate(ctx context.Context, binary, dir string, k *kill, args ...string) error {
	args = append([]string{
		"run", "-json", "-out", dir, "-parallel", strconv.Itoa(f.parallel), "-shrink", f.shrink.String(),
	}, args...)
	var report runReport
	begin := time.Now()
	if err := f.inProcess(ctx, binary, args, &report); err != nil {
		k.Seconds += time.Since(begin).Seconds()
		if errors.Is(err, errCrashed) { // a crash shows the fault, too
			k.By, k.Rule, k.Detail = "run", "crash of the simulator", err.Error()
			return nil
		}
		return err
	}
	k.Runs += report.Runs
	k.Seconds += report.Seconds
	if len(report.Failures) > 0 {
		first := report.Failures[0]
		k.By, k.Rule, k.Detail, k.Seed = "run", string(first.Rule), first.Detail, first.Seed
		k.Actions, k.Shrunk = first.Actions, first.Shrunk
	} else if len(report.Unfinished) > 0 && ctx.Err() == nil {
		k.By, k.Rule = "run", fmt.Sprintf("seed %d never ends", report.Unfinished[0])
	}
	return nil
}

var errCrashed = errors.New("the copy crashed")

// inProcess runs the simulator binary of a broken copy as a child process, and decodes its JSON
// output into result. When ctx ends, inProcess interrupts the child process.
func (f *mutantFlags) inProcess(ctx context.Context, binary string, args []string, result any) error {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = interruptTimeout
	err := cmd.Run()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit) && json.Valid(stdout.Bytes()):
	case errors.As(err, &exit):
		lines := strings.Split(strings.TrimSpace(stderr.String()), "\n")
		return fmt.Errorf("%w: %w\n%s", errCrashed, err, strings.Join(lines[max(0, len(lines)-20):], "\n"))
	case err != nil:
		return err
	}
	return json.Unmarshal(stdout.Bytes(), result)
}

func firstLines(text string) string {
	const most = 4
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[:min(most, len(lines))], "\n")
}
