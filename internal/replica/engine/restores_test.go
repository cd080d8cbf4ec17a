package engine

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/restore"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// A received snapshot may include a restore, but only one whose last piece was sent.
func TestSnapshotEndsTheCallsOfARestore(t *testing.T) {
	for last, want := range map[bool]error{false: base.ErrNoEffect, true: base.ErrUnknownOutcome} {
		p := wire.Piece{ID: 7, Number: 2, Last: last}
		c := NewPiece(p)
		g := &Group{node: node{engine: &Engine{}}, restores: restores{work: &restoreWork{}}}
		g.restores.work.assembler.Add(wire.Piece{ID: 7}, base.SnapshotInfo{})
		g.restores.work.sender.Add(c, p, restore.View{})
		g.restores.drop(&g.node)
		assert.ErrorIs(t, c.Err, want)
		assert.Equal(t, !last, errors.Is(c.Err, ErrInterrupted), "only then may Restore begin again")
		assert.False(t, g.restores.running())
	}
}

// largeEntries returns three entries of this term, from the index 4 on.
func largeEntries(term uint64, pieces bool) (entries []*raftpb.Entry) {
	for i := range uint64(3) {
		data := make([]byte, restore.MaxPiece)
		if pieces {
			data = wire.Piece{ID: 7, Number: i, Data: data}.Encode()
		}
		entries = append(entries, &raftpb.Entry{Term: term, Index: 4 + i, Data: data})
	}
	return entries
}

func TestBuffersOfPiecesAreNotKept(t *testing.T) {
	for name, pieces := range map[string]bool{"commands": false, "pieces": true} {
		t.Run(name, func(t *testing.T) {
			m := newEngineMember(t)
			out := m.engine.Step(&Input{Events: []func(*Engine){func(*Engine) {
				require.NoError(t, m.g.send(&raftpb.Message{Type: raftpb.MsgApp, To: 2, Entries: largeEntries(5, pieces)}))
			}}})
			assert.Equal(t, pieces, out.Frugal, "the transport must free its buffers")

			out = m.engine.Step(&Input{})
			assert.False(t, out.Frugal)
			assert.Equal(t, pieces, cap(*out.Frames.to(wire.Route{Host: 2, Lane: wire.LaneBulk})) == 0, "the engine has freed its own")
		})
	}
}

func TestEachPieceHasABatchOfItsOwn(t *testing.T) {
	for name, tt := range map[string]struct {
		term    uint64
		pieces  bool
		batches int
	}{
		"commands":               {5, false, 1},
		"pieces":                 {5, true, 3},
		"pieces with a new term": {6, true, 1}, // a crash must not leave them without it
	} {
		t.Run(name, func(t *testing.T) {
			m := newEngineMember(t)
			m.append(3)
			app := &raftpb.Message{Type: raftpb.MsgApp, Index: 3, LogTerm: 5, Commit: 3, Entries: largeEntries(tt.term, tt.pieces)}
			m.receive(app)
			app.Term = tt.term
			m.step()
			require.Len(t, m.batches, tt.batches)
			for i, b := range m.batches {
				assert.Equal(t, tt.pieces, b.Piece)
				assert.Equal(t, i == tt.batches-1, len(b.acks) > 0, "only the last batch is acknowledged")
			}
			m.settle()
			last, err := m.g.log.LastIndex()
			require.NoError(t, err)
			assert.EqualValues(t, 6, last)
		})
	}
}
