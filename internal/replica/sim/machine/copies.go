package machine

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/sim/replicasim"
	"github.com/raft/raft/internal/replica/sim/simhost"
)

func (t *Test) newCopy() replicasim.Copy {
	return t.machines.Copy(t.newDir())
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
func (t *Test) apply(c replicasim.Copy, e simhost.Entry) (result any) {
	defer func() {
		if reason := recover(); reason != nil {
			result = panicked{reason}
		}
	}()
	c.At(e.Index, e.Term)
	result, err := c.Apply(e.Command)
	if err != nil {
		return panicked{err}
	}
	return result
}

// panicked is the result of a command that panicked or could not be decoded.
type panicked struct{ Reason any }

func (p panicked) String() string { return fmt.Sprintf("no result: %v", p.Reason) }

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
	eagerMachine  struct{ runner.AnyMachine }
)

func (m eagerMachines) Copy(dir string) replicasim.Copy { return eagerCopy{m.Machines.Copy(dir)} }

func (c eagerCopy) Hosted() runner.AnyMachine {
	return eagerMachine{c.Copy.Hosted()}
}

func (m eagerMachine) Snapshot() (func(io.Writer) error, error) {
	return replicasim.Eagerly(runner.TakeSnapshot(m.AnyMachine))
}

// written takes the results of Snapshot, and returns the bytes.
func written(write func(io.Writer) error, err error) ([]byte, error) {
	var file bytes.Buffer
	if err == nil {
		err = write(&file)
	}
	return file.Bytes(), err
}

// verifiable reports whether a program with this machine may call Verify.
func (t *Test) verifiable() bool {
	if t.mayVerify == nil {
		t.mayVerify = new(t.Alone == nil || t.Alone.EqualDigests() && (t.Alone.WaitsForWriter() || t.overlapsSnapshots()))
	}
	return *t.mayVerify
}

// overlapsSnapshots reports whether the machine may take a snapshot before it has written the former one.
func (t *Test) overlapsSnapshots() bool {
	const snapshots = 8
	const eagerCopy = 0 // writes each snapshot at once; the other copy writes them all at the end
	var states [2][][]byte
	for i, c := range []replicasim.Copy{t.newCopy(), t.newCopy()} {
		defer c.Close()
		var writers []func(io.Writer) error
		for n := range uint64(snapshots) {
			command, _ := t.machines.Encode(t.commandNumber(1, n)) // after an error, neither copy applies anything
			t.apply(c, simhost.Entry{Index: n + 1, Term: 1, Command: command})
			write, err := c.Snapshot()
			if i == eagerCopy {
				write, err = replicasim.Eagerly(write, err)
			}
			if err != nil {
				break
			}
			writers = append(writers, write)
		}
		for _, write := range writers {
			state, _ := written(write, nil) // an error shows in the bytes
			states[i] = append(states[i], state)
		}
	}
	return slices.EqualFunc(states[0], states[1], func(a, b []byte) bool {
		return len(a) == len(b) && (t.digests || bytes.Equal(a, b))
	})
}
