package engine

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/wire"
)

// Recover makes a second cluster if the former members come back. Each side may then answer commands that the other
// lacks, and only a person can decide which history to keep. So both sides go on, and say so for as long as they meet.

// split is what a member knows of the other side of a recovery.
type split struct {
	// met holds the tick of the last contact with each host of the other side.
	met map[uint64]uint64
	// recovered: this member is the recovered one, and the others are of its former cluster.
	recovered bool
}

// others returns the hosts of the other side that were met after a tick, by ascending id.
func (s *split) others(since uint64) []uint64 {
	if s == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.met)), func(id uint64) bool { return s.met[id] < since })
}

// describe returns the text for operators, or "" if no host was met after a tick.
func (s *split) describe(since uint64) string {
	others := s.others(since)
	switch {
	case len(others) == 0:
		return ""
	case s.recovered:
		return fmt.Sprintf("two clusters exist: this member was recovered, but members %v of its former cluster run. %s", others, splitAdvice)
	}
	return fmt.Sprintf("two clusters exist: member %d was recovered, and goes on without this one. %s", others[0], splitAdvice)
}

const splitAdvice = "Each side may have answered commands that the other lacks. Decide which side goes on, stop all members of the other, " +
	"and keep their directories. Take a Backup of each side that answers"

// splitSince returns the tick from which a contact with the other side still counts. A refused host dials again
// within a second, at whatever Config.Tick.
func (e *Engine) splitSince() uint64 {
	lasts := uint64(4 * ElectionTicks)
	if e.tickLength > 0 {
		lasts += uint64(2 * time.Second / e.tickLength)
	}
	return e.now - min(e.now, lasts)
}

// Split describes the two clusters if this member has just met the other one. Otherwise it returns "".
func (g *Group) Split() string { return g.split.describe(g.engine.splitSince()) }

// meet notes a contact with a host of the other side.
func (g *Group) meet(host uint64, recovered bool) {
	known := g.Split() != ""
	if !known {
		g.split = &split{met: map[uint64]uint64{}, recovered: recovered}
	}
	g.split.met[host] = g.engine.now
	if !known {
		g.logger.Error("this member has met another cluster with the same origin", "why", g.Split())
	}
}

// MetAfterRecovery is called when a connection is refused, because one of the two hosts was recovered without the
// other. recovered says that it was this one.
func (e *Engine) MetAfterRecovery(host uint64, recovered bool) {
	for _, g := range e.order {
		if g.belonging.started && (recovered || g.isMember(host)) {
			g.meet(host, recovered)
		}
	}
}

// tellRecovered answers a frame of the former cluster. Its sender has joined too late for the recovered log to name it.
func (g *Group) tellRecovered(f *wire.Frame) {
	if f.Kind != wire.FrameRecovered {
		g.meet(f.From, true)
		buf := g.engine.out.Frames.to(wire.Route{Host: f.From})
		*buf = wire.AppendNumbers(*buf, wire.Target{Group: g.id, Cluster: f.Cluster}, wire.FrameRecovered, wire.Numbers{})
	}
}
