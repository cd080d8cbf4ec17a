package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/rafttest"
)

func newFlags(name, text string, std streams) *flag.FlagSet {
	set := flag.NewFlagSet(name, flag.ContinueOnError)
	set.SetOutput(io.Discard)
	set.Usage = func() { std.sayf("%s", printable.Own(text)) }
	return set
}

// parseFlags parses flags. It prints help if args ask for it. It returns errors, but prints none.
func parseFlags(set *flag.FlagSet, args []string) error {
	usage := set.Usage
	set.Usage = func() {}
	err := set.Parse(args)
	set.Usage = usage
	if errors.Is(err, flag.ErrHelp) {
		usage()
	} else if err != nil {
		return fmt.Errorf("%w; see raftsim %s -h", err, set.Name())
	}
	return err
}

// numberVar and countVar define flags whose errors name the allowed values.
func numberVar(set *flag.FlagSet, to *uint64, name string, standard uint64) {
	parse := func(text string) (uint64, error) { return strconv.ParseUint(text, 10, 64) }
	parsedVar(set, to, name, standard, parse, fmt.Sprintf("want a number from 0 to %d", uint64(open)))
}

func countVar(set *flag.FlagSet, to *int, name string, standard int) {
	parsedVar(set, to, name, standard, strconv.Atoi, "want a number, such as 3")
}

func parsedVar[T any](set *flag.FlagSet, to *T, name string, standard T, parse func(string) (T, error), want string) {
	*to = standard
	set.Func(name, "", func(text string) (err error) {
		if *to, err = parse(text); err != nil {
			return errors.New(want)
		}
		return nil
	})
}

// spec describes a simulation, except for its seed.
type spec struct {
	members  int
	duration time.Duration
	faults   faultChoice
	// machine makes the state machines. nil means those of package rafttest.
	machine func() rafttest.StateMachine
}

// maxMembers is the largest number of members with which a simulated cluster may begin.
const maxMembers = 9

const specHelp = `  -members N     initial number of members, 1 to 9                (drawn by the seed)
  -time D        duration of the faults, in virtual time                       (6s)
  -faults LIST   which faults happen                              (drawn by the seed)
                   drop,crash        only these
                   -crash,-burst     all but these
                   drop=0.3          this one at this rate
                   none              no faults
`

func (s *spec) register(set *flag.FlagSet) {
	countVar(set, &s.members, "members", 0)
	cmdline.DurationVar(set, &s.duration, "time", 0)
	set.Var(&s.faults, "faults", "")
}

func (s *spec) check(given map[string]bool) error {
	if given["members"] && (s.members < 1 || s.members > maxMembers) {
		return fmt.Errorf("-members %d: a cluster has 1 to %d members", s.members, maxMembers)
	}
	if given["time"] && s.duration <= 0 {
		return errors.New("-time must be positive, as in -time 10s")
	}
	return nil
}

func (s *spec) flags() string {
	var b strings.Builder
	if s.members != 0 {
		fmt.Fprintf(&b, " -members %d", s.members)
	}
	if s.duration != 0 {
		fmt.Fprintf(&b, " -time %v", s.duration)
	}
	if s.faults.text != "" {
		fmt.Fprintf(&b, " -faults %s", s.faults.text)
	}
	return b.String()
}

func (s *spec) options(seed uint64) rafttest.Options {
	o := rafttest.Options{Seed: seed, Members: s.members, Duration: s.duration, Faults: s.faults.faults(seed)}
	if s.machine != nil {
		o.NewStateMachine = s.machine
		o.Workload = &rafttest.Workload{Model: rafttest.RegisterModel()}
	}
	return o
}

func givenFlags(set *flag.FlagSet) map[string]bool {
	given := map[string]bool{}
	set.Visit(func(f *flag.Flag) { given[f.Name] = true })
	return given
}

func refuseArguments(set *flag.FlagSet) error {
	if set.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q; see raftsim %s -h", set.Arg(0), set.Name())
	}
	return nil
}

// parseMixed parses flags that may be mixed with other arguments. It returns those other arguments.
func parseMixed(set *flag.FlagSet, args []string) (rest []string, err error) {
	for {
		if err := parseFlags(set, args); err != nil {
			return nil, err
		}
		args = set.Args()
		if len(args) == 0 {
			return rest, nil
		}
		rest, args = append(rest, args[0]), args[1:]
	}
}

// seedRange holds the seeds from first to last. In a flag, it is written 7, 1-1000 or 1000-.
type seedRange struct{ first, last uint64 }

// open is the last seed of a range without an end, such as 1000-.
const open = math.MaxUint64

func (r *seedRange) String() string {
	first := strconv.FormatUint(r.first, 10)
	switch r.last {
	case r.first:
		return first
	case open:
		return first + "-"
	default:
		return first + "-" + strconv.FormatUint(r.last, 10)
	}
}

func (r *seedRange) Set(text string) error {
	from, to, isRange := strings.Cut(text, "-")
	first, err := strconv.ParseUint(from, 10, 64)
	if err != nil {
		return errSeeds
	}
	last := first
	if isRange && to == "" {
		last = open
	} else if isRange {
		if last, err = strconv.ParseUint(to, 10, 64); err != nil {
			return errSeeds
		}
	}
	if last < first {
		return fmt.Errorf("the last seed, %d, is lower than the first, %d", last, first)
	}
	r.first, r.last = first, last
	return nil
}

var errSeeds = errors.New("want a seed (7), a range (1-1000) or an open range (1000-)")

// count returns the number of seeds, or 0 if the range has no end.
func (r *seedRange) count() uint64 {
	if r.last == open {
		return 0
	}
	return r.last - r.first + 1
}
