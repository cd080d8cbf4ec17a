// Package testmachine has state machines for tests. Each result depends on all earlier commands and
// their order. So if a cluster loses, repeats or reorders a command, later results are wrong.
package testmachine

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// InMemory tests the library with a state machine that keeps its state in memory.
var InMemory = rafttest.Machine[*Memory, Note, Place]{
	New:     func(string) *Memory { return &Memory{} },
	Command: randomNote,
	Read:    func(m *Memory) any { return m.Place() },
}

// OnDisk tests the library with a state machine that keeps its state on disk.
var OnDisk = rafttest.Machine[*Disk, Note, Place]{
	New:     OpenDisk,
	Command: randomNote,
	Read:    func(d *Disk) any { return d.Place() },
}

// Note is a command.
type Note struct{ Number uint64 }

// randomNote returns a random command. Two equal ones are unlikely.
func randomNote(r *rand.Rand) Note { return Note{Number: r.Uint64() >> 32} }

// Place is the result of a command: its position among all commands, and a digest of all commands
// so far, with their positions in the log.
type Place struct {
	At  int
	Sum uint64
}

// Memory is a machine that remembers all commands.
type Memory struct {
	Notes []uint64
	Sum   uint64
	next  replica.Position
}

// At implements replica.Positioned.
func (m *Memory) At(p replica.Position) { m.next = p }

// Apply implements replica.Machine.
func (m *Memory) Apply(n Note) Place {
	m.Notes = append(m.Notes, n.Number)
	m.Sum = m.Sum*1099511628211 + n.Number + m.next.Index<<32 + m.next.Term<<48
	return m.Place()
}

// Place returns the result of the last command.
func (m *Memory) Place() Place { return Place{At: len(m.Notes), Sum: m.Sum} }

// Snapshot implements replica.Machine.
func (m *Memory) Snapshot() (func(io.Writer) error, error) {
	state := Memory{Notes: slices.Clone(m.Notes), Sum: m.Sum}
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

// Restore implements replica.Machine.
func (m *Memory) Restore(r io.Reader) error {
	*m = Memory{}
	return json.NewDecoder(r).Decode(m)
}

// Disk is a Memory that also writes its state to a file. Each call of Commit appends a record.
//
// It keeps no file open, because it must have no method Close: the simulator would then never lose its unsynced commits.
type Disk struct {
	Memory
	path string
	// err is the error that makes the file unusable.
	err     error
	applied uint64
	// stored is the number of notes in the file.
	stored int
}

// commit is one line of the file. The new list of notes is the old one cut to length Keep, plus
// Notes.
type commit struct {
	Applied uint64
	Keep    int
	Notes   []uint64
	Sum     uint64
}

// OpenDisk returns the machine whose state is in dir.
func OpenDisk(dir string) *Disk {
	d := &Disk{path: filepath.Join(dir, "commits")}
	file, err := os.OpenFile(d.path, os.O_RDONLY|os.O_CREATE, 0o600)
	if err != nil {
		d.err = err
		return d
	}
	defer file.Close()
	lines := json.NewDecoder(file)
	for {
		var c commit
		if err := lines.Decode(&c); err != nil {
			if !errors.Is(err, io.EOF) {
				d.err = err
			}
			d.stored = len(d.Notes)
			return d
		}
		d.applied, d.Notes, d.Sum = c.Applied, append(d.Notes[:c.Keep], c.Notes...), c.Sum
	}
}

// Applied implements replica.Persistent.
func (d *Disk) Applied() (uint64, error) { return d.applied, d.err }

// Restore implements replica.Machine.
func (d *Disk) Restore(r io.Reader) error {
	d.stored = 0
	return d.Memory.Restore(r)
}

// Commit implements replica.Persistent.
func (d *Disk) Commit(index uint64) error {
	line, err := json.Marshal(commit{Applied: index, Keep: d.stored, Notes: d.Notes[d.stored:], Sum: d.Sum})
	if err == nil {
		err = d.append(line)
	}
	if err != nil {
		return fmt.Errorf("testmachine: %w", err)
	}
	d.stored = len(d.Notes)
	return nil
}

func (d *Disk) append(line []byte) error {
	file, err := os.OpenFile(d.path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = file.Write(line)
	return errors.Join(err, file.Close())
}

// Sync implements replica.Persistent. It need not sync the file, because the simulator provides the
// durability: it copies the file after each Sync, and uses that copy after a power failure.
func (d *Disk) Sync() error { return nil }
