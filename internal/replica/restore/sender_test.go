package restore

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/wire"
)

// sending is a follower of member 2, with one piece and a log up to the index 5.
type sending struct {
	Sender[string]
	view   View
	fences []uint64
	did    map[ActionKind]int
}

func (s *sending) step() {
	due := s.Due(s.view) <= s.view.Now
	actions := s.Step(s.view)
	if !due && len(actions) > 0 {
		panic("the sender acts before it is due")
	}
	for _, a := range actions {
		s.did[a.Kind]++
		if a.Kind == Ask {
			s.fences = append(s.fences, a.Fence)
		}
	}
}

func (s *sending) wait(ticks int) {
	for range ticks {
		s.view.Now++
		s.step()
	}
}

// answer lets the leader answer the first request.
func (s *sending) answer(last uint64) { s.Fenced(1, s.fences[0], last, s.view) }

func TestSender(t *testing.T) {
	type did = map[ActionKind]int
	for name, tt := range map[string]struct {
		number   uint64
		noLeader bool
		then     func(*sending)
		want     did
	}{
		"a piece in time":                 {1, false, func(s *sending) { s.wait(9) }, did{Send: 1}},
		"a slow piece is not repeated":    {1, false, func(s *sending) { s.wait(300) }, did{Send: 1, Ask: 30, KeepAlive: 30}},
		"a slow first piece is awaited":   {0, false, func(s *sending) { s.wait(300) }, did{Send: 1, Ask: 30, KeepAlive: 30}},
		"the leader may have the piece":   {1, false, func(s *sending) { s.wait(10); s.answer(6); s.wait(20) }, did{Send: 1, Ask: 1, KeepAlive: 3}},
		"a lost piece is repeated":        {1, false, func(s *sending) { s.wait(10); s.answer(5); s.wait(1) }, did{Send: 2, Ask: 1, KeepAlive: 2}},
		"a lost first piece is given up":  {0, false, func(s *sending) { s.wait(10); s.answer(5); s.wait(50) }, did{Send: 1, Ask: 1, KeepAlive: 1, GiveUp: 1}},
		"a late answer counts":            {1, false, func(s *sending) { s.wait(50); s.answer(5); s.wait(1) }, did{Send: 2, Ask: 5, KeepAlive: 6}},
		"a first piece ends with a term":  {0, false, func(s *sending) { s.view.Term++; s.wait(1) }, did{Send: 1, GiveUp: 1}},
		"a later piece is never given up": {1, false, func(s *sending) { s.view.Term++; s.wait(10) }, did{Send: 1, Ask: 1, KeepAlive: 1}},
		"without a leader, it waits":      {0, true, func(s *sending) { s.wait(100) }, did{}},
		"a new leader gets the piece":     {0, true, func(s *sending) { s.wait(5); s.view.Leader, s.view.Term = 3, 2; s.wait(1) }, did{Send: 1}},
		"patience ends":                   {1, false, func(s *sending) { s.wait(1000) }, did{Send: 1, Ask: 100, KeepAlive: 59}},
		"a log that grows renews patience": {1, false, func(s *sending) { s.wait(500); s.view.Handed++; s.wait(500) },
			did{Send: 1, Ask: 100, KeepAlive: 100}},
		"the log lacks the piece": {1, false, func(s *sending) { s.wait(10); s.answer(6); s.view.Handed = 6; s.wait(1) },
			did{Send: 2, Ask: 1, KeepAlive: 2}},
		"an answer about an earlier copy": {1, false, func(s *sending) { s.wait(10); s.answer(5); s.wait(1); s.answer(5); s.wait(1) },
			did{Send: 2, Ask: 1, KeepAlive: 2}},
		"an answer of another term": {1, false, func(s *sending) { s.wait(10); s.Fenced(2, s.fences[0], 5, s.view); s.wait(1) },
			did{Send: 1, Ask: 1, KeepAlive: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			s := &sending{view: View{Now: 3, Term: 1, Leader: 2, Last: 5, Commit: 5, Handed: 5}, did: did{}}
			if tt.noLeader {
				s.view.Leader = 0
			}
			s.Add("call", wire.Piece{ID: 7, Number: tt.number}, s.view)
			s.step()
			tt.then(s)
			assert.Equal(t, tt.want, s.did)
			assert.Equal(t, tt.want[GiveUp] == 0, s.Busy())

			s.Remove(func(string, wire.Piece) bool { return true })
			assert.False(t, s.Busy())
			assert.EqualValues(t, uint64(Never), s.Due(s.view))
		})
	}
}

func TestSenderTellsAStuckPieceFromASlowOne(t *testing.T) {
	for name, tt := range map[string]struct {
		then  func(*sending)
		stuck bool
	}{
		"nothing moves":                     {func(*sending) {}, true},
		"it is arriving at the leader":      {func(s *sending) { s.view.Sends = true }, false},
		"only the other direction works":    {func(s *sending) { s.view.Receives = true }, true},
		"this member leads":                 {func(s *sending) { s.view.Leads = true }, false},
		"it does not come back":             {func(s *sending) { s.answer(6); s.view.Sends = true }, true},
		"it is coming back":                 {func(s *sending) { s.answer(6); s.view.Receives = true }, false},
		"it waits for a disk or its commit": {func(s *sending) { s.answer(6); s.view.Last = 6 }, false},
	} {
		for number := range uint64(2) {
			s := &sending{view: View{Term: 1, Leader: 2, Last: 5, Commit: 5, Handed: 5}, did: map[ActionKind]int{}}
			s.Add("call", wire.Piece{ID: 7, Number: number}, s.view)
			s.step()
			s.wait(19)
			assert.True(t, s.Holds(s.view), "%s: it is not late yet", name)
			tt.then(s)
			s.view.Now++
			assert.Equal(t, tt.stuck, s.Step(s.view)[0].Stuck, name)
			assert.Equal(t, tt.stuck && name != "it does not come back", s.Loses(7, s.view), name)
			assert.False(t, s.Loses(8, s.view), "%s: of another attempt", name)
			assert.Equal(t, number > 0 || !tt.stuck, s.Holds(s.view), name)
		}
	}
}
