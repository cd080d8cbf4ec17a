package rafttest

import (
	"context"
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/raft/raft/rafttest/internal/schedule"
	"github.com/raft/raft/rafttest/trace"
)

// ErrPassed is returned by Report for a run in which no rule was broken.
var ErrPassed = errors.New("rafttest: nothing to report: the run broke no rule")

// Failure describes a simulated run that violated a [Rule], and lists the files that [Report] wrote for
// debugging it.
type Failure struct {
	Result Result
	// Recorded is the replayable list of all actions of the failed run. Schedule is a minimized version that
	// violates the same rule. Both are nil if replaying does not reproduce the failure.
	Recorded, Schedule *Schedule
	// Files are the files that Report wrote.
	Files []string
	// byChance: some repetitions of the run do not fail.
	byChance bool
}

// Report reruns a failing simulation, and writes files for debugging it. It minimizes the run's
// schedule (its list of actions), and stops minimizing early if ctx is done. It writes these files into
// dir:
//
//	schedule.txt      the short schedule, for ParseSchedule
//	trace.txt         what happens in the short schedule, a line for each event
//	trace.html        trace.txt as a page for a browser
//	schedule_test.go  a Go test that repeats the short schedule
//	recorded.txt      the schedule of the whole run
//	run.txt           what happened in the whole run
//
// If no schedule reproduces the failure reliably, Report writes only run.txt, and the same trace as
// a page, run.html. A file that would show more than 200,000 actions is left out, unless it is
// schedule.txt or recorded.txt.
func Report(ctx context.Context, dir string, o Options) (*Failure, error) {
	return report(ctx, dir, o, GoTest{})
}

func report(ctx context.Context, dir string, o Options, test GoTest) (*Failure, error) {
	r, s, err := Capture(o)
	if err != nil {
		return nil, err
	}
	if r.Violation == nil {
		return nil, ErrPassed
	}
	f := &Failure{Result: r}
	if s.Rule != "" {
		f.Recorded = s
		f.Schedule = s.Shrink(ctx, nil)
	}
	if !f.repeats(o) {
		f.Recorded = nil
		f.Schedule = nil
		f.byChance = true
	}
	return f, f.write(dir, o, test)
}

// Limits for repeating a failure that may depend on chance.
const (
	mostRepeats = 10
	repeatTime  = 5 * time.Second
)

// repeats reports whether the failure occurs in each of several repetitions. It repeats the
// schedule or, if there is none, the run of the seed.
func (f *Failure) repeats(o Options) bool {
	o.Marks = nil
	began := time.Now()
	for i := 0; i < mostRepeats && time.Since(began) < repeatTime; i++ {
		if !f.repeatsOnce(o) {
			return false
		}
	}
	return true
}

// repeatsOnce reports whether one repetition fails in the same way. An undecided run counts as such.
func (f *Failure) repeatsOnce(o Options) bool {
	if f.Schedule != nil {
		return schedule.Fails(f.Schedule.internal(), nil)
	}
	r, err := run(o)
	if err != nil {
		return false
	}
	if r.Undecided {
		return true
	}
	return r.Violation != nil && r.Violation.Rule == f.Result.Violation.Rule
}

// trace returns a trace of the run. If the failure depends on chance, trace repeats the run until it
// fails, at most mostRepeats times. If no repetition fails, trace returns nil.
func (f *Failure) trace(o Options) (*trace.Trace, error) {
	for range mostRepeats {
		if r, t, err := Trace(o); err != nil || r.Violation != nil || !f.byChance {
			return t, err
		}
	}
	return nil, nil
}

func (f *Failure) write(dir string, o Options, test GoTest) error {
	var files []schedule.File
	if f.Result.Events <= schedule.MaxTraced {
		run, err := f.trace(o)
		if err != nil || run == nil {
			return err
		}
		files = append(files, schedule.File{Name: "run.txt", Write: func(w io.Writer) error { return trace.WriteText(w, run) }})
		if f.Schedule == nil {
			files = append(files, schedule.File{Name: "run.html", Write: func(w io.Writer) error { return trace.WriteHTML(w, run) }})
		}
	}
	if f.Schedule != nil {
		files = append(files, schedule.File{Name: "recorded.txt", Write: func(w io.Writer) error { _, err := f.Recorded.WriteTo(w); return err }})
	}
	written, err := schedule.CreateFiles(dir, files)
	if err != nil || f.Schedule == nil {
		f.Files = written
		return err
	}
	f.Files, err = f.Schedule.WriteFiles(dir, test)
	f.Files = append(f.Files, written...)
	return err
}

// shrinkTime limits the time in which Check shortens a schedule.
const shrinkTime = 30 * time.Second

// Check performs n runs, with the seeds from o.Seed on. If a run breaks a rule, Check fails the
// test, and reports the run in a directory below testdata/rafttest.
//
// A run is undecided if its linearizability check takes longer than ten seconds. Check logs the seed
// of such a run, and continues. If all runs are undecided, the test fails.
//
// If only some runs are undecided, Check writes to standard error how many. If the test passes, go
// test shows this output only with -v, or when it is run without a list of packages.
func Check(t testing.TB, o Options, n int) {
	t.Helper()
	var test GoTest
	if _, caller, _, ok := runtime.Caller(1); ok {
		test.Package = packageOf(filepath.Base(caller))
	}
	if v := check(t, run, o, n, filepath.Join("testdata", "rafttest"), test); v != "" {
		t.Fatal(v)
	}
}

// packageOf returns the package of a file in the test's directory, or "" if there is no such file.
func packageOf(name string) string {
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.PackageClauseOnly)
	if err != nil {
		return ""
	}
	return file.Name.Name
}

func run(o Options) (Result, error) {
	s, err := New(o)
	if err != nil {
		return Result{}, err
	}
	return s.Run(), nil
}

// check performs the runs of Check. It returns the message of the first failure, or "".
func check(t testing.TB, run func(Options) (Result, error), o Options, n int, dir string, test GoTest) string {
	t.Helper()
	undecided := 0
	for range n {
		r, err := run(o)
		if err != nil {
			return err.Error()
		}
		if r.Undecided {
			undecided++
			t.Logf("seed %d: %s", o.Seed, notDecided)
		}
		if r.Violation != nil {
			ctx, cancel := context.WithTimeout(t.Context(), shrinkTime)
			defer cancel()
			o.Marks = nil
			dir = filepath.Join(dir, fmt.Sprint("seed-", o.Seed))
			f, err := report(ctx, dir, o, test)
			if errors.Is(err, ErrPassed) {
				f = &Failure{Result: r, byChance: true}
				err = f.write(dir, o, test)
			}
			if err != nil {
				return fmt.Sprintf("seed %d: %v; the report files could not be written: %v\n%s", o.Seed, r.Violation, err, likelyCause(r.Violation))
			}
			return f.String()
		}
		o.Seed++
	}
	if n > 0 && undecided == n {
		return "in all runs: " + notDecided
	}
	if undecided > 0 {
		fmt.Fprintf(notices, "%s: in %d of %d runs, %s\n", t.Name(), undecided, n, notDecided)
	}
	return ""
}

// notices receives messages that users should see even if the test passes. It is not the log of the
// test, because go test hides the log of a passing test.
var notices io.Writer = os.Stderr

// notDecided says what to do if checking a history takes too long.
const notDecided = "checking the state machine's responses for linearizability took too long; " +
	"set Workload.Model.Partition to split the history by key, or let the Workload use each key for only a few operations"

// likelyCause says where to look for the bug that breaks a rule of the simulator.
func likelyCause(v *Violation) string {
	const otherwise = "otherwise please report it as a bug in the library"
	switch {
	case v.Rule == StateMachineSafety && strings.Contains(v.Detail, "state machine"): // its other checks concern only the log
		return "if the run has your own state machine, check that Apply and Snapshot are deterministic, " +
			"and that Restore rebuilds the whole state from a snapshot; " + otherwise
	case v.Rule == Linearizability:
		return "if the run has your own state machine or Workload, check that Workload.Model describes what the state machine returns, " +
			"and that Restore rebuilds the whole state; " + otherwise
	case v.Rule == NoPanic:
		return "if the panic comes from your own state machine or Workload, fix it there; " + otherwise
	}
	return "this is a bug in the library, not in your code: please report it to the library's maintainers, with this output and any files listed below"
}

// String describes the violation, and names the files that show it.
func (f *Failure) String() string {
	text := fmt.Sprintf("seed %d: %v", f.Result.Seed, f.Result.Violation)
	if f.Schedule != nil {
		text += fmt.Sprintf("\n%d actions are enough to break the rule; the recorded run had %d", f.Schedule.Len(), f.Recorded.Len())
	}
	if f.byChance {
		text += "\nthe failure did not repeat each time: the state machine is probably not deterministic\n" +
			"usual causes, in Apply or Snapshot, are map iteration order, the time, and random numbers"
	} else if v := f.Result.Violation; v != nil {
		text += "\n" + likelyCause(v)
	}
	for _, path := range f.Files {
		text += "\n\t" + path
	}
	return text
}
