package replica

import (
	"encoding/json"
	"maps"
	"slices"
	"time"
)

// A new member whose Members name only itself begins a cluster of its own. If another cluster then
// adds this member, the two logs may agree in terms and indexes, but not in their commands. Raft
// would not notice that.
//
// So a member that has a log asks each unknown member for the founders of its group. It ignores the
// unknown member until that member names the same founders as its own log.

// foreign reports whether to ignore a frame, because its sender may belong to another cluster. It
// asks an unknown sender for the founders of its group.
func (g *group) foreign(f *frame) bool {
	if slices.Contains(g.expelled, f.from) {
		g.sendNumbers(f.from, frameRemoved, numbers{})
		return true
	}
	if f.kind == frameWelcome {
		g.compareFounders(f)
		return true
	}
	if _, heard := g.heard.get(f.from); heard {
		return false // an earlier frame was accepted
	}
	if _, known := g.members.addresses[f.from]; known || f.kind == frameRemoved || slices.Contains(g.sameCluster, f.from) {
		return false
	}
	if _, spent := g.members.removed[f.from]; spent {
		return false // the sender was removed: accept its frame, so that it can learn of its removal
	}
	if last, err := g.log.LastIndex(); err != nil || last == 0 {
		return false // this member's log is empty, so it cannot conflict with the sender's log
	}
	g.introduceTo(f.from)
	return true
}

// compareFounders decides whether an unknown member belongs to this cluster. For that, its frame
// must name the same founders as this member's log. Only the ids of the founders are compared,
// because an address can be written in several ways.
func (g *group) compareFounders(f *frame) {
	var w welcome
	record, err := g.record()
	if err != nil || record == nil || json.Unmarshal(f.data, &w) != nil || !w.Begun || slices.Contains(g.sameCluster, f.from) || slices.Contains(g.foreignCandidates, f.from) {
		return
	}
	ours, theirs := slices.Sorted(maps.Keys(record.Founders)), slices.Sorted(maps.Keys(w.Founders))
	if slices.Equal(ours, theirs) {
		g.sameCluster = append(g.sameCluster, f.from)
	} else if _, added := g.members.candidates[f.from]; added {
		g.foreignCandidates = append(g.foreignCandidates, f.from)
		g.logger.Error("a member that is being added has begun a cluster of its own, so it cannot join: "+foreignAdvice, "id", f.from, "founders", theirs, "own", ours)
	} else if e := g.engine; e.now >= e.nextLogAt {
		e.nextLogAt = e.now + logPauseTicks
		g.logger.Error("ignoring a member of another cluster: to join that one, start with an empty directory, a new id, and Members that name its members",
			"from", f.from, "founders", theirs, "own", ours)
	}
}

// foreignAdvice says what to do about a member that is being added, but belongs to another cluster.
const foreignAdvice = "Remove it, and add one with a new id, an empty directory, and Members that name this cluster"

// askCandidates asks each member that is being added for the founders of its group, unless it was
// checked before. If the member belongs to another cluster, the error of Add can then say so.
func (g *group) askCandidates() {
	for id := range g.members.candidates {
		_, heard := g.heard.get(id)
		if !heard && id != g.engine.self && !slices.Contains(g.sameCluster, id) && !slices.Contains(g.foreignCandidates, id) {
			g.introduceTo(id)
		}
	}
}

// isForeignCandidate reports whether a member that is being added is known to belong to another cluster.
func (m *member) isForeignCandidate(id uint64) bool {
	answer := make(chan bool, 1)
	if !m.worker.event(func(*engine) { answer <- slices.Contains(m.group.foreignCandidates, id) }) {
		return false
	}
	select {
	case is := <-answer:
		return is
	case <-time.After(explainTimeout):
		return false
	}
}
