package pages

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
)

// Explain makes the error of a write match raftlog.ErrFull, if the disk has no room.
func Explain(err error) error {
	if noRoom.matches(err) {
		return fmt.Errorf("%w: %w", raftlog.ErrFull, err)
	}
	return err
}

// Err returns the Failure, or else why the checkpoint could not be loaded.
func (s *Store) Err() error { return cmp.Or(s.Failure(), load(&s.damaged)) }

// Failure returns the first failure of the disk. From then on, the store writes nothing.
func (s *Store) Failure() error { return load(&s.failure) }

func load(p *atomic.Pointer[error]) error {
	if err := p.Load(); err != nil {
		return *err
	}
	return nil
}

func (s *Store) fail(err error) error {
	s.failure.CompareAndSwap(nil, &err)
	return s.Failure()
}

func (s *Store) damage(format string, args ...any) error {
	return fmt.Errorf("%w: raftsql: the database in %s is corrupt: %s", raft.ErrDataLoss, s.disk.Dir, fmt.Sprintf(format, args...))
}

// failWrite returns the error for a write that has failed, and keeps it unless its cause may pass.
func (s *Store) failWrite(err error) error {
	err = fmt.Errorf("raftsql: writing the database: %w", Explain(err))
	if errors.Is(err, raftlog.ErrFull) || noDescriptors.matches(err) {
		return err
	}
	return s.fail(err)
}
