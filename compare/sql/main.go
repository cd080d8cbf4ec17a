// Sql measures raftsql beside PostgreSQL with synchronous standbys, and SQLite without replication. It needs
// Linux and Debian's package postgresql. It starts its own servers on loopback, and removes them at the end.
//
//	go -C compare run ./sql
//	go -C compare run ./sql -run 'web.*2ms' -rounds 1
//
// With -beside, it also measures another version of raftsql. Copy the directory compare into a clone of that version,
// and build this program there. Many short rounds cancel most of the noise:
//
//	go -C compare run ./sql -beside ../../old/compare/sql/sql -rounds 30 -time 300ms
//
// There are three sites. Scenarios are named workload-placement-clients-distance:
//
//   - insert: one statement.
//   - transfer: a transaction with a query, two updates and an insert, among 10,000 accounts.
//   - receipt: the same, but the query comes last.
//   - web: ten point queries, under DB.Request. Every tenth request also inserts.
//   - leader: the clients are beside the leader and the primary.
//   - all: the clients are spread evenly. A single client goes round the sites.
//   - 2ms: the round trip between two sites, also for the standbys.
//
// Short measurements miss PostgreSQL's checkpoints, and make the p99 of one client rough. Raise -time for those.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/databases"
	"github.com/raft/raft/compare/internal/measure"
)

func main() {
	child.Serve(&databases.Site{})
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "compare/sql:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out, progress io.Writer) error {
	o := databases.Options{Progress: progress}
	flags := flag.NewFlagSet("compare/sql", flag.ContinueOnError)
	flags.SetOutput(progress)
	pattern := flags.String("run", "", "run only the scenarios that match this regular expression")
	list := flags.Bool("list", false, "only list the scenarios")
	programs := flags.String("postgres", databases.DebianPrograms, "the directory of PostgreSQL's programs")
	flags.IntVar(&o.Rounds, "rounds", 3, "the number of measurements for each median")
	flags.DurationVar(&o.Time, "time", 1500*time.Millisecond, "the length of a measurement; its warm-up adds a third")
	flags.StringVar(&o.Dir, "dir", os.TempDir(), "the place for the databases: on a disk, not in memory")
	flags.StringVar(&o.Beside, "beside", "", "this program, built with another version of raftsql: measure that, too")
	switch err := flags.Parse(args); {
	case err != nil:
		return err
	case flags.NArg() > 0:
		return fmt.Errorf("unexpected argument %q: choose scenarios with -run", flags.Arg(0))
	case o.Rounds < 1 || o.Time <= 0:
		return errors.New("-rounds and -time must be positive")
	}
	scenarios, err := choose(*pattern)
	if err != nil {
		return err
	}
	if *list {
		for _, s := range scenarios {
			fmt.Fprintln(out, s)
		}
		return nil
	}
	if o.Postgres, err = databases.FindPostgres(*programs); err != nil {
		return err
	}
	return compare(ctx, scenarios, o, out)
}

func choose(pattern string) (chosen []databases.Scenario, _ error) {
	wanted, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("-run: %w", err)
	}
	chosen = slices.DeleteFunc(slices.Clone(databases.Scenarios), func(s databases.Scenario) bool { return !wanted.MatchString(s.String()) })
	if len(chosen) == 0 {
		return nil, fmt.Errorf("-run: no scenario matches %q: see -list", pattern)
	}
	return chosen, nil
}

// compare measures the scenarios, and prints their tables.
func compare(ctx context.Context, scenarios []databases.Scenario, o databases.Options, out io.Writer) error {
	machine := measure.ThisMachine("github.com/jackc/pgx/v5", "github.com/ncruces/go-sqlite3")
	machine.Settings = o.Settings()
	results, failure := databases.Run(ctx, scenarios, o)
	if len(results) == 0 {
		return failure
	}
	if err := measure.WriteTables(out, results); err != nil {
		return errors.Join(failure, err)
	}
	fmt.Fprintf(out, "\n%v\nMedians of %s of %v. A ratio says how many times better raftsql is (in the worst and the best round).\n",
		machine, measure.Count(o.Rounds, "round", "rounds"), o.Time)
	fmt.Fprintln(out, measure.Incidents(results))
	if o.Beside != "" {
		fmt.Fprintln(out, measure.PairedLegend)
	}
	return failure
}
