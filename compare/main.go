// Compare measures this library and others with the same work, in several rounds. It prints
// Markdown tables with the median, the lowest and the highest value, and how many times better this
// library is.
//
//	go -C compare run . -only core,reads -rounds 7
//
// With -manual, it measures all cases, and writes the tables and the plot of the manual:
//
//	go -C compare run . -manual ../docs/figures.md -rounds 3
//
// With -beside, it measures this library against another version of it. Build the directory compare of a second
// clone with that version, and leave the program there. Each build runs its own version of a case, so look at what has
// changed in this directory. They take turns, which last a fraction of a second in most cases with one group:
//
//	go -C ../old/compare build
//	go -C compare run . -beside ../../old/compare/compare -run service-1x1:
//
// If it is interrupted, it prints the finished rounds, and leaves the manual as it is.
//
// The command in the directory sql compares raftsql with PostgreSQL. That in tutorial measures examples/tutorial.
//
// Below internal, package inmem measures consensus alone, durable replicated state machines with a
// log on disk, and store the key-value store and etcd. Package stack joins the cores with their logs
// and transports. Package child gives each of their members a process. Package nodes gives the cores simulated
// links and disks. Package measure runs the rounds, and makes the tables and the plot. Package mixed tests
// clusters of this library and etcd's raft together.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime/pprof"
	"slices"
	"strings"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/durable"
	"github.com/raft/raft/compare/internal/inmem"
	"github.com/raft/raft/compare/internal/measure"
	"github.com/raft/raft/compare/internal/nodes"
	"github.com/raft/raft/compare/internal/store"
)

// others lists the modules with which this library is compared.
var others = []string{
	"go.etcd.io/raft/v3",
	"github.com/hashicorp/raft",
	"github.com/hashicorp/raft-wal",
	"github.com/lni/dragonboat/v4",
	"github.com/goccy/go-json",
	"go.etcd.io/etcd/server/v3",
}

// The products, as the headings of the manual name them.
const (
	theCore    = "The core"
	theReplica = "`replica`"
	theStore   = "`raftexample`"
)

// kind is a kind of work. Its name is a value of -only.
type kind struct {
	name    string
	product string
	cases   func(measure.Scale) []measure.Case
	// settings is a line for the notes below the tables. It describes the settings of the
	// libraries.
	settings string
}

// kinds returns all kinds of work. Those that write to disk use directories below dir. The
// plot of the manual shows the first table of the first kind, and overload.
func kinds(dir string) []kind {
	// The notes below the tables name dir, because the results depend on its file system. For example,
	// a sync costs nothing on a file system in memory.
	below := "; data below " + dir
	return []kind{
		{"stack", theCore, durable.Stacks(dir), durable.StackSettings() + below},
		{"distance", theCore, nodes.Distance, nodes.Settings()},
		{"coldlog", theCore, nodes.ColdLog, nodes.Settings()},
		{"reads", theCore, nodes.Reads, nodes.Settings()},
		{"core", theCore, inmem.Core, inmem.Settings()},
		{"idle-node", theCore, nodes.Idle, nodes.Settings()},
		{"idle", theCore, inmem.Idle, inmem.Settings()},
		{"durable", theReplica, durable.OneGroup(dir), durable.Settings() + below},
		{"groups", theReplica, durable.Groups(dir), durable.GroupSettings() + below},
		{"overload", theReplica, durable.Overload(dir), durable.OverloadSettings() + below},
		{"store", theStore, store.Requests(dir), store.Settings() + below},
	}
}

type options struct {
	only   string
	rounds int
	scale  float64
	json   string
	plot   string
	dir    string
	run    string
	alone  bool
	// beside is another build of this program.
	beside string
	// summary adds the rows of the manual to the output.
	summary bool
	// manual is the page whose overview and plot are written.
	manual string
	// cpuprofile is the file for a CPU profile of this process. Those of members are beside it.
	cpuprofile string
}

const maxScale = 1000

func main() {
	child.Serve(&durable.Member{}, store.Server{}, &Build{})
	measure.CatchInterrupt()
	if err := run(os.Args[1:], os.Stdout, os.Stderr); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func run(args []string, out, progress io.Writer) error {
	o, err := parse(args, progress)
	if err != nil {
		return err
	}
	asked, err := o.kinds()
	if err != nil {
		return err
	}
	machine := measure.ThisMachine(others...)
	var cases []measure.Case
	for _, k := range asked {
		for _, c := range k.cases(measure.Scale(o.scale)) {
			c.Product = k.product
			cases = append(cases, c)
		}
		if !slices.Contains(machine.Settings, k.settings) {
			machine.Settings = append(machine.Settings, k.settings)
		}
	}
	if cases, err = o.choose(cases); err != nil {
		return err
	}
	if err := o.checkFiles(cases); err != nil {
		return err
	}
	var profile bytes.Buffer
	if o.cpuprofile != "" {
		name, err := filepath.Abs(o.cpuprofile)
		if err := errors.Join(err, os.Setenv(child.ProfileVariable, name), pprof.StartCPUProfile(&profile)); err != nil {
			return err
		}
		defer os.Unsetenv(child.ProfileVariable)
	}
	results, rounds, failure := o.measure(cases, progress)
	pprof.StopCPUProfile()
	failure = errors.Join(failure, writeFile(o.cpuprofile, func(w io.Writer) error {
		_, err := profile.WriteTo(w)
		return err
	}))
	if rounds == 0 {
		return failure
	}
	if err := measure.WriteTables(out, results); err != nil {
		return err
	}
	if o.summary {
		fmt.Fprint(out, measure.Summary(results))
	}
	fmt.Fprintf(out, "\n%v\n%s %s\n%s\n", machine, o.extent(rounds), o.legend(), measure.Incidents(results))
	if failure == nil {
		failure = o.writeManual(rowsPage, machine, rounds, results)
	}
	return errors.Join(
		failure,
		writeFile(o.json, func(w io.Writer) error { return measure.WriteJSON(w, machine, rounds, results) }),
		writeFile(o.plot, func(w io.Writer) error { return measure.WritePlot(w, results) }),
	)
}

func (o options) measure(cases []measure.Case, progress io.Writer) (_ []measure.Result, rounds int, _ error) {
	if o.beside != "" {
		return o.runBeside(cases, progress)
	}
	return measure.Run(cases, o.rounds, progress)
}

func (o options) legend() string {
	if o.beside != "" {
		return measure.PairedLegend
	}
	return "A ratio says how many times better this library is (in the worst and the best round)."
}

// choose returns the cases that match -run. With -alone, it omits the other libraries. With
// -manual, the failure of any library is reported on the page, and does not end the long run.
func (o options) choose(cases []measure.Case) (chosen []measure.Case, err error) {
	pattern, err := regexp.Compile(o.run)
	if err != nil {
		return nil, fmt.Errorf("-run: %w", err)
	}
	for _, c := range cases {
		if !pattern.MatchString(c.Title()) {
			continue
		}
		if o.manual != "" {
			c.Extra = max(0, c.ManualRounds-1) / max(1, o.rounds)
			for i := range c.Sides {
				c.Sides[i].MayFail = true
			}
		}
		if o.alone {
			c.Sides = c.Sides[:1]
		}
		chosen = append(chosen, c)
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("-run %q: it matches no case", o.run)
	}
	return chosen, nil
}

// extent describes the amount of work that was measured.
func (o options) extent(rounds int) string {
	text, exception := "One round.", ""
	if o.manual != "" {
		exception = " unless noted" // the manual names the cases that have ManualRounds
	}
	if rounds > 1 {
		text = fmt.Sprintf("Medians of %d rounds%s (least–greatest).", rounds, exception)
	}
	if o.scale != 1 {
		text += fmt.Sprintf(" The work was %v of the full one.", o.scale)
	}
	return text
}

// checkFiles checks the flags that name files and directories. It runs before the measurements: if a
// wrong path were noticed only afterwards, the results would be lost.
func (o options) checkFiles(cases []measure.Case) error {
	if info, err := os.Stat(o.dir); err != nil {
		return fmt.Errorf("-dir: %w", err)
	} else if !info.IsDir() {
		return fmt.Errorf("-dir %s: it is no directory", o.dir)
	}
	if o.manual != "" {
		for _, name := range []string{o.manual, rowsPage} {
			if _, err := readManual(name); err != nil {
				return err
			}
		}
	}
	switch {
	case o.plot == "":
	case !strings.HasSuffix(o.plot, ".svg"):
		return fmt.Errorf("-plot %s: the name must end in .svg, since the plot is one", o.plot)
	case !slices.ContainsFunc(cases, func(c measure.Case) bool { return c.Concurrency > 0 }):
		return errors.New("-plot: there is something to plot with -only stack, durable or overload")
	}
	return checkWritable(o.json, o.plot, o.cpuprofile)
}

// checkWritable opens or creates each file. It skips empty names.
func checkWritable(names ...string) error {
	for _, name := range names {
		if name == "" {
			continue
		}
		f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o644)
		if err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
	}
	return nil
}

func kindNames() string {
	var names []string
	for _, k := range kinds("") {
		names = append(names, k.name)
	}
	return strings.Join(names, ", ")
}

func parse(args []string, usage io.Writer) (o options, err error) {
	flags := flag.NewFlagSet("compare", flag.ContinueOnError)
	flags.SetOutput(io.Discard) // errors are returned, and printed by the caller
	flags.StringVar(&o.only, "only", "", "the kinds of work to measure, with commas between: "+kindNames()+"; all by default")
	flags.IntVar(&o.rounds, "rounds", 5, "how often all is measured")
	flags.Float64Var(&o.scale, "scale", 1, "how much of the full work is done: 0.1 is a tenth")
	flags.StringVar(&o.json, "json", "", "a file for all figures of all rounds")
	flags.StringVar(&o.dir, "dir", os.TempDir(), "where data directories are made, on a disk: in memory, syncing costs nothing")
	flags.StringVar(&o.run, "run", "", "a regular expression: only cases with a matching title are measured, such as 'apart-1x64|size-'")
	flags.BoolVar(&o.alone, "alone", false, "measure this library alone")
	flags.StringVar(&o.beside, "beside", "", "this program, built with another version of the library: measure it instead of the other libraries, in short turns")
	flags.BoolVar(&o.summary, "summary", false, "also print the rows that the manual has for the measured cases")
	flags.StringVar(&o.cpuprofile, "cpuprofile", "", "a file for a processor profile; the process of each member writes one more, with its id after the name")
	flags.StringVar(&o.manual, "manual", "", "a page, such as ../docs/figures.md: measure all cases, and write its overview, its plot, and the rows in README.md")
	flags.StringVar(&o.plot, "plot", "", "a file for a plot of throughput against concurrency, as SVG")
	if err := flags.Parse(args); errors.Is(err, flag.ErrHelp) {
		flags.SetOutput(usage)
		flags.Usage()
		return o, err
	} else if err != nil {
		return o, fmt.Errorf("%w; -h lists all flags", err)
	}
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("%q is no flag; to measure one kind of work, use -only", flags.Arg(0))
	case o.manual != "" && (o.only != "" || o.run != ""):
		return o, errors.New("-manual takes all rows from one run: omit -only and -run, or print some rows with -summary")
	case o.manual != "" && o.alone:
		return o, errors.New("-manual needs the other libraries: omit -alone")
	case o.beside != "" && (o.manual != "" || o.summary || o.alone):
		return o, errors.New("-beside compares only two builds: omit -manual, -summary and -alone")
	case o.rounds < 1:
		return o, fmt.Errorf("-rounds %d: at least one is needed", o.rounds)
	case !(o.scale > 0 && o.scale <= maxScale):
		return o, fmt.Errorf("-scale %v: it must be positive, and at most %d", o.scale, maxScale)
	}
	return o, nil
}

// kinds returns the kinds of work that -only names. If it names none, kinds returns all.
func (o options) kinds() ([]kind, error) {
	all := kinds(o.dir)
	asked := strings.FieldsFunc(o.only, func(r rune) bool { return r == ',' || r == ' ' })
	for _, name := range asked {
		if !slices.ContainsFunc(all, func(k kind) bool { return k.name == name }) {
			return nil, fmt.Errorf("-only %q: the kinds of work are %s", name, kindNames())
		}
	}
	return slices.DeleteFunc(all, func(k kind) bool {
		return len(asked) > 0 && !slices.Contains(asked, k.name)
	}), nil
}

// writeFile writes a file, unless the name is empty.
func writeFile(name string, write func(io.Writer) error) error {
	if name == "" {
		return nil
	}
	var b bytes.Buffer
	if err := write(&b); err != nil {
		return err
	}
	return os.WriteFile(name, b.Bytes(), 0o644)
}
