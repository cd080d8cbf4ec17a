package engine

import (
	"slices"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/wire"
)

// While nothing is written, a hanging disk looks like an idle one. So a survey asks each voter to complete a write to
// its log, and relies only on those that do. A slow disk delays the result, and a hanging one gets its usual signs.
//
// Any write of the engine will do, so all groups and all surveys share one. If none is under way, the member stores its
// hard state again. That needs no leader, adds no entry, wakes no group, and makes the former record obsolete.

// DiskTest says how a survey treats the disks of the voters.
type DiskTest uint8

const (
	// TestDisks counts a voter only if it completes a write within the usual time of a survey.
	TestDisks DiskTest = iota
	// AwaitDisks also waits for slow disks: see Engine.AwaitsDisks.
	AwaitDisks
	// SkipDisks writes nothing.
	SkipDisks
	// SkipTests also asks for no large frame.
	SkipTests
)

// DiskTestKey is the key under which a context passes a DiskTest to a survey.
type DiskTestKey struct{}

// writeTicks is the longest wait for a test write. By then, its member has reported that its disk hangs.
const writeTicks = health.HangTicks + silentAfter

// untestedDisks returns the voters whose writes a survey still needs. A member of 0.14 makes none on request, and a
// full disk is known without one.
func (g *Group) untestedDisks(s *Survey) belonging.IDs {
	e := g.engine
	return slices.DeleteFunc(slices.Clone(s.unwritten), func(id uint64) bool { return !e.isCurrent(id) || e.hostOf(id).Full })
}

func (g *Group) askForWrites(s *Survey) {
	for _, id := range g.untestedDisks(s) {
		if id == g.engine.self {
			g.askedToWrite(id, s.ID)
		} else {
			g.sendNumbers(id, wire.FrameAskWrite, wire.Numbers{s.ID})
		}
	}
}

// awaitsWrite reports whether a voter owes a write, and is not known to be useless to a majority anyway.
func (g *Group) awaitsWrite(s *Survey, id uint64) bool {
	if g.in(modeEnded) || !g.untestedDisks(s).Has(id) {
		return false
	}
	if id == g.engine.self {
		return !g.health.Answer(g.facts()).Signs.Unfit()
	}
	answer := s.answers[id].Answer
	return answer != nil && answer.Lags == "" && g.engine.silence(id) == 0
}

// AwaitsDisks reports whether a survey with AwaitDisks should go on, because a voter is still writing.
func (e *Engine) AwaitsDisks(s *Survey) bool {
	writes := func(id uint64) bool { return s.group.awaitsWrite(s, id) }
	return s.Disks == AwaitDisks && e.now < s.beganAt+writeTicks && slices.ContainsFunc(s.awaited, writes)
}

// toldWritten notes that the disk of a member works.
func (g *Group) toldWritten(from, survey uint64) {
	for _, s := range g.engine.surveys {
		if s.ID == survey && s.group == g {
			s.unwritten.Remove(from)
			g.passedTest(s, from)
		}
	}
}

// testWrite holds the requests that wait for the next write of an engine.
type testWrite struct {
	requests []writeRequest
	since    uint64 // the tick of the oldest request
	// pendingBatches counts the batches of the engine that are not durable yet.
	pendingBatches int
}

type writeRequest struct {
	g            *Group
	from, survey uint64
}

// waitingFor returns the age of the oldest request in ticks, or 0.
func (t *testWrite) waitingFor(now uint64) uint64 {
	if len(t.requests) == 0 {
		return 0
	}
	return now - t.since
}

// askedToWrite handles a FrameAskWrite. Requests must not pile up behind a write that never ends.
func (g *Group) askedToWrite(from, survey uint64) {
	e, t := g.engine, &g.engine.testWrite
	r := writeRequest{g: g, from: from, survey: survey}
	if e.full != nil || !g.may(runRaft) || t.waitingFor(e.now) >= health.HangTicks || slices.Contains(t.requests, r) {
		return
	}
	if len(t.requests) == 0 {
		t.since = e.now
	}
	t.requests = append(t.requests, r)
}

// beginTestWrite is called at the end of a step. Only without pending batches is the stored hard state the latest one.
func (e *Engine) beginTestWrite() {
	for t := &e.testWrite; len(t.requests) > 0 && t.pendingBatches == 0; {
		if stored := t.requests[0].g.storeHardStateAgain(); !stored {
			t.requests = t.requests[1:]
		}
	}
}

func (g *Group) storeHardStateAgain() (stored bool) {
	if !g.may(runRaft) {
		return false
	}
	hard, _, err := g.log.InitialState()
	if err != nil || hard == nil {
		return false
	}
	b := g.engine.batch()
	b.Urgent = true
	return b.Save(g.log, nil, nil, hard) == nil
}

// answerWriteRequests is called when a batch is durable.
func (e *Engine) answerWriteRequests(b *Batch) {
	t := &e.testWrite
	t.pendingBatches--
	if b.Size() == 0 {
		return // it has not touched the disk
	}
	for _, r := range t.requests {
		switch {
		case r.g.in(modeEnded):
		case r.from == e.self:
			r.g.toldWritten(r.from, r.survey)
		default:
			r.g.sendNumbers(r.from, wire.FrameWritten, wire.Numbers{r.survey})
		}
	}
	t.requests = nil
}
