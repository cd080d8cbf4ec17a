// Tutorial builds examples/tutorial, runs three members of it as processes, and measures how long writes wait.
//
//	go -C compare run ./tutorial failover    # for a successor, after kill -9 of the leader
//	go -C compare run ./tutorial snapshots   # while the members take snapshots of a large state
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"
)

type options struct {
	dir       string
	kills     int
	roundTrip time.Duration
	// state and value are sizes in bytes.
	state, value, clients int
}

func main() {
	var o options
	flag.StringVar(&o.dir, "dir", os.TempDir(), "where data directories are made, on a disk: in memory, syncing costs nothing")
	flag.IntVar(&o.kills, "kills", 21, "failover: how often the leader is killed")
	flag.DurationVar(&o.roundTrip, "round-trip", 2*time.Millisecond, "failover: the round trip between members")
	flag.IntVar(&o.state, "state", 256<<20, "snapshots: the bytes of all values")
	flag.IntVar(&o.value, "value", 1<<10, "snapshots: the bytes of one value")
	flag.IntVar(&o.clients, "clients", 16, "snapshots: the number of concurrent writers")
	flag.Parse()
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := run(ctx, flag.Args(), o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, o options, out io.Writer) error {
	scenarios := map[string]func(*cluster, options, io.Writer) error{"failover": failover, "snapshots": snapshots}
	switch {
	case len(args) != 1 || scenarios[args[0]] == nil:
		return errors.New("name one scenario after the flags: failover or snapshots")
	case min(o.kills, o.value, o.clients) < 1 || o.state < o.value:
		return errors.New("-kills, -value and -clients must be positive, and -state at least -value")
	}
	dir, err := os.MkdirTemp(o.dir, "tutorial")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	program := filepath.Join(dir, "tutorial.exe")
	if text, err := exec.CommandContext(ctx, "go", "build", "-o", program, "github.com/raft/raft/examples/tutorial").CombinedOutput(); err != nil {
		return fmt.Errorf("building the tutorial: %w: %s", err, text)
	}
	c := &cluster{ctx: ctx, program: program, dir: dir}
	defer c.close()
	return scenarios[args[0]](c, o, out)
}
