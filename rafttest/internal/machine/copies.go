package machine

import (
	"fmt"
	"os"
	"path/filepath"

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
