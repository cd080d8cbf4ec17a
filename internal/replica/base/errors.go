package base

import (
	"errors"
	"fmt"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
)

// Package replica exports these errors, and says what they mean.
var (
	ErrNoEffect       = errors.New("replica: the command was not applied")
	ErrUnknownOutcome = errors.New("replica: the outcome of the command is unknown")
	ErrRemoved        = errors.New("replica: this member was removed from the cluster")
	ErrIdentity       = errors.New("replica: the cluster associates this member's id with a different data directory: " +
		"if the original directory was only moved, move it back; otherwise replace this member by one with a new id; " +
		"never use a backup copy of the directory")
	ErrFull        = raftlog.ErrFull
	ErrDeposed     = errors.New("replica: this member has lost leadership")
	ErrDiverged    = errors.New("replica: the states of the members differ")
	ErrSplit       = errors.New("replica: two clusters exist")
	ErrOverloaded  = errors.New("replica: overloaded")
	ErrLastCopy    = errors.New("replica: this may be the last intact copy of the state")
	ErrGap         = errors.New("replica: the commands after this token's log position are not available")
	ErrSafeToRetry = errors.New("replica: the state machine has lost no write")
	ErrClosed      = errors.New("replica: closed")
	ErrConfig      = errors.New("replica: invalid config")
)

// ErrJoins refuses a request for a bootstrap. Another initial member may still take it.
var ErrJoins = fmt.Errorf("%w: Join is set, so this member begins no cluster: if the cluster is new, ask a member without Join", ErrConfig)

// ErrSnapshotCorrupt says that a snapshot file cannot be used.
var ErrSnapshotCorrupt = errors.New("replica: the snapshot is corrupt")

// ErrReplaced says that a copy of the state was given up for a restore, or for a snapshot from the leader.
var ErrReplaced = errors.New("replica: the state of this member is being replaced, by a restore or by a snapshot from the leader")

// ErrSnapshotNotStored says that the own disk has failed to take a received snapshot.
var ErrSnapshotNotStored = errors.New("replica: cannot store a received snapshot")

// NoRoomError says that a transfer has failed for lack of disk space.
type NoRoomError struct {
	Cause error
	// Size is that of the snapshot file, or 0 if the transfer has failed before the sender named it.
	Size int64
}

func (e *NoRoomError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause.
func (e *NoRoomError) Unwrap() error { return e.Cause }

// AsDataLoss returns an error with the text of err that matches raft.ErrDataLoss, too. Use it only for bytes that were
// read and are wrong, or for a file that is missing: never for a read that has failed.
func AsDataLoss(err error) error { return lossError{err} }

type lossError struct{ error }

func (e lossError) Unwrap() []error { return []error{e.error, raft.ErrDataLoss} }

// OutcomeError says whether a command may have had an effect, and why its result is missing.
type OutcomeError struct{ Outcome, Cause error }

// NoEffect returns an error that matches ErrNoEffect and its cause.
func NoEffect(cause error) error { return &OutcomeError{Outcome: ErrNoEffect, Cause: cause} }

// WithoutEffect turns the error of a step that has no effect by itself into one that matches ErrNoEffect.
func WithoutEffect(err error) error {
	if outcome, is := errors.AsType[*OutcomeError](err); is {
		err = outcome.Cause
	}
	return NoEffect(err)
}

// UnknownOutcome returns an error that matches ErrUnknownOutcome and its cause.
func UnknownOutcome(cause error) error {
	return &OutcomeError{Outcome: ErrUnknownOutcome, Cause: cause}
}

func (e *OutcomeError) Error() string { return fmt.Sprintf("%v: %v", e.Outcome, e.Cause) }

func (e *OutcomeError) Unwrap() []error { return []error{e.Outcome, e.Cause} }
