package raftlog

import (
	"errors"
	"fmt"

	"github.com/raft/raft"
)

var (
	// ErrClosed: the log was closed.
	ErrClosed = errors.New("raftlog: the log is closed")
	// ErrNotLog: the directory holds something other than a log.
	ErrNotLog = errors.New("raftlog: not the directory of a log")
	// ErrFull: there is no disk space for new entries. Nothing was written; write the same batches again
	// later. Batches without entries may still fit, so that groups can be compacted. The error also
	// matches ErrFull if the log cannot create or open its next file; its text then names the cause.
	ErrFull = errors.New("raftlog: the disk is full")
	// ErrMissing: a restart would not find the log: see Log.CheckFiles. The error also matches ErrFull.
	ErrMissing = errors.New("raftlog: a file of the open log was deleted, moved or replaced")
	// ErrOrder: batches were passed to Log.Write out of order. Nothing was written, for one of these reasons:
	//   - a batch was already written;
	//   - a batch has records of a group whose earlier batch is not written yet;
	//   - a batch has records of a removed group.
	ErrOrder = errors.New("raftlog: batches were passed to Write out of order")
	// ErrRemoved: the group was removed. Log.Group returns a new Group for the same id.
	ErrRemoved = errors.New("raftlog: the group was removed")
	// ErrTooLarge: the batches hold more than 1 GiB together. Nothing was written.
	ErrTooLarge = errors.New("raftlog: the batches exceed the limit of 1 GiB for one write")
	// ErrDamaged: the log is corrupt, or has lost durable data. Each *DamageError matches this error and
	// raft.ErrDataLoss.
	ErrDamaged = errors.New("raftlog: the log is corrupt")
)

// DamageError says where a log is corrupt or is missing data.
type DamageError struct {
	// File is the path of the file.
	File string
	// Offset is the byte offset in the file at which the corruption begins.
	Offset int64
	// Reason is a human-readable description of the corruption.
	Reason string
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("%v: %s at offset %d: %s; check the disk, keep the files, and do not truncate or edit them: "+
		"the member can rejoin its cluster only with an empty log and a new id", ErrDamaged, e.File, e.Offset, e.Reason)
}

// Is matches ErrDamaged and raft.ErrDataLoss.
func (e *DamageError) Is(target error) bool {
	return target == ErrDamaged || target == raft.ErrDataLoss
}

// reportBug ends the text of an internal error.
const reportBug = "; keep the log's files, and report this as a bug in the library"

// indexAdvice returns the end of the text of an error whose cause may be an index outside the log.
func indexAdvice(cause error) string {
	if errors.Is(cause, raft.ErrCompacted) || errors.Is(cause, raft.ErrUnavailable) {
		return "; pass the index of an applied entry that is still in the log"
	}
	return ""
}

// appliedError is the error of Group.SetApplied.
type appliedError struct {
	group, applied, first, last uint64
	cause                       error
}

func (e *appliedError) Error() string {
	advice := ""
	switch {
	case errors.Is(e.cause, raft.ErrCompacted):
		advice = "; restore the state machine from the snapshot first"
	case errors.Is(e.cause, raft.ErrUnavailable):
		advice = "; the log has lost entries, or belongs to another state machine: keep both, and check that they come from the same member"
	}
	return fmt.Sprintf("raftlog: group %d: the applied index %d is outside the log's range [%d, %d]: %v%s",
		e.group, e.applied, e.first, e.last, e.cause, advice)
}

func (e *appliedError) Unwrap() error { return e.cause }

// AppliedIndex lets rafttest.Program tell this error from one of Storage.Term.
func (e *appliedError) AppliedIndex() uint64 { return e.applied }
