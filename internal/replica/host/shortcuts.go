package host

import (
	"sync/atomic"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/raftpb"
)

// Each hand-off between goroutines wakes a thread, and a lone call waits for that. So while the load of a host with a
// single group is light, its worker encrypts and sends its frames itself. Under more load that would do harm, because the
// hand-off lets calls share packets.

const (
	// A light step has at most fewCalls, with fewBytes. One transaction of raftsql makes two commands.
	fewCalls = 2
	fewBytes = 32 << 10
	// The load is light again after lightSteps such steps in a row.
	lightSteps = 200
)

// lightness tells whether the load of a worker is light. Any goroutine may call isLight.
type lightness struct{ missingSteps atomic.Int32 }

func (l *lightness) isLight() bool { return l.missingSteps.Load() == 0 }

// observe takes the input of each step.
func (l *lightness) observe(in *engine.Input) {
	if !hasFewCalls(in) {
		l.missingSteps.Store(lightSteps)
	} else if !l.isLight() {
		l.missingSteps.Add(-1)
	}
}

func hasFewCalls(in *engine.Input) bool {
	calls, bytes := len(in.Calls), 0
	for _, c := range in.Calls[:min(calls, fewCalls)] {
		bytes += len(c.Call.Data)
	}
	for i := range in.Frames {
		entries := in.Frames[i].Message.GetEntries()
		calls += len(entries)
		if calls > fewCalls {
			return false
		}
		bytes += raftpb.EntriesSize(entries)
	}
	return calls <= fewCalls && bytes <= fewBytes
}

// takesShortcuts may be called by any goroutine, once the loops exist.
func (h *Host) takesShortcuts() bool { return !h.many && h.loops[0].load.isLight() }
