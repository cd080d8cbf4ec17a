package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/internal/testing/mutants"
)

const mutantsUsage = `raftsim mutants builds broken copies of the library, simulates each until a rule is
broken, and prints which checker noticed, as a table in Markdown. A copy that no
checker notices survives. Finally, the unmodified library must pass all checks.

  raftsim mutants                     the table
  raftsim mutants -only 4,8,9         some rows, by number or name
  raftsim mutants -others             held-out copies, not used to tune the checkers
  raftsim mutants -all -list          what each copy breaks, without running any

  -only LIST     these only
  -others        the copies that are held out, instead of the table
  -all           both
  -part P        only those of the core, or of replica (with raftlog)
  -seeds N       limit each search by seeds and states, not by time, and end it at
                 the first detection; -shrink is then 0 unless it is given
  -list          only describe the copies
  -for D         how long each is simulated                                      (60s)
  -explore D     time limit for exploring each copy of the table, and each survivor,
                 0 for not at all; the model that a copy names has no limit      (60s)
  -shrink D      time limit for shrinking a failure, 0 to skip it                (60s)
  -parallel N    number of cores to use                                  (all of them)
  -control N     seeds for the unmodified library, 0 for none                  (10000)
  -root DIR      the source tree                       (the one around the directory)
  -out FILE      write the table there, too
  -json          the result as JSON, for programs

The status is 1 if a copy survives that is not known to, if the model that a copy names
does not find it, or if a copy cannot be tested. With -seeds, it is 2 if interrupted.

A run needs the source tree and the go tool, and leaves the tree as it is.
`

type mutantFlags struct {
	chosen   []mutants.Mutant
	list     bool
	seeds    uint64
	limit    time.Duration
	explored time.Duration
	shrink   time.Duration
	parallel int
	control  uint64
	root     string
	// command is the whole command line, for the report.
	command string
	out     string
	json    bool
}

func parseMutants(args []string, std streams) (*mutantFlags, error) {
	f := &mutantFlags{command: strings.Join(append([]string{"go run ./cmd/raftsim mutants"}, args...), " ")}
	set := newFlags("mutants", mutantsUsage, std)
	var only, part string
	var others, all bool
	set.StringVar(&only, "only", "", "")
	set.StringVar(&part, "part", "", "")
	numberVar(set, &f.seeds, "seeds", 0)
	set.BoolVar(&others, "others", false, "")
	set.BoolVar(&all, "all", false, "")
	set.BoolVar(&f.list, "list", false, "")
	cmdline.DurationVar(set, &f.limit, "for", time.Minute)
	cmdline.DurationVar(set, &f.shrink, "shrink", time.Minute)
	cmdline.DurationVar(set, &f.explored, "explore", time.Minute)
	countVar(set, &f.parallel, "parallel", runtime.GOMAXPROCS(0))
	numberVar(set, &f.control, "control", 10_000)
	set.StringVar(&f.root, "root", "", "")
	set.StringVar(&f.out, "out", "", "")
	set.BoolVar(&f.json, "json", false, "")
	if err := parseFlags(set, args); err != nil {
		return nil, err
	}
	if err := refuseArguments(set); err != nil {
		return nil, err
	}
	if f.limit <= 0 || f.parallel < 1 {
		return nil, errors.New("-for must be positive and -parallel at least 1")
	}
	switch given := givenFlags(set); {
	case given["seeds"] && (f.seeds == 0 || given["for"]):
		return nil, errors.New("-seeds must be at least 1, and takes the place of -for")
	case given["seeds"] && !given["shrink"]:
		f.shrink = 0
	}
	var err error
	if f.chosen, err = chooseMutants(only, others, all); err != nil {
		return nil, err
	}
	if f.chosen, err = inPart(f.chosen, part); err != nil {
		return nil, err
	}
	if f.list {
		return f, nil
	}
	if f.root == "" {
		f.root, err = findRoot()
	} else {
		err = checkRoot(f.root)
	}
	if err != nil {
		return nil, err
	}
	if _, err := exec.LookPath("go"); err != nil {
		return nil, fmt.Errorf("the go tool is needed to build the copies, and is not in PATH: %w", err)
	}
	return f, nil
}

func chooseMutants(only string, others, all bool) ([]mutants.Mutant, error) {
	if only == "" {
		return slices.DeleteFunc(mutants.All(), func(m mutants.Mutant) bool { return !all && m.HeldOut() != others }), nil
	}
	if others || all {
		return nil, errors.New("-only names the copies: leave out -others and -all")
	}
	var chosen []mutants.Mutant
	for name := range strings.SplitSeq(only, ",") {
		found := matching(strings.TrimSpace(name))
		if len(found) == 0 {
			return nil, fmt.Errorf("there is no broken copy %q; raftsim mutants -all -list shows numbers and names", name)
		}
		chosen = append(chosen, found...)
	}
	return chosen, nil
}

// inPart returns the mutants that the flag -part selects.
func inPart(chosen []mutants.Mutant, part string) ([]mutants.Mutant, error) {
	if part == "" {
		return chosen, nil
	}
	if part != "core" && part != "replica" {
		return nil, fmt.Errorf("-part %s: want core or replica", part)
	}
	chosen = slices.DeleteFunc(chosen, func(m mutants.Mutant) bool { return m.OfReplica() != (part == "replica") })
	if len(chosen) == 0 {
		return nil, fmt.Errorf("-part %s has none of these copies", part)
	}
	return chosen, nil
}

// matching returns the broken copy with this name or number. A number without its letter stands
// for all copies with this number: 3 means 3a and 3b.
func matching(name string) []mutants.Mutant {
	if m, ok := mutants.ByName(name); ok {
		return []mutants.Mutant{m}
	}
	return slices.DeleteFunc(mutants.All(), func(m mutants.Mutant) bool {
		return name == "" || m.Number != name+strings.TrimLeft(m.Number, "0123456789")
	})
}

const modulePath = "github.com/raft/raft"

// findRoot returns the root of the source tree that holds the current directory.
func findRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for at := dir; ; at = filepath.Dir(at) {
		if checkRoot(at) == nil {
			return at, nil
		}
		if at == filepath.Dir(at) {
			return "", fmt.Errorf("the source of %s is needed, and %s is not inside of it: go there, or give -root", modulePath, dir)
		}
	}
}

// checkRoot returns an error unless dir is the root of the source tree.
func checkRoot(dir string) error {
	text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err != nil {
		return fmt.Errorf("-root %s is not the source of %s: %w", dir, modulePath, err)
	}
	first, _, _ := strings.Cut(string(text), "\n")
	if strings.TrimSpace(first) != "module "+modulePath {
		return fmt.Errorf("-root %s is the source of something else: its go.mod begins with %q", dir, first)
	}
	return nil
}

func mutantsCommand(ctx context.Context, args []string, std streams) (int, error) {
	f, err := parseMutants(args, std)
	if err != nil {
		return 0, err
	}
	if f.list {
		return exitPass, f.write(describeAll(f.chosen), std)
	}
	table, err := f.killAll(ctx, std)
	if err != nil {
		return 0, err
	}
	if err := f.write(table, std); err != nil {
		return 0, err
	}
	if failures := table.failures(); len(failures) > 0 {
		std.complainf("failed: %s\n", strings.Join(failures, ","))
		return exitViolation, nil
	}
	if f.seeds > 0 && ctx.Err() != nil {
		return 0, errors.New("interrupted before all copies were tested")
	}
	return exitPass, nil
}

// write prints the list of the broken copies, or the results of their run.
func (f *mutantFlags) write(table interface{ writeMarkdown(io.Writer) error }, std streams) error {
	if f.out != "" {
		var text strings.Builder
		if err := table.writeMarkdown(&text); err != nil {
			return err
		}
		if err := os.WriteFile(f.out, []byte(text.String()), 0o644); err != nil {
			return err
		}
	}
	if f.json {
		return printable.WriteJSON(std.out, table, "  ")
	}
	return table.writeMarkdown(std.out)
}
