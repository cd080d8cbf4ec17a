package main

// This file and demo_member.go implement the flag -demo. Your own program needs neither.

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// downtime is how long a killed member stays down.
var downtime = 15 * time.Second

const tour = `
Three members are running, and member %[1]d leads. Try this in another terminal.

Write on one member, and read on another:
    curl -X POST '%[2]s/visits?by=1'
    curl %[3]s/visits

Watch the cluster in a browser:
    %[2]s/raft/

Kill the leader. The other two elect a new one, and keep counting:
    %[4]s
    curl -X POST '%[2]s/visits?by=1'

The logs and the data are in %[5]s.
Ctrl-C stops the members, and deletes that directory.
`

const comeback = `
Member %d is back, and has the writes that it missed:
    curl %s/visits
`

const encore = `
Member %d leads now. To kill it:
    %s
`

// demo runs three members, and tells the user what to try.
type demo struct {
	dir     string
	members []*demoMember
	leader  *demoMember // as last printed, or nil
	toured  bool        // the tour was printed
}

// runDemo runs the demo until ctx ends, or the process that has started this one.
func runDemo(ctx context.Context, port int) error {
	if err := checkDemoFlags(); err != nil {
		return err
	}
	if err := checkPorts(port); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGHUP, syscall.SIGQUIT)
	defer stop()
	dir, err := os.MkdirTemp("", "counters-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	d := &demo{dir: dir}
	for id := 1; id <= 3; id++ {
		m := &demoMember{id: id, port: port, dir: dir}
		defer m.kill()
		d.members = append(d.members, m)
	}
	parent := os.Getppid() // if go run is killed, it sends no signal to its program
	for ctx.Err() == nil && os.Getppid() == parent {
		for _, m := range d.members {
			if err := d.supervise(ctx, m); err != nil {
				return err
			}
		}
		d.announceLeader(ctx)
		time.Sleep(200 * time.Millisecond)
	}
	return nil
}

func checkDemoFlags() (err error) {
	flag.Visit(func(f *flag.Flag) {
		if f.Name != "demo" && f.Name != "port" {
			err = fmt.Errorf("-%s is for a single member, and cannot be combined with -demo", f.Name)
		}
	})
	return err
}

// checkPorts returns an error if a member could not listen.
func checkPorts(port int) error {
	if port < 0 || port > 65535-1003 {
		return errors.New("-port must be between 0 and 64532")
	}
	for _, offset := range []int{1, 2, 3, 1001, 1002, 1003} {
		listener, err := net.Listen("tcp", loopback(port+offset))
		if err != nil {
			const remedy = "Stop the program that uses it, or choose other ports, for example with -port"
			return fmt.Errorf("port %d is not available (%w).\n%s %d", port+offset, err, remedy, port+10)
		}
		_ = listener.Close() // nothing was accepted
	}
	return nil
}

// supervise starts m when that is due, and reports its death and its return.
func (d *demo) supervise(ctx context.Context, m *demoMember) error {
	switch {
	case m.process == nil:
		if time.Since(m.stoppedAt) >= downtime {
			return m.start()
		}
	case m.hasExited():
		if !m.serving {
			return m.startError()
		}
		m.noteExit()
		d.leader = nil
		fmt.Printf("\nMember %d has stopped. It starts again in %v.\n", m.id, downtime)
	case !m.serving:
		m.serving = m.answersReads(ctx)
		if m.serving && d.toured {
			fmt.Printf(comeback, m.id, m.url())
		}
	}
	return nil
}

// announceLeader prints what to try with a new leader. It waits until all members serve,
// because only then can the cluster afford to lose one.
func (d *demo) announceLeader(ctx context.Context) {
	if slices.ContainsFunc(d.members, func(m *demoMember) bool { return !m.serving }) {
		return
	}
	i := slices.IndexFunc(d.members, func(m *demoMember) bool { return m.leads(ctx) })
	if i < 0 || d.members[i] == d.leader {
		return
	}
	d.leader = d.members[i]
	if d.toured {
		fmt.Printf(encore, d.leader.id, d.leader.killCommand())
		return
	}
	followers := slices.Concat(d.members[:i], d.members[i+1:])
	fmt.Printf(tour, d.leader.id, followers[0].url(), followers[1].url(), d.leader.killCommand(), d.dir)
	d.toured = true
}
