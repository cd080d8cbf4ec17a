package pages

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raft/raft"
)

// A block that cannot be read, or has wrong bytes, fails only its readers. The Store remembers its number for Recheck.

// ReadError says that the disk has refused a read. That may pass, so it does not match raft.ErrDataLoss.
type ReadError struct {
	what, dir string
	cause     error
}

func (e *ReadError) Error() string {
	return fmt.Sprintf("raftsql: %s of the database in %s cannot be read: %v", e.what, e.dir, e.cause)
}

// Unwrap returns the error of the disk.
func (e *ReadError) Unwrap() error { return e.cause }

// AsLoss returns the error for a read that is given up.
func (e *ReadError) AsLoss() error { return fmt.Errorf("%w: %w", raft.ErrDataLoss, e) }

// IsFlaw reports whether an error comes from wrong bytes, or is a ReadError.
func IsFlaw(err error) bool {
	_, unreadable := errors.AsType[*ReadError](err)
	return unreadable || errors.Is(err, raft.ErrDataLoss)
}

// mostSuspects limits the memory if all reads fail. Later reads find the other blocks again.
const mostSuspects = 64

// suspect remembers a block after a failed read, unless the content of the View has been discarded.
func (v *View) suspect(n int64, err error) (noted bool) {
	s := v.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if v.era != s.era || !IsFlaw(err) {
		return false
	}
	if len(s.suspects) < mostSuspects && !slices.Contains(s.suspects, n) {
		s.suspects = append(s.suspects, n)
	}
	return true
}

// read is load for a caller that can fail.
func (v *View) read(n int64, to *content) error {
	err := v.load(n, to)
	if err == nil {
		return nil
	}
	if noted := v.suspect(n, err); noted && v.store.OnFlaw != nil {
		v.store.OnFlaw(err)
	}
	return err
}

// readBase is load for a committed change, which cannot be left out.
func (v *View) readBase(n int64, to *content) error {
	for pauses := 0; ; pauses++ {
		err := v.load(n, to)
		if err == nil {
			return nil
		}
		v.suspect(n, err)
		failed, mayPass := errors.AsType[*ReadError](err)
		if !mayPass || v.store.AwaitRead == nil {
			return err
		}
		if again := v.store.AwaitRead(pauses); !again {
			return failed.AsLoss()
		}
	}
}

// Recheck reads the blocks again that have failed in any version, and forgets those that are good in this one.
// It returns the first error.
func (v *View) Recheck() error {
	s := v.store
	s.mu.Lock()
	suspects := slices.Clone(s.suspects)
	s.mu.Unlock()
	for _, n := range suspects {
		if err := v.load(n, new(content)); err != nil {
			return err
		}
		s.mu.Lock()
		s.suspects = slices.DeleteFunc(s.suspects, func(other int64) bool { return other == n })
		s.mu.Unlock()
	}
	return nil
}
