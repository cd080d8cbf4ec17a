// Package replicasim hides the type parameters of a state machine from simulators.
package replicasim

import (
	"bytes"
	"io"

	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/replica"
)

var findExtras = runner.ExtrasOf[replica.Position, replica.DigestWriter]

// Machines creates copies of a state machine.
type Machines interface {
	// Copy returns a state machine whose state on disk, if it has one, is in dir.
	Copy(dir string) Copy
	// Encode returns an encoded command.
	Encode(command any) ([]byte, error)
}

// Copy is a copy of the state machine.
type Copy interface {
	// At calls replica.Positioned.At, if the machine has it.
	At(index, term uint64)
	// Apply executes an encoded command.
	Apply(command []byte) (result any, err error)
	// Snapshot calls replica.Machine.Snapshot.
	Snapshot() (func(io.Writer) error, error)
	// Restore calls replica.Machine.Restore.
	Restore(r io.Reader) error
	// Machine returns the user's state machine, without any wrapper.
	Machine() any
	// Close releases the files of the machine.
	Close()

	// Hosted returns the machine for a member. Then the member applies the commands.
	Hosted() runner.AnyMachine
	// NewResult returns a pointer to a new result.
	NewResult() any
	// Value returns the result behind such a pointer.
	Value(result any) any
}

// New returns the copies that `create` makes. The error matches ErrConfig if the commands
// cannot be encoded.
func New[M runner.Machine[C, R], C, R any](create func(dir string) M) (Machines, error) {
	var none M
	typed, err := runner.NewTyped[M, C, R](none, findExtras)
	if err != nil {
		return nil, err
	}
	return &machines[M, C, R]{create: create, typed: typed}, nil
}

// Eagerly takes the results of Snapshot or Digest, and lets the function write to memory at once. It
// returns a function that writes those bytes.
func Eagerly(write func(io.Writer) error, err error) (func(io.Writer) error, error) {
	if write == nil || err != nil {
		return nil, err
	}
	var file bytes.Buffer
	if err := write(&file); err != nil {
		return nil, err
	}
	return func(w io.Writer) error { _, err := w.Write(file.Bytes()); return err }, nil
}

type machines[M runner.Machine[C, R], C, R any] struct {
	create func(dir string) M
	typed  runner.Typed[M, C, R] // without a machine
}

func (s *machines[M, C, R]) Copy(dir string) Copy {
	return &machineCopy[M, C, R]{typed: s.typed.With(s.create(dir), findExtras)}
}

func (s *machines[M, C, R]) Encode(command any) ([]byte, error) {
	data, err := s.typed.Encode(command.(C))
	if err != nil {
		return nil, err
	}
	return data[wire.TagSize:], nil
}

type machineCopy[M runner.Machine[C, R], C, R any] struct {
	typed   runner.Typed[M, C, R]
	applied uint64
}

func (c *machineCopy[M, C, R]) At(index, term uint64) { c.typed.At(index, term) }

func (c *machineCopy[M, C, R]) Apply(command []byte) (any, error) {
	var r R
	if err := c.typed.Apply(command, wire.Tag{Seq: wire.FirstSeq(0)}, &r); err != nil {
		return nil, err
	}
	c.applied++
	if disk := c.typed.Persistent(); disk != nil {
		return r, disk.Commit(c.applied)
	}
	return r, nil
}

func (c *machineCopy[M, C, R]) Snapshot() (func(io.Writer) error, error) {
	return runner.TakeSnapshot(&c.typed)
}

func (c *machineCopy[M, C, R]) Restore(r io.Reader) error {
	disk := c.typed.Persistent()
	if disk == nil {
		return c.typed.Restore(r)
	}
	if err := disk.Commit(0); err != nil {
		return err
	}
	if err := c.typed.Restore(r); err != nil {
		return err
	}
	return disk.Commit(max(c.applied, 1))
}

// Close closes the state machine if it is an io.Closer.
func (c *machineCopy[M, C, R]) Close() {
	if c, ok := any(c.typed.Machine).(io.Closer); ok {
		_ = c.Close() // the state machine and its files are not used any more
	}
}

func (c *machineCopy[M, C, R]) Machine() any { return c.typed.Machine }

func (c *machineCopy[M, C, R]) Hosted() runner.AnyMachine { return &c.typed }

func (c *machineCopy[M, C, R]) NewResult() any { return new(R) }

func (c *machineCopy[M, C, R]) Value(result any) any { return *result.(*R) }
