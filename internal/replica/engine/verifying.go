package engine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// Members compare their states at a marker in the log (wire.Marker). Each computes a digest of its state at that
// index, and sends it to the others. Each compares what it gets, so all know who has diverged.
//
// A machine that had state before it was opened has state that is not in the log. A new member that applies the
// log from its beginning would lack it. So all members compare their states before it gets a vote. The program has
// not asked for that, and its snapshots may write maps in any order. So these digests ignore the order of the bytes.

const (
	// A member counts as absent if it has said nothing about a marker for digestTicks.
	digestTicks = 3 * ElectionTicks
	// A member that still works on its digest counts as absent if it takes slowerDigest times as long as the
	// fastest one, plus stallTicks. A promotion waits for at most measureTicks.
	slowerDigest = 4
	measureTicks = 60 * ElectionTicks
	// mostDigests limits the digests that a member computes at a time. It skips further markers.
	mostDigests = 2
	// Without a digest, the size in a FrameDigest says why: the machine has failed, or the marker was skipped.
	digestFailed, digestSkipped = 1, 2
)

// verifying compares the states of the members.
type verifying struct {
	work *verifyWork // nil for most groups
}

type verifyWork struct {
	// calls wait for a round after their index Call.after. This member asks for one from the tick askAt on.
	calls []*Call
	askAt uint64
	round *round // the round that collects digests, or nil
	// latest is the index of the newest round. marked and markedIn identify the last marker that this leader has appended.
	latest, marked, markedIn uint64
	computing                []Digest // the own digests that are not ready yet
	diverged                 idSet
	// measuring are the new members whose promotion waits for a round. measured are those that have had one.
	measuring, measured idSet
}

// round collects the digests for one marker.
type round struct {
	index, began uint64
	marker       wire.Marker // 0 until this member has reached the marker
	answers      map[uint64]digestAnswer
	endsAt       uint64 // the tick at which the round ends at the latest, or 0 before the first digest
}

type digestAnswer struct {
	sum, size uint64 // sum is 0 if there is no digest
	done      bool
	heardAt   uint64
}

// Digest is the task to compute a digest of the state at a marker. The runner then calls Engine.Digested.
type Digest struct {
	Index  uint64
	marker wire.Marker
}

// Unordered reports whether the digest must not depend on the order of the bytes.
func (d *Digest) Unordered() bool { return d.marker == wire.MarkBytes }

func (v *verifying) getWork() *verifyWork {
	if v.work == nil {
		v.work = &verifyWork{}
	}
	return v.work
}

func (v *verifying) busy() bool {
	return v.work != nil && (v.work.round != nil || len(v.work.calls)+len(v.work.computing)+len(v.work.measuring) > 0)
}

func (v *verifying) hasDiverged(id uint64) bool { return v.work != nil && v.work.diverged.has(id) }

// isMeasuring reports whether the machine writes a snapshot that the program has not asked for. Such a
// program may rely on one snapshot at a time.
func (v *verifying) isMeasuring() bool {
	return v.work != nil && slices.ContainsFunc(v.work.computing, func(d Digest) bool { return d.marker == wire.MarkBytes })
}

func (v *verifying) releaseMemory() {
	if v.work != nil && !v.busy() && len(v.work.diverged) == 0 {
		v.work = nil
	}
}

func (v *verifying) end(cause error) {
	if v.work != nil {
		for _, c := range v.work.calls {
			c.Fail(cause)
		}
		v.work.calls = nil
	}
}

// addVerify handles a CallVerify.
func (g *Group) addVerify(c *Call) {
	if old := g.earlierMember(); old != nil {
		c.Finish(NoEffect(old))
		return
	}
	w := g.verifying.getWork()
	c.after, w.calls, w.askAt = g.applying.index, append(w.calls, c), 0
}

// askForRound asks the leader for a marker, if calls or new members wait for one.
func (g *Group) askForRound() {
	w := g.verifying.work
	if w == nil || w.round != nil || g.engine.now < w.askAt || len(w.calls)+len(w.measuring) == 0 {
		return
	}
	w.askAt = g.engine.now + ElectionTicks
	switch {
	case !g.leader.isSelf:
		if w.measuring = nil; len(w.calls) > 0 && g.leader.id != raft.None {
			g.sendNumbers(g.leader.id, wire.FrameVerify, wire.Numbers{})
		}
	case len(w.measuring) > 0:
		g.mark(wire.MarkBytes)
	default:
		g.mark(wire.MarkDigests)
	}
}

// mark appends a marker if this member leads, and no round is under way.
func (g *Group) mark(m wire.Marker) {
	s, w := g.rn.BasicStatus(), g.verifying.getWork()
	if s.RaftState != raft.StateLeader || w.round != nil || w.markedIn == s.Term && w.marked > g.applying.index || g.isRestoring() {
		return
	}
	if g.rn.ProposeIn(s.Term, []byte{byte(m)}) == nil {
		w.marked, w.markedIn = s.LastIndex+1, s.Term
		g.notices.noteUrgent(w.marked)
	}
}

// verifyInTurn lets each group that this engine leads compare its states once in Config.VerifyTicks. It spreads the
// groups over that time.
func (e *Engine) verifyInTurn() {
	if e.verifyTicks == 0 {
		return
	}
	n, turn := uint64(len(e.order)), (e.now-1)%e.verifyTicks
	for _, g := range e.order[n*turn/e.verifyTicks : n*(turn+1)/e.verifyTicks] {
		if g.leader.isSelf && e.full == nil && g.earlierMember() == nil {
			g.wake()
			g.mark(wire.MarkDigests)
			e.touch(g)
		}
	}
}

// mustMeasure reports whether a new member that has applied the whole log must wait for a round before its promotion.
func (g *Group) mustMeasure(id uint64) bool {
	if _, candidate := g.members.Candidates[id]; !candidate || !g.leader.isSelf {
		return false
	}
	w := g.verifying.getWork()
	if w.measured.has(id) {
		return false
	}
	w.measuring.add(id)
	return true
}

// beginDigest is called with the last entry of a task. If that is a marker, it may return the task for it.
func (g *Group) beginDigest(e *raftpb.Entry) *Digest {
	d := Digest{Index: e.Index, marker: wire.MarkerOf(e)}
	if d.marker == 0 || g.members.Addresses[g.engine.self] == "" {
		return nil
	}
	r, w := g.roundAt(d.Index), g.verifying.work
	if r == nil {
		return nil
	}
	r.marker = d.marker
	// The round for a marker from before the start is probably over, and a machine on disk may have a later state.
	replayed := d.Index <= g.applying.replayed.last
	if replayed || len(w.computing) >= mostDigests || d.marker == wire.MarkBytes && g.snapshots.saving {
		g.tellDigest(d, 0, digestSkipped)
		return nil
	}
	w.computing = append(w.computing, d)
	return &d
}

// comparing returns the members that take part in a round.
func (g *Group) comparing() []uint64 { return slices.Sorted(maps.Keys(g.members.Addresses)) }

// Digested handles the end of a Digest. sum is not 0.
func (e *Engine) Digested(g *Group, d *Digest, sum, size uint64, err error) {
	if g.err != nil {
		return
	}
	w := g.verifying.getWork()
	w.computing = slices.DeleteFunc(w.computing, func(other Digest) bool { return other == *d })
	if err != nil {
		g.logger.Warn("the state of this member cannot be compared", "index", d.Index, "err", err)
		sum, size = 0, digestFailed
	}
	g.tellDigest(*d, sum, size)
	e.touch(g)
}

// tellDigest sends a FrameDigest to all members of the round, including this one.
func (g *Group) tellDigest(d Digest, sum, size uint64) {
	n := wire.Numbers{d.Index, sum, size}
	for _, id := range g.comparing() {
		if id != g.engine.self {
			g.sendNumbers(id, wire.FrameDigest, n)
		}
	}
	g.toldDigest(g.engine.self, n)
}

// toldDigest handles a FrameDigest.
func (g *Group) toldDigest(from uint64, n wire.Numbers) {
	if r := g.roundAt(n[0]); r != nil && !r.answers[from].done {
		r.answers[from] = digestAnswer{sum: n[1], size: n[2], done: n[1] != 0 || n[2] != 0, heardAt: g.engine.now}
		if n[1] != 0 && r.endsAt == 0 {
			r.endsAt = r.began + slowerDigest*(g.engine.now-r.began) + stallTicks
		}
		g.concludeIfComplete()
	}
}

// roundAt returns the round for the marker at an index, or nil if that round is over. A new round ends the former one.
func (g *Group) roundAt(index uint64) *round {
	w := g.verifying.getWork()
	if index > w.latest {
		if w.round != nil {
			g.conclude()
		}
		w.latest, w.round = index, &round{index: index, began: g.engine.now, answers: map[uint64]digestAnswer{}}
	}
	if index < w.latest {
		return nil
	}
	return w.round
}

func (g *Group) tickVerifying(periodic bool) {
	w := g.verifying.work
	if w == nil {
		return
	}
	w.calls = slices.DeleteFunc(w.calls, (*Call).dropAbandoned)
	if periodic && !g.isStalled(g.engine.self) {
		for _, d := range w.computing {
			g.tellDigest(d, 0, 0)
		}
	}
	g.concludeIfComplete()
}

// concludeIfComplete ends the round if each member has answered, or is absent.
func (g *Group) concludeIfComplete() {
	r := g.verifying.work.round
	if r == nil {
		return
	}
	e, promotes := g.engine, r.marker == wire.MarkBytes
	late := r.endsAt != 0 && e.now >= r.endsAt || promotes && e.now >= r.began+measureTicks
	for _, id := range g.comparing() {
		a := r.answers[id]
		down := id != e.self && (e.lacks(id, wire.FeatureState) || promotes && g.leader.isSelf && !g.hears(id))
		if !late && !a.done && !down && e.now < max(r.began, a.heardAt)+digestTicks {
			return
		}
	}
	g.conclude()
}

func (g *Group) conclude() {
	w := g.verifying.work
	r := w.round
	w.round, w.askAt = nil, 0
	switch r.marker {
	case wire.MarkDigests:
		g.compareDigests(r)
	case wire.MarkBytes:
		g.compareBytes(r)
	}
}

// compareDigests notes which members have diverged, and answers the calls that have waited for this round.
func (g *Group) compareDigests(r *round) {
	w, groups, absent := g.verifying.work, [][]uint64(nil), []uint64(nil)
	for _, id := range g.comparing() {
		sum := r.answers[id].sum
		switch i := slices.IndexFunc(groups, func(ids []uint64) bool { return r.answers[ids[0]].sum == sum }); {
		case sum == 0:
			absent = append(absent, id)
		case i < 0:
			groups = append(groups, []uint64{id})
		default:
			groups[i] = append(groups[i], id)
		}
	}
	var err error
	members := len(g.members.Addresses)
	switch tooFew := members-len(absent) < min(2, members); {
	case tooFew && slices.ContainsFunc(absent, func(id uint64) bool { return r.answers[id].size == digestSkipped }):
		w.askAt = g.engine.now + ElectionTicks // the calls wait for the next round
		return
	case tooFew:
		err = fmt.Errorf("replica: no states were compared, because members %v gave no digest: their logs name the cause", absent)
	case len(groups) > 1:
		err = w.noteDiverged(groups, r.index)
		g.logger.Error("members have diverged: mend the machine, and replace them", "err", err)
	default:
		w.diverged = slices.DeleteFunc(w.diverged, func(id uint64) bool { return !slices.Contains(absent, id) })
		if len(absent) > 0 {
			g.logger.Info("the states are equal, but some members gave no digest", "index", r.index, "absent", absent)
		}
	}
	w.calls = slices.DeleteFunc(w.calls, func(c *Call) bool {
		answered := c.after < r.index
		if answered {
			c.Finish(err)
		}
		return answered
	})
}

// noteDiverged is called with several groups of members, each with a state of its own. The largest group counts
// as right. If there is none, all have diverged.
func (w *verifyWork) noteDiverged(groups [][]uint64, index uint64) error {
	slices.SortStableFunc(groups, func(a, b []uint64) int { return len(b) - len(a) })
	w.diverged = slices.DeleteFunc(w.diverged, idSet(slices.Concat(groups...)).has)
	if len(groups[0]) == len(groups[1]) {
		w.diverged = append(w.diverged, slices.Concat(groups...)...)
		return fmt.Errorf("%w: at index %d, each of these groups of members has another state: %v. %s", ErrDiverged, index, groups, digesterAdvice)
	}
	others := slices.Concat(groups[1:]...)
	w.diverged = append(w.diverged, others...)
	return fmt.Errorf("%w: at index %d, members %v have another state than members %v", ErrDiverged, index, others, groups[0])
}

const digesterAdvice = "If equal states can give different snapshots, implement replica.Digester"

// compareBytes logs if a member has another state than the leader. Then the promotions go on.
func (g *Group) compareBytes(r *round) {
	w, lead := g.verifying.work, r.answers[g.leader.id]
	for _, id := range g.comparing() {
		if a := r.answers[id]; a.sum != 0 && lead.sum != 0 && a.sum != lead.sum {
			g.logger.Error("a member has another state than the leader, after the same commands. A machine may have had state before Open, "+
				"which no other member gets: take a Backup on a member that has all data, and Restore it. "+digesterAdvice,
				"id", id, "bytes", a.size, "leader", g.leader.id, "leader_bytes", lead.size)
		}
	}
	waiting := w.measuring
	w.measuring, w.measured = nil, append(w.measured, waiting...)
	for _, id := range waiting {
		g.promote(id)
	}
}
