package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/wire"
)

func TestSurveyTakesLaterCommandsForPadding(t *testing.T) {
	m := newEngineMember(t)
	received := uint64(5)
	m.engine.cfg.Received = func(uint64) uint64 { return received }
	s := &Survey{ID: 7, Disks: SkipDisks, Complete: make(chan struct{}, 1)}
	m.engine.BeginSurvey(m.g, s)
	m.g.toldStatus(&wire.Frame{From: 2, Data: []byte(`{"Survey":7,"Padded":true,"Status":{"ID":2,"Answer":{"Stored":100}}}`)})
	m.engine.tick()
	require.Empty(t, s.Complete)
	received++
	m.engine.tick()
	require.Len(t, s.Complete, 1)
}

func TestSurveyAwaitsOnlyPromisedPadding(t *testing.T) {
	const (
		status        = `"Status":{"ID":2,"Answer":{"Stored":100}}}`
		ofLastRelease = `{"Survey":7,` + status
		answer        = `{"Survey":7,"Padded":true,` + status
		large         = `{"Survey":7,"Padding":"."}`
	)
	for name, tt := range map[string]struct {
		frames   []string
		complete bool
	}{
		"the padding is lost":         {[]string{answer}, false},
		"it is for another survey":    {[]string{answer, `{"Survey":8,"Padding":"."}`}, false},
		"it follows the answer":       {[]string{answer, large}, true},
		"it overtakes the answer":     {[]string{large, answer}, true},
		"a member of 0.14 sends none": {[]string{ofLastRelease}, true},
	} {
		m := newEngineMember(t)
		s := &Survey{ID: 7, Disks: SkipDisks, Complete: make(chan struct{}, 1)}
		m.engine.BeginSurvey(m.g, s)
		for _, data := range tt.frames {
			require.Empty(t, s.Complete, name)
			m.g.toldStatus(&wire.Frame{From: 2, Data: []byte(data)})
		}
		require.Equal(t, tt.complete, len(s.Complete) == 1, name)
		require.Equal(t, !tt.complete, m.engine.EndSurvey(s)[1].Answer.DropsLarge, name)
	}
}
