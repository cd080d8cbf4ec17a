// Command raftexample is a replicated, linearizable key-value store over HTTP. Without arguments,
// it runs three members in one process. With --id and --cluster, it runs one member of a cluster
// on several machines. See raftexample help.
//
// The store is frozen: it stays tested and compatible, but gets no new features. New programs should
// use package replica.
//
// The store is the example for the core with rafthttp and raftlog. The commands are in this package, the
// rest in the packages below it:
//
//	member    runs a whole member, made of the next four packages
//	httpapi   answers requests, and serves the page for the browser
//	kvstore   is the state machine
//	raftnode  runs the loop around a raft.Node
//	storage   stores the log (by raftlog) and the state machine (by Pebble)
//	client    sends requests to a cluster
//	api       defines the requests and answers, for client and httpapi
//	chaos     tests a cluster of real processes with faults
//	internal  has certificates, the metrics for Prometheus, and the program's version
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/internal/sys/logqueue"
	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/raftexample/member"
	"github.com/raft/raft/raftexample/raftnode"
	"github.com/raft/raft/raftexample/storage"
)

func main() { os.Exit(program(os.Stdout)) }

// program runs the command line until it is done or a signal arrives. It returns the exit status.
func program(stdout io.Writer) int {
	ctx, stop := untilInterrupted()
	defer stop()
	return run(ctx, os.Args[1:], stdout, os.Stderr)
}

// run runs the subcommand in args. Without a subcommand, it runs members. It returns the exit status:
//   - 0 for success.
//   - 1 for a failure that the next attempt may not have.
//   - For a failure that would repeat: 2 from a subcommand, and statusMisused from members.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	s := streams{in: os.Stdin, out: stdout, err: stderr}
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		if args[0] == "help" {
			return help(args[1:], s)
		}
		if c, known := commands()[args[0]]; known {
			return c.run(ctx, args[0], args[1:], s)
		}
		return unknownCommand(args[0], stderr)
	}
	opts, err := parse(args)
	if errors.Is(err, flag.ErrHelp) {
		return help(nil, s)
	}
	if err != nil {
		printable.Fprintf(stderr, "raftexample: %v: see raftexample help flags\n", err)
		return statusMisused
	}
	return serve(ctx, opts, stdout, stderr)
}

// statusMisused is the exit status of members with an invalid configuration or damaged data, for
// which a restart does not help. The value is EX_CONFIG of sysexits.h. It is not 2, because a Go
// program that crashes exits with 2.
const statusMisused = 78

// serve runs members until ctx ends or the members have stopped. It returns the exit status.
func serve(ctx context.Context, opts options, stdout, stderr io.Writer) int {
	if stderr == io.Writer(os.Stderr) {
		stderr = ownStderr()
		signal.Ignore(syscall.SIGPIPE) // members go on if the reader of the log ends
	}
	lines := logqueue.New(newLogger(stderr, slog.LevelWarn, opts.format), 0) // members never wait for the reader of the log
	defer lines.Flush()
	log := lines.Writer(stderr)
	opts.member.LogDropped = lines.Lost
	err := serveMembers(ctx, opts, stdout, newLogger(log, opts.level, opts.format))
	if err == nil {
		return 0
	}
	printable.Fprintf(log, "raftexample: %v\n", err)
	if exitStatus(err) == 2 || errors.Is(err, errPermanent) {
		return statusMisused
	}
	return 1
}

// serveMembers runs members until ctx ends or they have stopped. It returns the error of a
// failed start or a failed member.
func serveMembers(ctx context.Context, opts options, stdout io.Writer, logger *slog.Logger) error {
	limitMemory(len(opts.members()))
	hangUps := catchHangUps()
	ctx, stop := hangUps.untilClosed(ctx)
	defer stop()
	members, err := start(ctx, opts.members(), logger)
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		logger.Info("stopped before startup had finished", "why", err)
		return nil
	}
	if errors.Is(err, storage.ErrCorrupt) || errors.Is(err, storage.ErrWrongStore) {
		// The error is permanent, because the next start would read the same data and fail again. This
		// applies only at the start. Damage that a running member finds may come from faulty memory, so
		// a restart may help there.
		return fmt.Errorf("%w: %w", err, errPermanent)
	}
	if err != nil {
		return err
	}
	running, cancel := context.WithCancel(ctx)
	var beside sync.WaitGroup
	if opts.greets(stdout) {
		greeting := logqueue.New(logger, 0)
		defer greeting.Flush()
		beside.Go(func() { greet(running, members, opts, greeting.Writer(stdout)) })
	}
	beside.Go(func() { hangUps.reload(running, members, logger) })
	err = wait(ctx, members, logger)
	cancel()
	beside.Wait()
	return err
}

// errPermanent marks errors that would occur again at the next start.
var errPermanent = errors.New("restarting will not fix this error")

// exitStatus returns the exit status for a command that fails with err: 2 for wrong use and for a
// removed member, otherwise 1. A missing or invalid file always gives 1, because the file may be
// fixed before the next attempt.
func exitStatus(err error) int {
	if _, file := errors.AsType[*fs.PathError](err); file || errors.Is(err, member.ErrFile) {
		return 1
	}
	if errors.Is(err, errUsage) || errors.Is(err, member.ErrUsage) || errors.Is(err, raftnode.ErrRemoved) {
		return 2
	}
	return 1
}

// memoryPerMember is the memory limit of the Go runtime for each member, in bytes. Near the limit,
// garbage collection takes most of the time. So the limit must be well above the memory in use.
const memoryPerMember = 160<<20 + databaseOnHeap

// limitMemory sets the memory limit of the Go runtime, unless GOMEMLIMIT is set. Without a limit, a
// flood of requests could grow the heap faster than garbage is collected.
func limitMemory(members int) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(int64(members) * memoryPerMember)
	}
}

// start starts the members, and fails if one of them cannot start. But if there are several, it
// skips those that were removed from the cluster.
func start(ctx context.Context, configs []member.Config, logger *slog.Logger) ([]*member.Member, error) {
	started := make([]*member.Member, len(configs))
	// The members of a new cluster wait for each other, so start them together.
	group, ctx := errgroup.WithContext(ctx)
	for i, cfg := range configs {
		cfg.Logger = logger
		group.Go(func() (err error) {
			started[i], err = member.Start(ctx, cfg)
			if errors.Is(err, raftnode.ErrRemoved) && len(configs) > 1 {
				logger.Warn("a member was not started because it was removed from the cluster", "member", cfg.ID, "why", err)
				return nil
			}
			if err != nil {
				return fmt.Errorf("member %d: %w", cfg.ID, err)
			}
			return nil
		})
	}
	err := group.Wait()
	members := slices.DeleteFunc(started, func(m *member.Member) bool { return m == nil })
	if err != nil {
		for _, m := range members {
			err = errors.Join(err, m.Close())
		}
		return nil, err
	}
	if len(members) == 0 {
		return nil, errors.New("all members were removed from the cluster: delete the data directory to start a new cluster")
	}
	return members, nil
}

// wait waits for all members to stop. If ctx ends, it shuts them down. It returns the error of the
// member that failed last, or nil. A member that was removed from the cluster has not failed.
func wait(ctx context.Context, members []*member.Member, logger *slog.Logger) error {
	var last error
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, m := range members {
		all.Go(func() {
			err := end(ctx, m, len(members) == 1)
			switch {
			case errors.Is(err, raftnode.ErrRemoved):
				logger.Warn("a member has stopped", "member", m.ID(), "why", err)
			case err != nil:
				if len(members) > 1 { // the other members go on, so log the error now
					logger.Error("a member has failed", "member", m.ID(), "err", err)
				}
				mu.Lock()
				defer mu.Unlock()
				last = fmt.Errorf("member %d: %w", m.ID(), err)
			}
		})
	}
	all.Wait()
	return last
}

// end waits until a member has stopped. If ctx ends first, end stops the member. A member that is
// alone in this process transfers leadership before it stops. Several members in one process stop
// together, so a transfer among them would be useless.
func end(ctx context.Context, m *member.Member, alone bool) error {
	select {
	case <-m.Done():
		return m.Err()
	case <-ctx.Done():
	}
	if alone {
		return m.Shutdown()
	}
	return m.Close()
}
