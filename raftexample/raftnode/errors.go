package raftnode

import (
	"errors"
	"fmt"
)

// Errors of requests, besides those of package raft and of contexts. Match them with errors.Is.
var (
	// ErrUnknownOutcome: it is unknown whether the proposed command was or will be applied. The
	// request timed out, the member stopped, or a snapshot may contain the command.
	ErrUnknownOutcome = errors.New("the outcome is unknown: the request may still take effect")
	// ErrNotServed: the request was not served in time, and had no effect. It may be sent again.
	ErrNotServed = errors.New("the request was not served in time, and had no effect")
	// ErrConflict: the current membership does not allow the request. ConflictError says why.
	ErrConflict = errors.New("conflict")
	// ErrInvalid: the request is invalid, whatever the state of the cluster.
	ErrInvalid = errors.New("invalid request")
	// ErrUnspecified: the URL of a member has the host 0.0.0.0 or ::. A server can listen at such
	// an address, but other machines cannot reach the member there.
	ErrUnspecified = errors.New("0.0.0.0 and :: are wildcard addresses, which other servers cannot connect to")
	// ErrShuttingDown: this member is being shut down.
	ErrShuttingDown = errors.New("this member is shutting down")
	// ErrRemoved: this member was removed from the cluster, and has stopped. Its data cannot be
	// used any more. A new member needs a new id and an empty data directory.
	ErrRemoved = errors.New("this member was removed from the cluster")
)

// ConflictError says why the current membership does not allow a request.
type ConflictError struct {
	// Reason is a sentence that gives the reason.
	Reason string
}

func (e *ConflictError) Error() string { return e.Reason }

// Is matches ErrConflict.
func (e *ConflictError) Is(target error) bool { return target == ErrConflict }

func conflictf(format string, args ...any) error {
	return &ConflictError{Reason: fmt.Sprintf(format, args...)}
}
