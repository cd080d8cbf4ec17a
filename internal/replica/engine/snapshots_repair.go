package engine

import (
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/health"
	"github.com/raft/raft/internal/replica/wire"
)

// Any member gives its state to a damaged one. Package raft knows nothing of such a transfer.

// askedForState handles a FrameAskState.
func (g *Group) askedForState(from, least uint64) {
	s := &g.snapshots
	s.sending = slices.DeleteFunc(s.sending, func(f sending) bool { return f.to == from && f.least != 0 })
	if least == 0 {
		s.unread.forget()
		return
	}
	answer := g.prospectFor(least)
	g.sendNumbers(from, wire.FrameNoState, wire.Numbers{uint64(answer)})
	if answer != willing || slices.ContainsFunc(s.sending, func(f sending) bool { return f.to == from }) {
		return
	}
	s.sending = append(s.sending, sending{to: from, heard: g.engine.now, least: least, awaitsOffer: true})
	if s.wholeFrom(least) == nil && s.savesForOther < least {
		s.wanted = true
	}
}

// prospectFor says whether this member can give a state that includes an index.
func (g *Group) prospectFor(least uint64) prospect {
	s, now := &g.snapshots, g.engine.now
	signs := g.health.Answer(g.facts()).Signs
	switch {
	case !g.may(useState):
		return alsoDamaged
	case g.repairing.flaw != nil, g.verifying.isMarked(g.engine.self):
		return unable
	case s.wholeFrom(least) != nil:
		return willing
	case now < s.failure.retryAt, signs.Has(health.Stalled | health.Hanging), s.saving && signs.Has(health.NoSnapshot):
		return unable
	case g.present().Index < max(least, s.stateAt):
		return behind
	}
	return willing
}

// wholeFrom returns a snapshot that can be offered and includes an index, or nil.
func (s *snapshots) wholeFrom(least uint64) *base.SnapshotInfo {
	if info := s.newestWhole(); info != nil && info.Index >= least {
		return info
	}
	return nil
}

// offerStates offers a snapshot to the damaged members that wait for one.
func (s *snapshots) offerStates(n *node) (offers uint64) {
	for i := range s.sending {
		f := &s.sending[i]
		if !f.awaitsOffer || !n.may(useState) {
			continue
		}
		f.index = s.savesForOther
		if info := s.wholeFrom(f.least); info != nil {
			f.index, f.awaitsOffer = info.Index, false
			n.sendNumbers(f.to, wire.FrameState, wire.Numbers{info.Index, info.Term, n.rn.BasicStatus().Term})
			offers++
		}
	}
	return offers
}

// keepGood makes the snapshot that repairs this member the only one to keep. Its own may hold the damage.
func (s *snapshots) keepGood(n *node, info *base.SnapshotInfo) {
	s.restoring = nil
	s.refused = nil
	s.wanted = false
	s.keepInstalled(n, info)
}

// resumedAt is called when a damaged machine goes on with its own state, which includes an index.
func (s *snapshots) resumedAt(index uint64) { s.stateAt = index }
