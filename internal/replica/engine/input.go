package engine

import (
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/reuse"
)

// Input is what has happened since the last step.
type Input struct {
	// Ticked is set if one or more ticks have passed since the last step. Several ticks count as one.
	// Otherwise, after this process was suspended, its followers would get all missed ticks at once,
	// and could time out before they read the messages that arrived meanwhile.
	Ticked  bool
	Frames  []wire.Frame
	Calls   []GroupCall
	Written []*Batch
	Applied []Applied
	// Events are other, rare inputs. Each calls a method of the engine.
	Events []func(*Engine)
}

// GroupCall is a call for a group.
type GroupCall struct {
	Group *Group
	Call  *Call
}

// Applied reports that the state machine of a group has applied the log up to an index. The engine
// handles an urgent report at once, and any other report when the group next has work.
type Applied struct {
	Group  *Group
	Index  uint64
	Urgent bool
}

// Reset empties the input, and keeps its memory.
func (in *Input) Reset() {
	*in = Input{
		Frames:  reuse.Emptied(in.Frames),
		Calls:   reuse.Emptied(in.Calls),
		Written: reuse.Emptied(in.Written),
		Applied: reuse.Emptied(in.Applied),
		Events:  reuse.Emptied(in.Events),
	}
}
