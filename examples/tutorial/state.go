package main

import (
	"encoding/gob"
	"io"
	"strings"
)

// Step 1: the state machine. Replace store by your own.

// newState returns the state machine of the member whose directory is dir. It opens nothing: Load does.
func newState(dir string) stateMachine { return store{} }

// stateMachine is the replicated state. An error stops the member, except one of Query.
// Query may run during Query, Snapshot and Commit. No other calls overlap.
type stateMachine interface {
	// Apply executes a command. It must be deterministic, and must not change the command.
	// The result must stay valid after the call, as must that of Query: copy it out of a database.
	// Reject an invalid command in the result: an error would stop every member.
	Apply(command []byte) (result []byte, err error)
	// Query reads the state. Later commands must not change the bytes of a result.
	Query(question []byte) (result []byte, err error)
	// Snapshot writes the whole state, and Restore replaces the whole state.
	Snapshot(w io.Writer) error
	Restore(r io.Reader) error

	// Commit stores the effects of Apply and Restore in one atomic write with their position.
	// Query and Snapshot need not see those effects earlier.
	Commit(position) error
	// Load opens the database at start, and returns the stored position. If it succeeds, a state
	// that is an io.Closer is closed at the stop. For a state in memory, Commit and Load do nothing.
	Load() (position, error)
}

// position says how much of the log a state includes.
type position struct {
	Index uint64
	// Addresses has the host:port of all members up to Index, including the removed ones.
	Addresses map[uint64]string
}

// store is a map in memory. A command is "key=value", and returns the previous value.
// An empty value deletes the key. A question is a key.
type store map[string]string

func (s store) Apply(command []byte) ([]byte, error) {
	key, value, _ := strings.Cut(string(command), "=")
	previous := s[key]
	if value == "" {
		delete(s, key)
	} else {
		s[key] = value
	}
	return []byte(previous), nil
}

func (s store) Query(key []byte) ([]byte, error) { return []byte(s[string(key)]), nil }

func (s store) Snapshot(w io.Writer) error { return gob.NewEncoder(w).Encode(s) }

func (s store) Restore(r io.Reader) error {
	clear(s)
	return gob.NewDecoder(r).Decode(&s)
}

func (store) Commit(position) error { return nil }

func (store) Load() (position, error) { return position{}, nil }
