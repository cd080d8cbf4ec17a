package engine

import (
	"errors"
	"maps"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// search asks the other members for their state, one at a time. It needs no leader.
type search struct {
	// donor is the member that is being asked, or None. It has time until the tick `until`.
	donor, until uint64
	// next are the members that are left in this round. The next round begins at the tick roundAt, or later.
	next    []uint64
	roundAt uint64
	answers map[uint64]prospect
	// upTo is the last entry that may be discarded. So the snapshot must include it.
	upTo uint64
	// offeredIn is the donor's term when it made its offer, or 0 before that.
	offeredIn uint64
	file      *base.SnapshotInfo // the snapshot that has arrived, or nil
}

// prospect says whether a member can give its state. FrameNoState carries it, so the meaning of a number must not change.
type prospect uint64

const (
	unasked prospect = iota
	willing
	alsoDamaged
	behind
	unable
	// Only the member that asks finds these.
	unheard
	undelivered
)

const (
	// A question is repeated every askTicks. A donor that makes no progress has donorTicks.
	askTicks   = 2
	donorTicks = ElectionTicks
)

// others returns the other members, by ascending id.
func (n *node) others() []uint64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(n.members.Addresses)), func(id uint64) bool { return id == n.engine.self })
}

// mayFindDonor reports whether another member may be able to give its state, going by its last answer.
func (w *search) mayFindDonor(n *node) bool {
	return slices.ContainsFunc(n.others(), func(id uint64) bool {
		return w.answers[id] == unasked || w.answers[id] == willing || w.answers[id] == undelivered
	})
}

// seek takes the next step towards a good snapshot.
func (m *repairing) seek(n *node, s *snapshots) {
	w, e := &m.work.search, n.engine
	switch {
	case w.file != nil && w.file != s.received: // a transfer from the leader has taken its place
		w.file = nil
		w.dismiss()
	case w.file != nil:
		w.commitFile(n)
	case s.fetching != nil:
	case w.offeredIn != 0:
		w.answers[w.donor] = undelivered
		w.dismiss()
	case e.own.Obstructed || s.saving || e.now < m.attempts.retryAt: // an own snapshot could overwrite the received one
		w.dismiss()
	case w.donor == raft.None:
		w.askNext(n, s)
	case e.now >= w.until:
		if at := w.answers[w.donor]; at != behind || !e.isUp(w.donor) {
			w.answers[w.donor] = unheard
		}
		w.dismiss()
	case e.now%askTicks == 0:
		n.sendNumbers(w.donor, wire.FrameAskState, wire.Numbers{w.upTo})
	}
}

// dismiss gives up the donor.
func (w *search) dismiss() {
	w.donor = raft.None
	w.offeredIn = 0
	w.upTo = never
}

func (w *search) askNext(n *node, s *snapshots) {
	e := n.engine
	if len(w.next) == 0 && e.now >= w.roundAt {
		w.next = n.others()
		w.roundAt = e.now + ElectionTicks
	}
	if len(w.next) == 0 {
		return
	}
	i := max(0, slices.Index(w.next, n.leader.id)) // the leader is furthest
	id := w.next[i]
	w.next = slices.Delete(w.next, i, i+1)
	w.donor = id
	w.until = e.now + donorTicks
	w.upTo = max(1, n.rn.BasicStatus().Commit, s.stateAt)
	n.sendNumbers(id, wire.FrameAskState, wire.Numbers{w.upTo})
}

// awaits reports whether this member waits for an answer from another one.
func (m *repairing) awaits(from uint64) bool {
	return m.discards() && m.work.donor == from && m.work.offeredIn == 0
}

// answered handles a FrameNoState.
func (m *repairing) answered(from uint64, answer prospect, now uint64) {
	if m.flaw.awaits(from) {
		m.flaw.answered(answer, now)
	}
	if !m.awaits(from) {
		return
	}
	w := m.work
	w.answers[from] = min(answer, unable)
	switch answer {
	case willing:
		w.until = now + fetchTicks
	case behind: // it may catch up in a moment
	default:
		w.dismiss()
	}
}

// offered handles a FrameState.
func (m *repairing) offered(n *node, s *snapshots, f *wire.Frame) {
	index, term, donorTerm := f.Numbers.Three()
	if m.flaw.awaits(f.From) {
		m.flaw.offered(n)
	}
	if !m.awaits(f.From) || index < m.work.upTo || s.fetching != nil {
		return
	}
	// The message has no term, so any offer of a leader supersedes it.
	offer := *f
	offer.Message = &raftpb.Message{Snapshot: &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: index, Term: term}}}
	w := m.work
	w.upTo = index
	w.offeredIn = donorTerm
	w.answers[f.From] = willing
	w.triedWhileFull = n.engine.full != nil
	s.fetch(n, &offer)
	m.countAttempt(n.engine.now)
}

// countAttempt begins the pause before the next attempt.
func (m *repairing) countAttempt(now uint64) {
	if m.attempts.sign(now) == 0 {
		m.attempts.forget()
	}
	m.attempts.tried(health.Damaged, now, m.work.corruption)
}

// transferEnded is called with the result of each transfer to this member.
func (m *repairing) transferEnded(err error) {
	if m.work != nil {
		m.work.tooLarge, _ = errors.AsType[*base.NoRoomError](err)
	}
}

// roomWasMade ends the pause after an attempt on a full disk. The count stays, because a transfer that fills the disk
// by itself would otherwise end its own pause again and again.
func (m *repairing) roomWasMade(now uint64) {
	if m.work != nil && m.work.triedWhileFull {
		m.work.tooLarge = nil
		m.attempts.retryAt = min(m.attempts.retryAt, now)
	}
}

// fetched is called when the file that a FrameState has offered is durable.
func (m *repairing) fetched(n *node, s *snapshots) {
	if m.discards() && m.work.offeredIn != 0 && m.work.upTo == s.received.Index {
		m.work.file = s.received
		m.work.commitFile(n)
	}
}

// commitFile passes a snapshot beyond the commit index to package raft, as if the leader had sent it. The leader
// could have: it has all entries that were committed up to its term.
func (w *search) commitFile(n *node) {
	now, file := n.rn.BasicStatus(), w.file
	follows := now.Lead != raft.None && now.Lead != n.engine.self
	if file.Index <= now.Commit || !follows || now.Term < w.offeredIn {
		return
	}
	meta := &raftpb.SnapshotMetadata{Index: file.Index, Term: file.Term, ConfState: file.Members.Conf}
	m := &raftpb.Message{
		Type:     raftpb.MsgSnap,
		From:     now.Lead,
		To:       n.engine.self,
		Term:     now.Term,
		Snapshot: &raftpb.Snapshot{Metadata: meta},
	}
	if err := n.rn.Step(m); err != nil {
		n.logger.Debug("ignoring a received snapshot that Raft did not accept", "index", file.Index, "err", err)
	}
}
