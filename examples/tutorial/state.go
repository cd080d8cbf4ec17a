package main

import "io"

// Step 1: the state machine. Replace store by your own.

// newState returns the state machine of the member whose directory is dir. It opens nothing: Load does.
func newState(dir string) stateMachine { return &store{} }

// stateMachine is the replicated state. An error stops the member, except one of Query.
// Query may run during Query, Freeze and Commit. Snapshot may run during Apply, Query and Commit.
// HasID may run at any time. No other calls overlap.
type stateMachine interface {
	// Apply executes a command. It must be deterministic, and must not change the command.
	// The result must stay valid after the call, as must that of Query: copy it out of a database.
	// Reject an invalid command in the result: an error would stop every member.
	Apply(command []byte) (result []byte, err error)
	// Query reads the state. Later commands must not change the bytes of a result.
	Query(question []byte) (result []byte, err error)
	// HasID reports whether the command has a request id, by which Apply skips a repetition. It must not read the state.
	HasID(command []byte) bool

	// Freeze takes a view of the state that later commands do not change. Writes wait for it, so copy little.
	Freeze() error
	// Snapshot writes that view in the background, and releases it. It follows each Freeze, unless the member stops.
	Snapshot(w io.Writer) error
	// Restore replaces the whole state.
	Restore(r io.Reader) error

	// Commit stores the effects of Apply and Restore in one atomic write with their position.
	// Query and Freeze need not see those effects earlier.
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
