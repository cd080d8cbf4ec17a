package main

import (
	"context"
	"errors"
	"sync"
)

// maxState limits the bytes of all keys and values, because a snapshot is a single record of the log.
const maxState = 32 << 20

var errFull = errors.New("the store would exceed 32 MiB: delete some keys")

// command is the content of a log entry. ID links it to the request that waits for it.
type command struct {
	ID, Key string
	Value   []byte
	Delete  bool
}

// state is equal on all members that have applied the same entries. A snapshot holds it as JSON.
type state struct {
	Values map[string][]byte
	Bytes  int
	// Addresses also has the removed members, so that their ids are not used again.
	Addresses map[uint64]string
}

// apply must be deterministic, also when it refuses a command.
func (s *state) apply(c command) error {
	bytes := s.Bytes
	if old, found := s.Values[c.Key]; found {
		bytes -= len(c.Key) + len(old)
	}
	if c.Delete {
		delete(s.Values, c.Key)
	} else {
		bytes += len(c.Key) + len(c.Value)
		if bytes > maxState {
			return errFull
		}
		s.Values[c.Key] = c.Value
	}
	s.Bytes = bytes
	return nil
}

// store shares the state with requests. Only node.storeAndApply changes it, and so may read it without the lock.
type store struct {
	mu sync.Mutex
	state
	applied uint64
	changed chan struct{} // closed and replaced when applied grows
}

func newStore() *store {
	return &store{state: state{Values: map[string][]byte{}, Addresses: map[uint64]string{}}, changed: make(chan struct{})}
}

// advance makes the change that leads to the state at an index.
func (s *store) advance(index uint64, change func(*state) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := change(&s.state); err != nil {
		return err
	}
	s.applied = index
	close(s.changed)
	s.changed = make(chan struct{})
	return nil
}

// readAt calls read once the state includes an index.
func (s *store) readAt(ctx context.Context, index uint64, read func(*state)) error {
	s.mu.Lock()
	for s.applied < index {
		changed := s.changed
		s.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
		s.mu.Lock()
	}
	defer s.mu.Unlock()
	read(&s.state)
	return nil
}
