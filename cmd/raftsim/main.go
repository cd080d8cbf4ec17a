// Command raftsim simulates clusters with faults, and shows the runs that fail. See raftsim -h.
//
// Each subcommand has a file. batch.go runs many seeds on all cores, watchdog.go stops runs that hang,
// copies.go builds the broken copies, and kill.go and killtable.go test them.
package main

import (
	"context"
	"errors"
	"flag"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/raft/raft/internal/sys/printable"
)

const (
	exitPass      = 0
	exitViolation = 1
	exitUsage     = 2
)

const usage printable.Own = `raftsim simulates clusters of raft members with faults, checks after every event
that Raft's guarantees hold, and shows what went wrong.

  raftsim run        simulate seeds, on all cores
  raftsim replay     print what happens in a run, event by event
  raftsim view       render a run as an HTML page
  raftsim shrink     cut a failing run down to a short one
  raftsim explore    search all states of a small cluster
  raftsim mutants    break the library on purpose, and see which check detects it
  raftsim hosts      stop one of many hosts with thousands of groups

raftsim help run tells more about run, and so on.

A first simulation, and a minute of it:
  go run ./cmd/raftsim run -seed 1
  go run ./cmd/raftsim run -for 1m

Exit status: 0 no rule was broken, 1 a rule was broken, 2 the command line is wrong
or something outside of the simulation failed. Ctrl-C and SIGTERM stop and report
the results so far, which also decide the exit status. A second signal exits
at once.
`

// command is one subcommand. It returns the exit status, or an error, which means exit status 2.
type command func(ctx context.Context, args []string, std streams) (int, error)

type streams struct{ out, err io.Writer }

func commands() map[string]command {
	return map[string]command{
		"run":     runCommand,
		"replay":  replayCommand,
		"view":    viewCommand,
		"shrink":  shrinkCommand,
		"explore": exploreCommand,
		"mutants": mutantsCommand,
		"hosts":   hostsCommand,
	}
}

func main() {
	ctx := context.Background()
	// Most commands catch a signal in order to report their partial results. The commands replay
	// and view have no partial results, so a signal simply kills them.
	if len(os.Args) > 1 && os.Args[1] != "replay" && os.Args[1] != "view" {
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		context.AfterFunc(ctx, stop) // a second signal ends the process at once
	}
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// run runs the program until it is done or ctx ends, and returns the exit status.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	std := streams{out: stdout, err: stderr}
	if len(args) == 0 {
		std.complainf("%s", usage)
		return exitUsage
	}
	name := args[0]
	args = args[1:]
	if name == "-h" || name == "-help" || name == "--help" || name == "help" {
		if name != "help" || len(args) == 0 {
			std.sayf("%s", usage)
			return exitPass
		}
		name, args = args[0], []string{"-h"} // "help run" means "run -h"
	}
	cmd, ok := commands()[name]
	if !ok {
		std.complainf("raftsim: there is no command %q; raftsim -h lists them\n", name)
		return exitUsage
	}
	status, err := cmd(ctx, args, std)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return exitPass
	case err != nil:
		std.complainf("raftsim %s: %v\n", name, err)
		return exitUsage
	}
	return status
}

// sayf prints a result to the standard output. It ignores write errors.
func (s streams) sayf(format string, args ...any) { printable.Fprintf(s.out, format, args...) }

func (s streams) complainf(format string, args ...any) { printable.Fprintf(s.err, format, args...) }
