package base

import (
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/private"
)

func TestUnknownCause(t *testing.T) {
	assert.Empty(t, UnknownCause(append(Causes(), "")...))
	assert.EqualValues(t, "later", UnknownCause(CauseCorrupt, "later"))
}

func TestCauseOfEnd(t *testing.T) {
	for want, err := range map[Cause]error{
		"closed":              ErrClosed,
		"removed":             fmt.Errorf("group 1: %w", ErrRemoved),
		"state-machine-error": private.Wrap(ErrRemoved),
		"two-histories":       raft.ErrTwoHistories,
		"data-loss":           AsDataLoss(io.EOF),
		"older-copy":          AsDataLoss(WithCause(CauseOlderCopy, io.EOF)),
		"other-directory":     ErrIdentity,
		"duplicate-id":        fmt.Errorf("%w: %w", ErrIdentity, WithCause(CauseDuplicateID, io.EOF)),
		"failed":              io.EOF,
	} {
		assert.Equal(t, want, CauseOfEnd(err))
	}
}
