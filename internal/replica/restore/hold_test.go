package restore

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/wire"
)

// holding is a leader that has appended and committed the first piece of the restore 7, at the tick 100.
type holding struct {
	Hold
	view View
}

func newHolding() *holding {
	h := &holding{view: View{Now: 100, Term: 1, Leader: 1, Leads: true, Last: 5}}
	h.append(wire.Piece{ID: 7})
	h.view.Commit = h.view.Last
	return h
}

func (h *holding) append(p wire.Piece) {
	h.Appended(p, 2, h.view)
	h.view.Last++
}

func (h *holding) wait(ticks uint64) {
	h.view.Now += ticks
	h.Tick(h.view)
}

func TestHoldLasts(t *testing.T) {
	second, last := wire.Piece{ID: 7, Number: 1}, wire.Piece{ID: 7, Number: 1, Last: true}
	for name, tt := range map[string]struct {
		then       func(*holding)
		open, busy bool
		due        uint64
	}{
		"the sender is silent":        {func(h *holding) { h.wait(20) }, true, true, 130},
		"the sender is heard":         {func(h *holding) { h.wait(20); h.Heard(7, h.view.Now) }, true, true, 150},
		"another sender is heard":     {func(h *holding) { h.wait(20); h.Heard(8, h.view.Now) }, true, true, 130},
		"a piece is slow to commit":   {func(h *holding) { h.append(second); h.wait(200) }, true, true, 330},
		"the last piece is appended":  {func(h *holding) { h.append(last) }, false, true, Never},
		"a command follows that":      {func(h *holding) { h.append(last); h.view.Last++ }, false, true, Never},
		"the machine has got it":      {func(h *holding) { h.append(last); h.view.Handed = h.view.Last }, false, false, Never},
		"the restore is cancelled":    {func(h *holding) { h.append(h.Cancellation()) }, false, true, Never},
		"another entry comes between": {func(h *holding) { h.view.Last++ }, false, false, Never},
		"the leader steps down":       {func(h *holding) { h.view.Leads = false }, false, false, Never},
		"it leads in another term":    {func(h *holding) { h.view.Term++ }, false, false, Never},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHolding()
			tt.then(h)
			assert.Equal(t, tt.open, h.Open(h.view), "open")
			assert.Equal(t, tt.busy, h.Busy(h.view), "busy")
			assert.Equal(t, tt.due, h.Due(h.view))
			assert.Equal(t, !tt.busy && h.view.Leads, h.Expects(wire.Piece{ID: 8}, h.view), "another restore may begin")
			assert.Equal(t, tt.open, h.Expects(h.Cancellation(), h.view), "it may be cancelled")
		})
	}
}

func TestHoldExpectsOnlyTheNextPiece(t *testing.T) {
	for name, tt := range map[string]struct {
		piece wire.Piece
		want  bool
	}{
		"the next one":       {wire.Piece{ID: 7, Number: 2}, true},
		"the last one":       {wire.Piece{ID: 7, Number: 2, Last: true}, true},
		"a copy":             {wire.Piece{ID: 7, Number: 1}, false},
		"the first one":      {wire.Piece{ID: 7}, false},
		"after a gap":        {wire.Piece{ID: 7, Number: 3}, false},
		"of another restore": {wire.Piece{ID: 8, Number: 2}, false},
		"another's cancel":   {wire.Piece{ID: 8, Number: wire.CancelPiece}, false},
	} {
		h := newHolding()
		h.append(wire.Piece{ID: 7, Number: 1})
		assert.Equal(t, tt.want, h.Expects(tt.piece, h.view), name)
	}
}
