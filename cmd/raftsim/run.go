package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/rafttest"
)

const runUsage = `raftsim run simulates a cluster for each of many seeds, on all cores, and stops at the
first one in which a rule of Raft is broken.

  raftsim run -seed 7                 one run
  raftsim run -seeds 1-1000           a range of seeds (the default)
  raftsim run -for 1m                 as many as a minute allows

  -seed N        this seed
  -seeds RANGE   these seeds: 1-1000, or 1000- with -for
  -for D         start no new seeds after this time
  -machine       run a state machine on packages replica and raftlog instead, with faults
                 of its own: the flags for members and faults have no effect then
` + specHelp + `  -parallel N    number of cores to use                                  (all of them)
  -failures N    stop after N failing seeds                                        (1)
  -shrink D      time limit for shrinking a failing schedule, 0 to skip it       (1m)
  -out DIR       directory for failure reports                      (raftsim-failures)
                 with /dev/null, a failure is only reported
  -json          the result as JSON, for programs

The result is the same on any number of cores. The faults are
  drop duplicate reorder late delay uneven snapshot-loss partition flap    of the network
  drop-epoch (only if named)                                               of transports
  crash crash-loop crash-all crash-midway pause other-options              of processes
  slow-disk slow-apply write-error lose-disk corrupt-disk                  of disks
  slow-read read-error                                                     of reads
  drift burst starve tick-pairs                                            of clocks
  change transfer compact poke                                             by operators
`

type runFlags struct {
	batch
	machine bool
	shrink  time.Duration
	out     string
	json    bool
}

func parseRun(args []string, std streams) (*runFlags, error) {
	f := &runFlags{}
	set := newFlags("run", runUsage, std)
	var seed uint64
	numberVar(set, &seed, "seed", 0)
	set.Var(&f.seeds, "seeds", "")
	cmdline.DurationVar(set, &f.limit, "for", 0)
	countVar(set, &f.parallel, "parallel", runtime.GOMAXPROCS(0))
	countVar(set, &f.maxFailures, "failures", 1)
	cmdline.DurationVar(set, &f.shrink, "shrink", time.Minute)
	set.StringVar(&f.out, "out", defaultOut, "")
	set.BoolVar(&f.json, "json", false, "")
	set.BoolVar(&f.machine, "machine", false, "")
	f.spec.register(set)
	if err := parseFlags(set, args); err != nil {
		return nil, err
	}
	if f.machine {
		f.simulate = simulateMachine
		f.dog = newWatchdog()
		f.dog.mostIdle = mostMachineRun
	}
	given := givenFlags(set)
	if err := errors.Join(refuseArguments(set), f.spec.check(given)); err != nil {
		return nil, err
	}
	switch {
	case given["seed"] && given["seeds"]:
		return nil, errors.New("-seed is one seed, -seeds a range: give one of them")
	case given["for"] && f.limit <= 0:
		return nil, errors.New("-for must be positive, as in -for 60s")
	case f.parallel < 1:
		return nil, errors.New("-parallel must be at least 1")
	case f.maxFailures < 1:
		return nil, errors.New("-failures must be at least 1")
	case given["seed"]:
		f.seeds = seedRange{first: seed, last: seed}
	case given["for"] && !given["seeds"]:
		f.seeds = seedRange{first: 1, last: open}
	case !given["seeds"]:
		f.seeds = seedRange{first: 1, last: 1000}
	case f.seeds.last == open && !given["for"]:
		return nil, fmt.Errorf("-seeds %v has no end: say for how long, as in -for 60s", &f.seeds)
	}
	return f, nil
}

func runCommand(ctx context.Context, args []string, std streams) (int, error) {
	f, err := parseRun(args, std)
	if err != nil {
		return 0, err
	}
	return f.command(ctx, std)
}

// command simulates seeds and reports the result.
func (f *runFlags) command(ctx context.Context, std streams) (int, error) {
	show := newProgress(std.err)
	f.watch = func(ended progressCount, passed time.Duration) { show.show(passed, f.progressLine(ended, passed)) }
	report, err := f.run(ctx)
	show.clear()
	if err != nil {
		return 0, err
	}
	report.machine = f.machine
	for i := range report.Failures {
		broken := &report.Failures[i]
		if !f.json {
			broken.print(std) // print this first, because f.show takes long
		}
		// f.show simulates the failing run again. Skip that if any run hangs, because the hanging
		// run still uses CPU and memory.
		if !report.stuck && f.out != os.DevNull {
			if err := f.show(ctx, broken, std); err != nil {
				return 0, err
			}
		}
		if !f.json {
			broken.printFiles(std, report.flags, f.machine)
		}
	}
	if f.json {
		err = printable.WriteJSON(std.out, report, "  ")
	} else {
		err = report.writeText(std.out)
	}
	if err != nil {
		return 0, err
	}
	switch {
	case len(report.Failures) > 0:
		return exitViolation, nil
	case report.Runs == 0:
		return exitUsage, nil // no seed was simulated
	default:
		return exitPass, nil
	}
}

// maxTraced is the largest number of actions on a web page. Browsers cannot show longer pages.
const maxTraced = 200_000

// show repeats a failing run, shrinks it to a short schedule, and writes files that display this
// schedule. There are two exceptions:
//
//   - If the run's schedule does not break the rule again, the files display the whole run. They
//     are omitted if the run has more than maxTraced actions.
//   - If repeating the run takes longer than f.shrink, no files are written.
func (f *runFlags) show(ctx context.Context, broken *failure, std streams) error {
	if f.machine {
		return f.showMachine(ctx, broken)
	}
	if f.shrink > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.shrink)
		defer cancel()
	}
	options := f.spec.options(broken.Seed)
	options.Pulse = &rafttest.Pulse{}
	defer context.AfterFunc(ctx, options.Pulse.Stop)()
	dir := filepath.Join(f.out, fmt.Sprintf("seed-%d", broken.Seed))
	_, schedule, err := rafttest.Capture(options)
	if err != nil || ctx.Err() != nil {
		return err
	}
	if schedule.Rule == "" {
		if schedule.Len() > maxTraced {
			return nil
		}
		_, t, err := rafttest.Trace(options)
		if err != nil || ctx.Err() != nil {
			return err
		}
		broken.Files, err = writeRun(dir, t)
		return err
	}
	broken.Actions = schedule.Len()
	if f.shrink > 0 {
		schedule = shrink(ctx, schedule, f.shrink, std)
	}
	broken.Shrunk = schedule.Len()
	broken.Files, err = schedule.WriteFiles(dir, rafttest.GoTest{})
	return err
}

func (f *runFlags) progressLine(ended progressCount, passed time.Duration) string {
	total, left := "", time.Duration(0)
	switch n := f.seeds.count(); {
	case f.limit > 0:
		left = f.limit - passed
	case n > 0 && ended.seeds > 0:
		left = time.Duration(float64(passed) / float64(ended.seeds) * float64(n-ended.seeds))
	}
	if n := f.seeds.count(); n > 0 {
		total = fmt.Sprintf("/%d", n)
	}
	line := fmt.Sprintf("%d%s runs  ", ended.seeds, total)
	runs, events, cores := rate(ended.seeds, passed.Seconds()), rate(ended.events, passed.Seconds()), float64(f.parallel)
	if f.machine { // rafttest.Machine counts no events
		line += fmt.Sprintf("%.1f runs/s, %.1f/s per core", runs, runs/cores)
	} else {
		line += fmt.Sprintf("%s events  %s/s, %s/s per core  %.0f runs/s", count(ended.events), count(events), count(events/cores), runs)
	}
	if left > 0 {
		line += "  " + clock(left) + " left"
	}
	return line
}
