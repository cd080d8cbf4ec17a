package restore

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

func piece(id, number uint64) *raftpb.Entry {
	return &raftpb.Entry{Data: wire.Piece{ID: id, Number: number, Data: []byte("abc")}.Encode()}
}

func lastPiece(id, number uint64) *raftpb.Entry {
	return &raftpb.Entry{Data: wire.Piece{ID: id, Number: number, Last: true}.Encode()}
}

// follow gives the assembler entries, until one needs the file. The state before an entry is its position.
func follow(a *Assembler[int], log ...*raftpb.Entry) (needsFile bool) {
	for i, e := range log {
		if a.NeedsFile(e) {
			return true
		}
		if a.BrokenBy(e) {
			a.End()
		}
		if wire.IsPiece(e) {
			a.Add(wire.ReadPiece(e.Data), i)
		}
	}
	return false
}

func TestAssemblerNeedsAnUnbrokenSeries(t *testing.T) {
	type log = []*raftpb.Entry
	other := &raftpb.Entry{}
	for name, tt := range map[string]struct {
		log            log
		busy, complete bool
		before         int
		bytes          int64
	}{
		"whole":                  {log{other, piece(7, 0), piece(7, 1), lastPiece(7, 2)}, true, true, 1, 6},
		"under way":              {log{piece(7, 0), piece(7, 1)}, true, false, 0, 6},
		"another entry between":  {log: log{piece(7, 0), other, piece(7, 1), lastPiece(7, 2)}},
		"a gap":                  {log: log{piece(7, 0), lastPiece(7, 2)}},
		"a copy":                 {log: log{piece(7, 0), piece(7, 1), piece(7, 1), lastPiece(7, 2)}},
		"no beginning":           {log: log{piece(7, 1), lastPiece(7, 2)}},
		"only an end":            {log: log{lastPiece(7, 0)}},
		"the end of another one": {log: log{piece(7, 0), lastPiece(8, 1)}},
		"cancelled":              {log: log{piece(7, 0), piece(7, wire.CancelPiece)}},
		"another one takes over": {log{piece(7, 0), piece(7, 1), piece(8, 0), lastPiece(8, 1)}, true, true, 2, 3},
	} {
		t.Run(name, func(t *testing.T) {
			var a Assembler[int]
			assert.Equal(t, tt.complete, follow(&a, tt.log...))
			assert.Equal(t, tt.busy, a.Busy())
			assert.Equal(t, tt.before, a.Before())
			assert.Equal(t, tt.bytes, a.Bytes())
		})
	}
}

func TestAssemblerBlocksUntilItsFileIsWritten(t *testing.T) {
	var a Assembler[int]
	follow(&a, piece(7, 0))
	for _, step := range []struct {
		name         string
		do           func()
		busy, blocks bool
		due          uint64
	}{
		{"writing", func() { a.Write(new(1)) }, true, true, Never},
		{"failed", func() { a.Failed(40) }, true, true, 40},
		{"writing again", func() { a.Write(a.File()) }, true, true, Never},
		{"written", func() { a.Wrote(new(2)) }, true, false, Never},
		{"ended", a.End, false, false, Never},
	} {
		step.do()
		assert.Equal(t, step.busy, a.Busy(), step.name)
		assert.Equal(t, step.blocks, a.Blocks(), step.name)
		assert.Equal(t, step.due, a.Due(), step.name)
		assert.False(t, a.NeedsFile(lastPiece(7, 1)), step.name)
	}
}

func TestAssemblerReservesLittleMoreThanItsFileNeeds(t *testing.T) {
	var a Assembler[int]
	data := make([]byte, MaxPiece)
	for number := range uint64(20) {
		a.Add(wire.Piece{ID: 7, Number: number, Data: data}, 0)
		assert.LessOrEqual(t, a.Reserve(), a.Bytes()+4<<20)
		assert.Equal(t, number >= 2, a.Reserve() > 0)
	}
	assert.EqualValues(t, 16<<20, a.Reserve())
	a.Write(new(1))
	assert.Zero(t, a.Reserve(), "the file takes its place")
}
