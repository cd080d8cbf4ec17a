package base

import (
	"cmp"
	"errors"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/private"
)

// CauseOfEnd returns the cause of an error that has stopped a member, or has kept it from starting.
func CauseOfEnd(err error) Cause {
	switch {
	case errors.Is(err, ErrClosed):
		return CauseClosed
	case private.In(err) != nil: // it may wrap an error of another member
		return CauseMachineError
	case errors.Is(err, ErrRemoved):
		return CauseRemoved
	case errors.Is(err, raft.ErrTwoHistories):
		return CauseTwoHistories
	case errors.Is(err, raft.ErrDataLoss):
		return cmp.Or(CauseOf(err), CauseDataLoss)
	case errors.Is(err, ErrIdentity):
		return cmp.Or(CauseOf(err), CauseOtherDirectory)
	}
	return CauseFailed
}
