package host

import (
	"log/slog"
	"slices"
	"testing"
	"time"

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

type previewer struct{ sum }

func (*previewer) Preview(uint64, []byte) {}

type quickPreviewer struct{ previewer }

func (*quickPreviewer) PreviewNeverWaits() {}

// A step on a receiving goroutine must not call the program, because a slow Preview would stop the receiving.
func TestOtherGoroutinesTakeOnlyQuickSteps(t *testing.T) {
	for name, tt := range map[string]struct {
		machine     AnyMachine
		many, steps bool
	}{
		"a plain machine":    {machine: typed(&sum{}), steps: true},
		"that of raftsql":    {machine: typed(&quickPreviewer{}), steps: true},
		"any other Preview":  {machine: typed(&previewer{})},
		"one of many groups": {machine: typed(&sum{}), many: true},
	} {
		t.Run(name, func(t *testing.T) {
			h, err := Open(Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: "127.0.0.1:0"}, Logger: slog.New(slog.DiscardHandler)}, tt.many)
			require.NoError(t, err)
			m, err := h.Start(t.Context(), Group{ID: 1}, tt.machine, func(*Member) {})
			require.NoError(t, err)
			if tt.steps {
				require.Eventually(t, m.worker.shortcut, time.Minute, time.Millisecond)
			} else {
				require.Never(t, m.worker.shortcut, 20*time.Millisecond, time.Millisecond)
			}
			during := make(chan bool)
			m.worker.Event(func(*engine.Engine) { during <- m.worker.shortcut() })
			require.False(t, <-during, "during another step")
			h.End()
			require.False(t, m.worker.shortcut(), "after the end")
		})
	}
}
