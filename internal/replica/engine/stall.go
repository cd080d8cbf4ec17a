package engine

import (
	"fmt"
	"slices"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
)

// A leader whose state machine has stalled takes no snapshots, and accepts no further change of the
// members. So it hands over, but only to a voter whose machine has got past the same entries. If the
// commands are slow everywhere, a new leader would not help.
//
// A member with a stalled machine tells its leader, so that it does not get the leadership back.

const (
	// A machine has stalled if it has not applied an entry stallTicks after it got it. That is long
	// enough for a large query, which should not move the leadership.
	stallTicks = 6 * ElectionTicks
	// A member logs a stall after this many ticks. Shorter ones are usual after a restart.
	stallLogTicks = 20 * ElectionTicks
	// A leader's machine may need up to copyTicks to copy its state for a lagging member. A handover would
	// not help, because the next leader must make that copy, too.
	copyTicks = 600 * ElectionTicks
)

// stall notices when state machines fall behind.
type stall struct {
	// The own machine has not applied the entry at index, which it had got by the tick `since`. If it has
	// applied everything, index is 0.
	index, since uint64
	news         *stallNews // nil for most groups
}

type stallNews struct {
	// rival is a voter whose machine had applied stall.index by the tick rivalAt, or 0.
	rival, rivalAt uint64
	logged         bool
	others         heard // when other members last said that their machines have stalled
}

// handed is called when the machine gets the entries up to an index.
func (s *stall) handed(index, now uint64) {
	if s.index == 0 {
		s.index, s.since = index, now
	}
}

// reached is called when the machine has applied the entries up to an index, and has got those up to `handed`.
func (s *stall) reached(index, handed, now uint64) {
	if index < s.index {
		return
	}
	if s.index, s.since = handed, now; index >= handed {
		s.index = 0
	}
	if s.news != nil {
		s.news.rival, s.news.logged = raft.None, false
	}
}

func (s *stall) getNews() *stallNews {
	if s.news == nil {
		s.news = &stallNews{}
	}
	return s.news
}

func (s *stall) releaseMemory(now uint64) {
	if s.news != nil && s.index == 0 && !slices.ContainsFunc(s.news.others.ticks, func(h heardAt) bool { return isRecentStall(h.tick, now) }) {
		s.news = nil
	}
}

func isRecentStall(toldAt, now uint64) bool { return now < toldAt+3*ElectionTicks }

// isStalled reports whether the machine of a member has stalled, as far as this member knows.
func (g *Group) isStalled(id uint64) bool {
	s, now := &g.stall, g.engine.now
	if id == g.engine.self {
		return s.index != 0 && now >= s.since+stallTicks
	}
	if s.news == nil {
		return false
	}
	at, told := s.news.others.get(id)
	return told && isRecentStall(at, now)
}

// toldStalled handles a FrameStalled.
func (g *Group) toldStalled(by uint64) { g.stall.getNews().others.set(by, g.engine.now) }

// tellStall tells the leader if the machine of this follower has stalled.
func (g *Group) tellStall() {
	if lead := g.leader.id; lead != raft.None && !g.leader.isSelf && g.isStalled(g.engine.self) {
		g.sendNumbers(lead, wire.FrameStalled, wire.Numbers{})
	}
}

// noteRival handles a FrameApplied with this index.
func (g *Group) noteRival(id, index uint64) {
	if !g.isStalled(g.engine.self) || index < g.stall.index {
		return
	}
	if n := g.stall.getNews(); n.rival == raft.None {
		n.rival, n.rivalAt = id, g.engine.now
	}
}

// watchStall is called every ElectionTicks ticks.
func (g *Group) watchStall() {
	e := g.engine
	if !g.isStalled(e.self) {
		return
	}
	n := g.stall.getNews()
	if !n.logged && e.now >= g.stall.since+stallLogTicks {
		n.logged = true
		g.logger.Warn("the state machine of this member has stalled or is too slow: its calls wait, and its log grows. If that lasts, restart or replace this member", "index", g.stall.index)
	}
	g.yieldTurn()
	g.tellStall()
	switch {
	case !g.leader.isSelf:
	case g.snapshots.savesForOther != 0 && g.stall.index > g.snapshots.savesForOther && e.now < g.stall.since+copyTicks:
	case n.rival == raft.None:
		for _, id := range g.caughtUp() {
			if g.mayLead(id) {
				g.sendNumbers(id, wire.FrameAskApplied, wire.Numbers{g.stall.index})
			}
		}
	case e.now >= n.rivalAt+ElectionTicks: // an equally fast machine would have followed by now
		if g.mayLead(n.rival) {
			g.logger.Warn("handing leadership over, because the state machine of this member has stalled", "to", n.rival, "index", g.stall.index)
			e.Transfer(g, n.rival)
		}
		n.rival = raft.None
	}
}

// explainStall says for how long the machine has been behind, if that is more than a moment.
func (g *Group) explainStall(tick time.Duration, activity string) string {
	waited := g.engine.now - g.stall.since
	if g.stall.index == 0 || waited < 2 {
		return ""
	}
	why := fmt.Sprintf("the state machine of this member has not applied entry %d for %v", g.stall.index, time.Duration(waited)*tick)
	if activity != "" {
		why += ", and " + activity
	}
	return why
}
