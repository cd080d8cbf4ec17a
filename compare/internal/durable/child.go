package durable

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"

	"github.com/raft/raft/compare/internal/load"
)

// These environment variables say what a child process does for its parent.
const (
	// hostVariable holds a hostConfig as JSON. The process runs a host, which the parent can kill.
	hostVariable = "COMPARE_HOST"
	// sideVariable holds a groupSide as JSON. The process makes one measurement.
	sideVariable = "COMPARE_SIDE"
)

// RunChild must be the first call in main. If this package has started the process as a child,
// RunChild does the child's work and never returns. Otherwise, it does nothing.
func RunChild() {
	work := runHost
	text, isChild := os.LookupEnv(hostVariable)
	if !isChild { // a host may inherit sideVariable from its parent, so hostVariable is checked first
		work = runSide
		text, isChild = os.LookupEnv(sideVariable)
	}
	if !isChild {
		return
	}
	if err := work(text); err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func runHost(text string) error {
	var cfg hostConfig
	if err := json.Unmarshal([]byte(text), &cfg); err != nil {
		return err
	}
	i := slices.IndexFunc(hostLibraries, func(lib hostLibrary) bool { return lib.name == cfg.Library })
	if i < 0 {
		return fmt.Errorf("no library %q", cfg.Library)
	}
	h, err := hostLibraries[i].open(cfg)
	if err != nil {
		return err
	}
	if err := startGroups(h, cfg.Groups, load.NewCounter(cfg.Groups)); err != nil {
		return err
	}
	fmt.Println("started")
	_, err = io.Copy(io.Discard, os.Stdin) // wait until the parent ends, which closes this pipe
	return err
}

// child is a process that runs a host.
type child struct{ *exec.Cmd }

// startChild starts a process, and waits until its host has started all groups.
func startChild(cfg hostConfig) (*child, error) {
	name, err := os.Executable()
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(cfg)
	if err != nil {
		return nil, err
	}
	c := &child{exec.Command(name)}
	c.Env = append(os.Environ(), hostVariable+"="+string(text))
	c.Stderr = os.Stderr
	if _, err := c.StdinPipe(); err != nil { // the child runs until this pipe is closed
		return nil, err
	}
	stdout, err := c.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := c.Start(); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(stdout, make([]byte, 1)); err != nil {
		return nil, errors.Join(errors.New("the process of a host has ended"), c.kill())
	}
	return c, nil
}

// kill kills the process, and waits until it has ended.
func (c *child) kill() error {
	err := c.Process.Kill()
	_ = c.Wait() // the error only says that the process was killed
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}
