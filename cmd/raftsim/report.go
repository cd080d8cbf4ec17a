package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/raft/raft/internal/cli/advice"
	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/rafttest/trace"
)

// runReport is the result of raftsim run. With -json, programs such as raftsim mutants read it.
type runReport struct {
	// Seeds is the requested range. Runs is the number of seeds that were simulated.
	Seeds      string `json:"seeds"`
	Runs       uint64 `json:"runs"`
	Events     uint64 `json:"events"`
	Messages   uint64 `json:"messages"`
	Operations uint64 `json:"operations"`
	// VirtualSeconds is the simulated time, and Seconds the real time.
	VirtualSeconds      float64           `json:"virtual_seconds"`
	Seconds             float64           `json:"seconds"`
	Parallel            int               `json:"parallel"`
	EventsPerCorePerSec float64           `json:"events_per_core_per_second"`
	Marks               map[string]uint64 `json:"marks"`
	// Missing lists the marks (situations that should be tested) that no run reached.
	Missing  []string  `json:"missing"`
	Failures []failure `json:"failures"`
	// Unfinished are seeds that were still running when the command ended.
	Unfinished []uint64 `json:"unfinished,omitempty"`
	// Interrupted means that the user stopped the command before all seeds had run.
	Interrupted bool `json:"interrupted,omitempty"`

	marks   *rafttest.Marks
	virtual time.Duration
	// total is the number of requested seeds, or 0 if the range has no end.
	total uint64
	flags string // the command-line flags that describe the simulation
	// stuck means that one of the failing runs hangs. Its goroutine still uses CPU and memory.
	stuck bool
	// machine means that the flag -machine was given: the runs tested package replica with a state
	// machine, not only package raft.
	machine bool
}

// failure describes a run in which a rule was broken.
type failure struct {
	Seed   uint64        `json:"seed"`
	Rule   rafttest.Rule `json:"rule"`
	Detail string        `json:"detail"`
	Events uint64        `json:"events"`
	// Actions is the number of actions in the failing run, and Shrunk their number after shrinking.
	// Both are 0 if no schedule was found that breaks the same rule.
	Actions int `json:"actions,omitempty"`
	Shrunk  int `json:"shrunk,omitempty"`
	// Files are the paths of files that show the run.
	Files []string `json:"files,omitempty"`
	// Stack is the stack of a run that hangs, the innermost call first.
	Stack []string `json:"stack,omitempty"`
}

func newReport() *runReport {
	return &runReport{Marks: map[string]uint64{}, Failures: []failure{}, marks: rafttest.NewMarks()}
}

func (r *runReport) add(o outcome) {
	r.Runs++
	r.Events += o.Events
	r.Messages += o.Messages
	r.Operations += o.Operations
	r.virtual += o.VirtualTime
	r.marks.Add(o.marks)
	if v := o.Violation; v != nil {
		r.Failures = append(r.Failures, failure{Seed: o.Seed, Rule: v.Rule, Detail: v.Detail, Events: o.Events, Stack: o.stack})
	}
}

// complete fills in the fields that describe the whole batch.
func (b *batch) complete(r *runReport, seconds float64) {
	r.Seeds = b.seeds.String()
	r.total = b.seeds.count()
	r.flags = b.spec.flags()
	r.Parallel = b.parallel
	r.VirtualSeconds = r.virtual.Seconds()
	r.Seconds = seconds
	r.EventsPerCorePerSec = rate(r.Events, seconds) / float64(b.parallel)
	r.Missing = r.marks.Missing()
	for _, name := range r.marks.Names() {
		r.Marks[name] = r.marks.Count(name)
	}
}

// writeText ends with the verdict, so that it stays on the screen.
func (r *runReport) writeText(w io.Writer) error {
	out := bufio.NewWriter(w)
	if r.machine {
		fmt.Fprintf(out, "simulated packages replica and raftlog, in %.1f s\n", r.Seconds)
	} else {
		if len(r.Failures) == 0 { // the marks would push a failure off the screen
			r.writeMarks(out)
		}
		fmt.Fprintf(out, "%s events, %s messages, %s requests of clients, %s of virtual time in %.1f s\n",
			count(r.Events), count(r.Messages), count(r.Operations), virtual(r.VirtualSeconds), r.Seconds)
		fmt.Fprintf(out, "%s events/s per core, on %s\n", count(r.EventsPerCorePerSec), advice.PlainCount(r.Parallel, "core"))
	}
	for _, seed := range r.Unfinished {
		fmt.Fprintf(out, "seed %d had not ended\n", seed)
	}
	fmt.Fprintln(out, r.verdict())
	return out.Flush()
}

// print shows the broken rule and, for a run that hangs, its stack.
func (f *failure) print(std streams) {
	std.sayf("BROKEN in seed %d: %s\n  %s\n", f.Seed, f.Rule, printable.Indented(f.Detail))
	for _, call := range f.Stack {
		std.sayf("    %s\n", call)
	}
}

func (f *failure) printFiles(std streams, flags string, machine bool) {
	if f.Shrunk > 0 {
		std.sayf("  %s, shrunk to %d:\n", advice.PlainCount(f.Actions, "action"), f.Shrunk)
	}
	for _, path := range f.Files {
		std.sayf("  %s\n", path)
	}
	if machine {
		flags += " -machine"
	}
	if len(f.Files) == 0 || machine { // only runs of the core can be viewed
		std.sayf("  the same again: raftsim run -seed %d%s\n\n", f.Seed, flags)
		return
	}
	std.sayf("  the whole run: raftsim view %d%s\n\n", f.Seed, flags)
}

func (r *runReport) verdict() string {
	runs := advice.PlainCount(r.Runs, "run")
	if r.Interrupted {
		runs = "stopped after " + runs
		if r.total > 0 {
			runs += fmt.Sprintf(" of %d", r.total)
		}
	}
	switch n := len(r.Failures); {
	case n == 1 && r.stuck:
		return runs + ": one run hangs"
	case n == 1:
		return runs + ": one broke a rule"
	case n > 1:
		return fmt.Sprintf("%s: %d broke a rule", runs, n)
	case r.Runs == 0:
		return "no run has ended, so there is no result"
	case len(r.Unfinished) > 0:
		return fmt.Sprintf("%s: no rule was broken in them, but %d had not ended", runs, len(r.Unfinished))
	default:
		return runs + ": no rule was broken"
	}
}

// virtual formats seconds of simulated time.
func virtual(seconds float64) string {
	switch {
	case seconds < 120:
		return fmt.Sprintf("%.0f s", seconds)
	case seconds < 2*3600:
		return fmt.Sprintf("%.0f min", seconds/60)
	default:
		return fmt.Sprintf("%.1f h", seconds/3600)
	}
}

// writeMarks lists the situations (marks) that the runs reached, and the rules that they checked.
func (r *runReport) writeMarks(w io.Writer) {
	situations := map[string]uint64{}
	checks := map[string]uint64{}
	for name, n := range r.Marks {
		if match := checkMark.FindStringSubmatch(name); match != nil {
			checks[match[1]] = n
		} else {
			situations[name] = n
		}
	}
	writeCounts(w, "how often each situation occurred:", situations)
	writeCounts(w, "how often each rule was checked:", checks)
	fmt.Fprintf(w, "reached %d of %d marks\n", len(r.Marks), len(r.Marks)+len(r.Missing))
	if len(r.Missing) <= mostMissing {
		for _, name := range r.Missing {
			fmt.Fprintf(w, "  not reached: %s\n", checkMark.ReplaceAllString(name, `a check of the rule "$1"`))
		}
	}
}

// checkMark matches the marks that count the checks of a rule.
var checkMark = regexp.MustCompile(`^(.*) (?:was|were) checked$`)

// writeCounts writes a table in columns, unless it is empty.
func writeCounts(w io.Writer, title string, counts map[string]uint64) {
	if len(counts) == 0 {
		return
	}
	fmt.Fprintln(w, title)
	var cells []string
	width := 0
	for _, name := range sortedKeys(counts) {
		cells = append(cells, fmt.Sprintf("%7s  %s", count(counts[name]), name))
		width = max(width, len(cells[len(cells)-1]))
	}
	columns := max(1, 120/(width+2))
	rows := (len(cells) + columns - 1) / columns
	for row := range rows {
		var line strings.Builder
		for i := row; i < len(cells); i += rows {
			fmt.Fprintf(&line, "%-*s  ", width, cells[i])
		}
		fmt.Fprintln(w, strings.TrimRight(line.String(), " "))
	}
	fmt.Fprintln(w)
}

// The report lists the marks that no run has reached, but only if there are at most mostMissing.
// If there are more, the cause is simply that too few seeds were run.
const mostMissing = 12

// defaultOut is the directory for failures. Each failure gets its own directory below it.
const defaultOut = "raftsim-failures"

// writeRun writes the trace of a run as text and as HTML. It returns the paths of the files.
func writeRun(dir string, t *trace.Trace) ([]string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	text := filepath.Join(dir, "run.txt")
	page := filepath.Join(dir, "run.html")
	return []string{text, page}, errors.Join(writeFile(text, t, trace.WriteText), writeFile(page, t, trace.WriteHTML))
}

func writeFile(path string, t *trace.Trace, write func(io.Writer, *trace.Trace) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(f, t), f.Close())
}
