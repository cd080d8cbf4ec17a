package replica

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft"
)

// waitError says that the context of a call has ended, and why the call took so long.
type waitError struct {
	cause error // the error of the context
	why   string
}

func (e *waitError) Error() string {
	if e.why == "" {
		return e.cause.Error()
	}
	return fmt.Sprintf("%v: %s", e.cause, e.why)
}

func (e *waitError) Unwrap() error { return e.cause }

// explainTimeout limits the time to find out why a call took so long, after its context has ended.
const explainTimeout = 20 * time.Millisecond

// explain returns why calls take long, as far as this member knows.
func (m *member) explain() string {
	answer := make(chan string, 1)
	asked := m.worker.event(func(*engine) { answer <- m.group.explain(m.host.cfg.Tick) })
	if !asked {
		return "this member has ended"
	}
	select {
	case why := <-answer:
		return why
	case <-time.After(explainTimeout):
		return "this member is busy"
	}
}

// explain returns what prevents this member from answering calls, or "" if it knows of nothing.
func (g *group) explain(tick time.Duration) string {
	if g.err != nil {
		return "this member has ended"
	}
	if !g.started {
		why := "this new member waits for the others"
		if a := g.joining; a != nil && a.why != "" {
			why += ": " + a.why
		}
		return why
	}
	var reasons []string
	since := func(at uint64) time.Duration { return time.Duration(g.engine.now-at) * tick }
	if g.lead == raft.None {
		reasons = append(reasons, fmt.Sprintf("no leader for %v", since(g.leadAt)))
	}
	// A follower hears only from the leader. So it cannot know whether the other followers are
	// running.
	if silent := g.silent(); len(silent) > 0 && (g.leads || g.lead == raft.None) {
		reasons = append(reasons, fmt.Sprintf("members %v are not heard", silent))
	}
	if why := g.moved(); why != "" {
		reasons = append(reasons, why)
	}
	if g.engine.full != nil {
		reasons = append(reasons, g.engine.full.Error())
	} else if g.majorityFull() {
		reasons = append(reasons, g.fullDisks().Error())
	}
	if g.writingMark != 0 && g.engine.now >= g.writingAt+electionTicks/2 {
		reasons = append(reasons, fmt.Sprintf("the disk of this member has been busy with a write for %v", since(g.writingAt)))
	}
	if len(reasons) == 0 && !g.leads {
		reasons = append(reasons, fmt.Sprintf("member %d leads and has not answered", g.lead))
	}
	return strings.Join(reasons, ", ")
}

// moved returns advice if the cluster knows this member by another address than the one in its
// Config, and otherwise "". The advice may be wrong, because one address can be written in several
// ways.
func (g *group) moved() string {
	here, known := g.configured[g.engine.self], g.members.addresses[g.engine.self]
	if g.lead != raft.None || known == "" || here == known || len(g.silent()) == 0 {
		return ""
	}
	return fmt.Sprintf("the others know this member at %s, and its Members name %s: if it has moved, call Move on another member", known, here)
}

// reportMoved logs now and then that this member cannot take part, because its address has changed.
func (g *group) reportMoved() {
	e := g.engine
	if e.now < max(e.nextLogAt, g.leadAt+logPauseTicks) {
		return
	}
	if why := g.moved(); why != "" {
		e.nextLogAt = e.now + logPauseTicks
		g.logger.Warn("this member cannot take part yet", "why", why)
	}
}

// compareMembers logs once if the Config of this leader names members that the cluster never had.
// It does nothing until this leader has applied an entry of its own term: only then does the leader
// know all members.
func (g *group) compareMembers() {
	if g.membersCompared || !g.leads || g.applyingTerm < g.rn.BasicStatus().Term {
		return
	}
	g.membersCompared = true
	strangers := maps.Clone(g.configured)
	for _, known := range []map[uint64]string{g.members.addresses, g.members.removed} {
		maps.DeleteFunc(strangers, func(id uint64, _ string) bool { return known[id] != "" })
	}
	if len(strangers) > 0 {
		g.logger.Warn("Members in the Config names members that the cluster does not have. This has no effect, because the log counts: "+
			"add them with Add, or delete the directories of all members to begin a new cluster",
			"unknown", slices.Sorted(maps.Keys(strangers)), "members", slices.Sorted(maps.Keys(g.members.addresses)))
	}
}

// silent returns the members that this one has not heard from for longer than an election takes.
func (g *group) silent() (ids []uint64) {
	for id := range g.members.addresses {
		heard, _ := g.heard.get(id)
		at := max(heard, g.beganAt)
		if id != g.engine.self && g.engine.now >= at+2*electionTicks {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
