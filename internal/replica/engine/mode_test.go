package engine

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
)

func TestModeDecidesWhatHappensToACall(t *testing.T) {
	cause := errors.New("the cause")
	enter := map[mode]func(*engineMember){
		modeRepairing: func(m *engineMember) { m.event(func(e *Engine) { e.StateCorrupt(m.g, &Corruption{Cause: cause}) }) },
		modeRestoring: func(m *engineMember) {
			m.in.Calls = []GroupCall{{Group: m.g, Call: NewPiece(wire.Piece{ID: 1})}}
		},
		modeLeaving: func(m *engineMember) { m.in.Frames = []wire.Frame{{From: 2, Kind: wire.FrameRemoved}} },
		modeHalted:  func(m *engineMember) { m.event(func(e *Engine) { e.Remove(m.g, raft.ErrDataLoss) }) },
		modeEnded:   func(m *engineMember) { m.event(func(e *Engine) { e.Remove(m.g, cause) }) },
	}
	const begins, waits, fails = "begins", "waits", "fails"
	for name, tt := range map[string]struct {
		mode                         mode
		command, read, operatorsRead string
	}{
		"serving":               {modeServing, begins, begins, begins},
		"repairing":             {modeRepairing, waits, waits, fails},
		"restoring":             {modeRestoring, waits, begins, begins},
		"leaving":               {modeLeaving, fails, fails, fails},
		"halted":                {modeHalted, waits, waits, waits},
		"ended":                 {modeEnded, fails, fails, fails},
		"repairing and leaving": {modeRepairing | modeLeaving, fails, fails, fails},
		"repairing and halted":  {modeRepairing | modeHalted, waits, waits, fails},
	} {
		t.Run(name, func(t *testing.T) {
			m := newEngineMember(t)
			m.append(3)
			for one := modeEnrolling; one <= modeEnded; one <<= 1 {
				if tt.mode&one != 0 {
					enter[one](m)
					m.settle()
				}
			}
			require.Equal(t, tt.mode, m.g.mode())
			fateOf := func(c *Call) string {
				before := m.g.activity()
				m.in.Calls = []GroupCall{{Group: m.g, Call: c}}
				m.step()
				switch after := m.g.activity(); {
				case c.Err != nil:
					return fails
				case after.proposals > before.proposals || after.readRound > before.readRound:
					return begins
				}
				return waits
			}
			assert.Equal(t, tt.command, fateOf(&Call{Data: make([]byte, wire.TagSize+1)}))
			assert.Equal(t, tt.read, fateOf(&Call{Kind: CallRead}))
			assert.Equal(t, tt.operatorsRead, fateOf(&Call{Kind: CallRead, Managing: true}))
		})
	}
}

func TestCheckedCallCannotEndTwice(t *testing.T) {
	c := &Call{ticket: &ticket{}}
	c.Finish(nil)
	assert.Panics(t, func() { c.Finish(nil) })
	c.Reset()
	assert.NotPanics(t, func() { c.Finish(nil) }, "a call may be used again")
}
