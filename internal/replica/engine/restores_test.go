package engine

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/restore"
	"github.com/raft/raft/internal/replica/wire"
)

// A received snapshot may include a restore, but only one whose last piece was sent.
func TestSnapshotEndsTheCallsOfARestore(t *testing.T) {
	for last, want := range map[bool]error{false: ErrNoEffect, true: ErrUnknownOutcome} {
		p := wire.Piece{ID: 7, Number: 2, Last: last}
		c := NewPiece(p)
		g := &Group{restores: restores{work: &restoreWork{}}}
		g.restores.work.assembler.Add(wire.Piece{ID: 7}, SnapshotInfo{})
		g.restores.work.sender.Add(c, p, restore.View{})
		g.dropRestore()
		assert.ErrorIs(t, c.Err, want)
		assert.Equal(t, !last, errors.Is(c.Err, ErrInterrupted), "only then may Restore begin again")
		assert.False(t, g.restores.running())
	}
}
