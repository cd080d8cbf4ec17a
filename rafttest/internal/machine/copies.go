package machine

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/internal/replicasim"
)

func (t *Test) copies(n int) (copies []replicasim.Copy, err error) {
	for range n {
		c, err := t.machines.Copy(t.newDir())
		if err != nil {
			return nil, err
		}
		copies = append(copies, c)
	}
	return copies, nil
}

// newDir returns an empty directory if the machine keeps its state on disk, otherwise "".
func (t *Test) newDir() string {
	if !t.persistent {
		return ""
	}
	t.dirs++
	dir := filepath.Join(t.dir, fmt.Sprint(t.dirs))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		panic(fmt.Sprintf("rafttest: %v", err)) // the test cannot go on without a disk
	}
	return dir
}

// apply executes a command on a copy of the machine. If the machine panics,
// the panic is the result.
func (t *Test) apply(c replicasim.Copy, command []byte) (result any) {
	defer func() {
		if reason := recover(); reason != nil {
			result = panicked{reason}
		}
	}()
	result, err := c.Apply(command)
	if err != nil {
		return panicked{err}
	}
	return result
}

// panicked is the result of a command that panicked or could not be decoded.
type panicked struct{ Reason any }

func (p panicked) String() string { return fmt.Sprintf("no result: %v", p.Reason) }

// see returns what a client reads from a machine.
func (t *Test) see(machine any) any {
	if t.Read == nil {
		return nil
	}
	return t.Read(machine)
}

// avoidWaiting makes the members write their snapshots at once, if the machine waits for that. A run
// has only one goroutine, so it would hang.
func (t *Test) avoidWaiting() {
	if _, done := t.machines.(eagerMachines); !done && t.Alone != nil && t.Alone.WaitsForWriter() {
		t.machines = eagerMachines{t.machines}
	}
}

// An eagerMachine writes each snapshot to memory before Snapshot returns.
type (
	eagerMachines struct{ replicasim.Machines }
	eagerCopy     struct{ replicasim.Copy }
	eagerMachine  struct{ host.AnyMachine }
)

func (m eagerMachines) Copy(dir string) (replicasim.Copy, error) {
	c, err := m.Machines.Copy(dir)
	return eagerCopy{c}, err
}

func (c eagerCopy) Hosted() host.AnyMachine { return eagerMachine{c.Copy.Hosted()} }

func (m eagerMachine) Snapshot() (func(io.Writer) error, error) {
	write, err := host.TakeSnapshot(m.AnyMachine)
	if err != nil {
		return nil, err
	}
	var file bytes.Buffer
	if err := write(&file); err != nil {
		return nil, err
	}
	return func(w io.Writer) error { _, err := w.Write(file.Bytes()); return err }, nil
}
