package host

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

func TestLoadIsLightWithFewCalls(t *testing.T) {
	calls := func(n, size int) []engine.GroupCall {
		return slices.Repeat([]engine.GroupCall{{Call: &engine.Call{Data: make([]byte, size)}}}, n)
	}
	entries := func(n, size int) wire.Frame {
		return wire.Frame{Message: &raftpb.Message{Entries: slices.Repeat([]*raftpb.Entry{{Data: make([]byte, size)}}, n)}}
	}
	for name, tt := range map[string]struct {
		in    engine.Input
		light bool
	}{
		"few calls":     {engine.Input{Calls: calls(fewCalls, 256)}, true},
		"few entries":   {engine.Input{Frames: []wire.Frame{{}, entries(0, 0), entries(fewCalls, 256)}}, true},
		"more calls":    {engine.Input{Calls: calls(fewCalls+1, 0)}, false},
		"more entries":  {engine.Input{Frames: []wire.Frame{entries(1, 0), entries(fewCalls, 0)}}, false},
		"a large call":  {engine.Input{Calls: calls(1, fewBytes+1)}, false},
		"a large entry": {engine.Input{Frames: []wire.Frame{entries(1, fewBytes+1)}}, false},
	} {
		var l lightness
		l.observe(&tt.in)
		for range lightSteps {
			require.Equal(t, tt.light, l.isLight(), name)
			l.observe(&engine.Input{})
		}
		require.True(t, l.isLight(), name)
	}
}
