package storage

import (
	"errors"
	"fmt"
)

var (
	// ErrOptions: the Options are invalid. The message names the field and the reason.
	ErrOptions = errors.New("storage: invalid options")
	// ErrLocked: another Store, in this process or another one, has the directory open.
	ErrLocked = errors.New("storage: the data directory is in use")
	// ErrWrongStore: the directory belongs to another cluster or member, or has a format that this
	// version of the program cannot read. The error is a *WrongStoreError.
	ErrWrongStore = errors.New("storage: the data directory does not belong to this member")
	// ErrCorrupt: stored data are damaged, or acknowledged data are missing. The error is a
	// *CorruptError.
	ErrCorrupt = errors.New("storage: corrupt")
	// ErrFailed: the store has failed permanently. The error wraps the cause. The member must stop.
	ErrFailed = errors.New("storage: failed")
	// ErrClosed: the Store, or the View, is closed.
	ErrClosed = errors.New("storage: closed")
	// ErrInvalid: the call violates a rule of this package or of Raft. Nothing was written.
	ErrInvalid = errors.New("storage: invalid arguments or order of calls")
	// ErrNotStaged: Save got a snapshot whose contents Stage has not stored. Nothing was written.
	ErrNotStaged = errors.New("storage: the snapshot cannot be installed, because its data has not been staged")
	// ErrBusy: another snapshot is being staged; try again later.
	ErrBusy = errors.New("storage: another snapshot is being staged")
	// ErrNotFound: the state machine does not have the key.
	ErrNotFound = errors.New("storage: key not found")
)

// remedyReplace is the advice for a member that has lost acknowledged data.
const remedyReplace = "remove this member from the cluster, move its data directory away, " +
	"and add an empty member under an id that was never used"

// CorruptError describes damaged data, and says what to do.
type CorruptError struct {
	// Where names the directory, file or record.
	Where string
	// What is a sentence that describes the damage.
	What string
	// Remedy says what an operator can do.
	Remedy string
	// Err is the cause, or nil.
	Err error
}

func (e *CorruptError) Error() string {
	s := fmt.Sprintf("%v: %s: %s", ErrCorrupt, e.Where, e.What)
	if e.Err != nil {
		s += fmt.Sprintf(": %v", e.Err)
	}
	return s + " (" + e.Remedy + ")"
}

// Is matches ErrCorrupt.
func (e *CorruptError) Is(target error) bool { return target == ErrCorrupt }

// Unwrap returns the cause.
func (e *CorruptError) Unwrap() error { return e.Err }

func corrupt(where, what string, err error) *CorruptError {
	return &CorruptError{Where: where, What: what, Remedy: remedyReplace, Err: err}
}

// WrongStoreError says why the directory does not fit the Options or this program.
type WrongStoreError struct {
	// Dir is the directory.
	Dir string
	// Field is "cluster id", "member id", "format version" or "database format version".
	Field string
	// Stored is the value in the directory, Wanted the one that is expected.
	Stored, Wanted uint64
}

const (
	fieldVersion         = "format version"
	fieldDatabaseVersion = "database format version"
)

func (e *WrongStoreError) Error() string {
	what := fmt.Sprintf("%s has %s %d, not %d", e.Dir, e.Field, e.Stored, e.Wanted)
	if e.Field != fieldVersion && e.Field != fieldDatabaseVersion {
		return fmt.Sprintf("%v: %s", ErrWrongStore, what)
	}
	written := "a newer"
	if e.Stored < e.Wanted {
		written = "another"
	}
	return fmt.Sprintf("storage: %s: it was written by %s version of this program, use that one", what, written)
}

// Is matches ErrWrongStore.
func (e *WrongStoreError) Is(target error) bool { return target == ErrWrongStore }

// failedError is the permanent failure of a Store.
type failedError struct{ cause error }

func (e *failedError) Error() string   { return fmt.Sprintf("%v: %v", ErrFailed, e.cause) }
func (e *failedError) Is(t error) bool { return t == ErrFailed }
func (e *failedError) Unwrap() error   { return e.cause }
func invalidf(f string, a ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(f, a...))
}
