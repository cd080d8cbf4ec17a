package replica

import (
	"io"

	"github.com/raft/raft/internal/replicasim"
)

// Simulated is for package rafttest. Its result is internal, and may change with any version. To
// test a state machine, call the method Run of rafttest.Machine.
func Simulated[M Machine[C, R], C, R any](create func(dir string) M) (replicasim.Machines, error) {
	codec, err := newCodec[C]()
	if err != nil {
		return nil, err
	}
	return &simulatedMachines[M, C, R]{create: create, codec: codec}, nil
}

type simulatedMachines[M Machine[C, R], C, R any] struct {
	create func(dir string) M
	codec  codec[C]
}

func (s *simulatedMachines[M, C, R]) copy(dir string) *simulatedCopy[M, C, R] {
	return &simulatedCopy[M, C, R]{typedMachine: &typedMachine[M, C, R]{machine: s.create(dir), codec: s.codec}}
}

func (s *simulatedMachines[M, C, R]) Copy(dir string) (replicasim.Copy, error) {
	return s.copy(dir), nil
}

func (s *simulatedMachines[M, C, R]) Encode(command any) ([]byte, error) {
	return s.codec.encode(0, command.(C))
}

func (s *simulatedMachines[M, C, R]) NewHost(o replicasim.HostOptions) (replicasim.Host, error) {
	return openSimulated(o, func(dir string) simulatedMachine { return s.copy(dir) })
}

// simulatedMachine is the state machine of a member, without its type parameters.
type simulatedMachine interface {
	anyMachine
	Machine() any
	Close()
	// encode returns an encoded command, with room for its tag.
	encode(command any) ([]byte, error)
	// newResult returns a pointer to a new result. value returns the result behind such a pointer.
	newResult() any
	value(result any) any
}

// simulatedCopy is one copy of the state machine under test. It belongs to a member, or the
// simulator uses it directly, as a replicasim.Copy.
type simulatedCopy[M Machine[C, R], C, R any] struct {
	*typedMachine[M, C, R]
	applied uint64
}

func (c *simulatedCopy[M, C, R]) Apply(command []byte) (any, error) {
	var r R
	if err := c.apply(command, true, &r); err != nil {
		return nil, err
	}
	c.applied++
	if disk := c.persistent(); disk != nil {
		return r, disk.Commit(c.applied)
	}
	return r, nil
}

func (c *simulatedCopy[M, C, R]) Snapshot() (func(io.Writer) error, error) {
	return takeSnapshot(c.typedMachine)
}

func (c *simulatedCopy[M, C, R]) Restore(r io.Reader) error {
	disk := c.persistent()
	if disk == nil {
		return c.restore(r)
	}
	if err := disk.Commit(0); err != nil {
		return err
	}
	if err := c.restore(r); err != nil {
		return err
	}
	return disk.Commit(max(c.applied, 1))
}

// Close closes the state machine if it is an io.Closer.
func (c *simulatedCopy[M, C, R]) Close() {
	if c, ok := any(c.machine).(io.Closer); ok {
		_ = c.Close() // the state machine and its files are not used any more
	}
}

func (c *simulatedCopy[M, C, R]) Machine() any { return c.machine }

func (c *simulatedCopy[M, C, R]) encode(command any) ([]byte, error) {
	return c.codec.encode(tagSize, command.(C))
}

func (c *simulatedCopy[M, C, R]) newResult() any { return new(R) }

func (c *simulatedCopy[M, C, R]) value(result any) any { return *result.(*R) }

// observedMachine records which commands the state machine has executed. It tells them apart by the
// pointers to their results.
type observedMachine struct {
	anyMachine
	ran []any
	// synced is called after each Sync of a state machine that keeps its state on disk.
	synced func()
}

func (m *observedMachine) persistent() Persistent {
	if disk := m.anyMachine.persistent(); disk != nil {
		return observedDisk{Persistent: disk, synced: m.synced}
	}
	return nil
}

type observedDisk struct {
	Persistent
	synced func()
}

func (d observedDisk) Sync() error {
	err := d.Persistent.Sync()
	if err == nil {
		d.synced()
	}
	return err
}

func (m *observedMachine) apply(command []byte, strict bool, result any) error {
	err := m.anyMachine.apply(command, strict, result)
	if err == nil {
		m.ran = append(m.ran, result)
	}
	return err
}
