package engine

import (
	"log/slog"
	"slices"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/health"
)

// An idle cluster shows neither a hanging disk nor a link that drops large packets. So before a leader takes a vote
// away, it tests the remaining voters with a survey of its own. A change that only adds a vote needs no test: the new
// voter has just stored the log, and the majority grows by at most one.

// guarded is the change for which a leader makes a survey.
type guarded struct {
	voters   []uint64 // after the change
	judgedAt uint64
}

// guard returns the verdict of package health on a change after which these are the voters. After Unclear, call it again.
func (g *Group) guard(voters []uint64) health.Verdict {
	e := g.engine
	leaves := func(id uint64) bool { return !slices.Contains(voters, id) }
	s := g.surveyFor(voters)
	if s == nil {
		verdict := g.health.Guard(g.facts(), voters)
		if verdict != health.Safe || !slices.ContainsFunc(g.members.Conf.GetVoters(), leaves) {
			return verdict
		}
		s = &Survey{ID: g.calls.next() + e.now, change: &guarded{voters: voters}} // see calls.next for restarts
		e.openSurvey(g, s)
		s.unwritten = slices.DeleteFunc(s.unwritten, leaves)
		s.paddings.wanted = slices.DeleteFunc(s.paddings.wanted, leaves)
		g.askForTests(s)
	}
	s.change.judgedAt = e.now
	verdict := g.guardWithTests(s)
	if verdict != health.Unclear {
		e.closeSurvey(s)
	}
	return verdict
}

// surveyFor returns the survey for the change that leads to these voters, or nil.
func (g *Group) surveyFor(voters []uint64) *Survey {
	for _, s := range g.engine.surveys {
		if s.group == g && s.change != nil && slices.Equal(s.change.voters, voters) {
			return s
		}
	}
	return nil
}

func (g *Group) guardWithTests(s *Survey) health.Verdict {
	disks, links := g.untestedDisks(s), g.untestedLinks(s)
	v, waited := g.facts(), g.engine.now-s.beganAt
	var failed []uint64
	for i := range v.Members {
		m := &v.Members[i]
		m.Untested = disks.Has(m.ID) || links.Has(m.ID)
		m.FailedTest = disks.Has(m.ID) && waited >= writeTicks || links.Has(m.ID) && waited >= silentAfter
		if m.FailedTest {
			failed = append(failed, m.ID)
		}
	}
	verdict := g.health.Guard(v, s.change.voters)
	if verdict == health.Unsafe && len(failed) > 0 {
		g.logFor(belonging.Log{
			Level: slog.LevelWarn,
			Text: "refusing a membership change, because these voters complete no write, or their large packets do not arrive: " +
				"check their disks, and whether the network drops large packets (MTU)",
			Args: []any{"ids", failed},
			Rare: true,
		})
	}
	return verdict
}

// untestedLinks returns the voters whose large frames have not arrived. A member of 0.14 sends none on request.
func (g *Group) untestedLinks(s *Survey) belonging.IDs {
	return slices.DeleteFunc(slices.Clone(s.paddings.wanted), func(id uint64) bool { return !g.engine.isCurrent(id) })
}

func (g *Group) askForTests(s *Survey) {
	g.askForWrites(s)
	for _, id := range g.untestedLinks(s) {
		g.askForStatus(s, id)
	}
}

// tickGuard repeats the requests, which may get lost. It ends the survey when its change is no longer proposed, so
// that a later one does not rely on old results.
func (g *Group) tickGuard(s *Survey) {
	switch e := g.engine; {
	case g.in(modeEnded) || !g.leader.isSelf || e.now >= s.change.judgedAt+2*silentAfter:
		e.closeSurvey(s)
	case (e.now-s.beganAt)%AliveTicks == 0:
		g.askForTests(s)
	}
}

// passedTest is called when a voter has passed a test of a survey.
func (g *Group) passedTest(s *Survey, id uint64) {
	g.stopAwaiting(s, id)
	if s.change != nil { // the commands of this member may be waiting behind the change
		g.calls.retry()
		g.engine.touch(g)
	}
}
