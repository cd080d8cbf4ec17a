package engine

import (
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/wire"
)

// A host whose large frames get lost sends padding over its other links, and each receiver tells all its neighbours.
// Package health then knows at which end the fault is. A host of 0.14 ignores both frames.

// pad sends a host padding, at most once a round for all groups.
func (e *Engine) pad(host uint64) {
	n := e.neighbour[host]
	if n == nil || e.now < n.padAt {
		return
	}
	n.padAt = e.now + health.ProbeTicks
	buf := e.out.Frames.to(wire.Route{Host: host, Lane: wire.LaneBulk}) // it must not stop the heartbeats
	*buf = wire.AppendData(*buf, wire.Target{}, wire.FramePadding, make([]byte, paddingBytes))
}

// receivedPadding handles a FramePadding or a FramePadded.
func (e *Engine) receivedPadding(f *wire.Frame) {
	switch n := e.neighbour[f.From]; {
	case n == nil || !f.Known:
	case f.Kind == wire.FramePadded:
		n.ReachedBy(f.Numbers.One(), e.now)
	default:
		e.own.ReachedBy(f.From, e.now)
		for _, other := range e.neighbours {
			if !other.Silent() && e.talksTo(other) {
				e.tellHost(other.id, wire.FramePadded, wire.Numbers{f.From})
			}
		}
	}
}
