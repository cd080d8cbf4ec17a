// Package child runs members in processes of their own. A child is the same program as its parent,
// which controls it by net/rpc over loopback.
package child

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/raft/raft/compare/internal/measure"
)

const (
	// parentVariable holds the address at which the parent waits for its child.
	parentVariable = "COMPARE_PARENT"
	// ProfileVariable may hold the absolute name of a file. Then each child that is stopped writes
	// a processor profile to a file with that name, a dot, and its process id.
	ProfileVariable = "COMPARE_PROFILE"
)

// Serve must be the first call in main. In a child, it serves calls of the services' methods until
// the parent closes the connection or ends, and then exits. Otherwise, it does nothing.
func Serve(services ...any) {
	parent, isChild := os.LookupEnv(parentVariable)
	if !isChild {
		return
	}
	if err := serve(parent, append(services, Self{})); err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serve(parent string, services []any) error {
	for _, s := range services {
		if err := rpc.Register(s); err != nil {
			return err
		}
	}
	conn, err := net.Dial("tcp", parent)
	if err != nil {
		return err
	}
	var profile bytes.Buffer
	name := os.Getenv(ProfileVariable)
	if name != "" {
		if err := pprof.StartCPUProfile(&profile); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	go rpc.ServeConn(watched{conn, cancel}) // it would wait for calls that never return
	<-ctx.Done()
	if name == "" {
		return nil
	}
	pprof.StopCPUProfile()
	return os.WriteFile(fmt.Sprint(name, ".", os.Getpid()), profile.Bytes(), 0o644)
}

// watched is a connection that reports its end.
type watched struct {
	net.Conn
	ended func()
}

func (c watched) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		c.ended()
	}
	return n, err
}

// Process is a running child.
type Process struct {
	cmd    *exec.Cmd
	client *rpc.Client
	ended  chan struct{}
}

// Start starts a child with dir as its working directory.
func Start(dir string) (*Process, error) {
	name, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return StartProgram(name, dir)
}

// StartProgram is Start for another program that calls Serve.
func StartProgram(name, dir string) (*Process, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	p := &Process{cmd: exec.Command(name), ended: make(chan struct{})}
	p.cmd.Dir, p.cmd.Env = dir, append(os.Environ(), parentVariable+"="+listener.Addr().String())
	stderr, err := p.cmd.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(p.ended)
		defer listener.Close() // ends Accept if the child has never connected
		passOn(stderr)
		_ = p.cmd.Wait() // a failure shows in the calls
	}()
	conn, err := listener.Accept()
	if err != nil {
		p.Kill()
		return nil, fmt.Errorf("the process of a member has ended at its start: %w", err)
	}
	p.client = rpc.NewClient(conn)
	return p, nil
}

// passOn prints the errors of a child. It omits dragonboat's report of its soft settings, which
// comes before its log can be turned off.
func passOn(stderr io.Reader) {
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		if !strings.Contains(lines.Text(), "settings: Setting") {
			fmt.Fprintln(os.Stderr, lines.Text())
		}
	}
}

// Call calls a method, such as "Member.Open", in a child.
func Call[R any](ctx context.Context, p *Process, method string, argument any) (none R, _ error) {
	if p == nil || ctx.Err() != nil {
		return none, errors.Join(fmt.Errorf("%s was not called", method), context.Cause(ctx))
	}
	reply := new(R)
	select {
	case call := <-p.client.Go(method, argument, reply, nil).Done:
		if call.Error != nil {
			return none, fmt.Errorf("%s: %w", method, call.Error)
		}
		return *reply, nil
	case <-measure.Interrupted():
		return none, measure.ErrInterrupted
	case <-ctx.Done():
		return none, fmt.Errorf("%s: %w", method, context.Cause(ctx))
	}
}

// Kill ends the child as a crash would, and waits until it has ended.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // fails if it has ended already
	<-p.ended
}

// Stop lets the child write its profile, and waits until it has ended. Its members are not closed.
func (p *Process) Stop() {
	_ = p.client.Close()
	defer time.AfterFunc(10*time.Second, p.Kill).Stop()
	<-p.ended
}
