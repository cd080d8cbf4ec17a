package engine

import (
	"errors"
	"fmt"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/comparison"
	"github.com/raft/raft/raftlog"
)

// Package replica exports these errors, and says what they mean.
var (
	ErrNoEffect       = errors.New("replica: the command was not applied")
	ErrUnknownOutcome = errors.New("replica: the outcome of the command is unknown")
	ErrRemoved        = belonging.ErrRemoved
	ErrIdentity       = belonging.ErrIdentity
	ErrFull           = raftlog.ErrFull
	ErrDeposed        = errors.New("replica: this member has lost leadership")
	ErrDiverged       = comparison.ErrDiverged
	ErrOverloaded     = errors.New("replica: overloaded")
	ErrLastCopy       = errors.New("replica: this may be the last intact copy of the state")
	ErrClosed         = errors.New("replica: closed")
	ErrConfig         = errors.New("replica: invalid config")
)

// ErrSnapshotDamaged says that a snapshot file cannot be used.
var ErrSnapshotDamaged = errors.New("replica: the snapshot is corrupt")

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

// If err says that data in the log are damaged, ExplainLoss adds advice on what to do. `who` is the
// word for the owner of the data: "member" or "host".
func ExplainLoss(who string, err error) error {
	if !errors.Is(err, raftlog.ErrDamaged) {
		return err
	}
	return fmt.Errorf("replica: this %s has lost data and must be replaced: %w. If no majority is left, keep all "+
		"data directories, and use Recover on a member whose data is intact. If no member has intact data, "+
		"restore a backup into a new cluster; or, to lose less: %s", who, err, salvage)
}

// AsDataLoss returns an error with the text of err that matches raft.ErrDataLoss, too. Use it only for bytes that were
// read and are wrong, or for a file that is missing: never for a read that has failed.
func AsDataLoss(err error) error { return lossError{err} }

type lossError struct{ error }

func (e lossError) Unwrap() []error { return []error{e.error, raft.ErrDataLoss} }

// outcomeError says whether a command may have had an effect, and why its result is missing.
type outcomeError struct{ outcome, cause error }

// NoEffect returns an error that matches ErrNoEffect and its cause.
func NoEffect(cause error) error { return &outcomeError{outcome: ErrNoEffect, cause: cause} }

// WithoutEffect turns the error of a step that has no effect by itself into one that matches ErrNoEffect.
func WithoutEffect(err error) error {
	if outcome, is := errors.AsType[*outcomeError](err); is {
		err = outcome.cause
	}
	return NoEffect(err)
}

// UnknownOutcome returns an error that matches ErrUnknownOutcome and its cause.
func UnknownOutcome(cause error) error {
	return &outcomeError{outcome: ErrUnknownOutcome, cause: cause}
}

func (e *outcomeError) Error() string { return fmt.Sprintf("%v: %v", e.outcome, e.cause) }

func (e *outcomeError) Unwrap() []error { return []error{e.outcome, e.cause} }
