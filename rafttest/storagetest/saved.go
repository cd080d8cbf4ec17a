package storagetest

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
)

// saved is the data that a store was given. Its methods decide what a crash may leave of them.
//
// It includes compacted entries and earlier snapshots. A crash that undoes Compact or CreateSnapshot
// does no harm, as long as the remaining snapshot and log fit together.
type saved struct {
	entryLog
	hard *raftpb.HardState
	snapshots
}

func breach(r rule.Rule, format string, args ...any) *rule.Finding {
	return new(r.Findingf(format, args...))
}

// with returns the data after a Save.
func (s saved) with(w write) saved {
	if meta := w.snap.GetMetadata(); meta != nil {
		s.entryLog = entryLog{start: meta.Index, startTerm: meta.Term}
		s.snapshots = snapshots{received: w.snap, given: []*raftpb.SnapshotMetadata{meta}}
	}
	s.durable = len(s.given)
	if len(w.entries) > 0 {
		s.log = append(s.upTo(w.entries[0].Index-1).log, w.entries...)
	}
	if w.hs != nil {
		s.hard = w.hs
	}
	return s
}

// isOverwrite reports whether c replaces saved entries by others.
func (s saved) isOverwrite(c call) bool {
	w, ok := c.(write)
	return ok && w.snap == nil && len(w.entries) > 0 && w.entries[0].Index <= s.last()
}

// check requires that got has all the data. A loss breaks the rule lost.
func (s saved) check(got state, lost rule.Rule) *rule.Finding {
	if got.last() < s.last() {
		return breach(lost, "the log ends at index %d, but was saved up to index %d", got.last(), s.last())
	}
	if err := got.within(s.entryLog); err != nil {
		return breach(lost, "%v", err)
	}
	if !equalOrEmpty(s.hard, got.hard) {
		return breach(lost, "InitialState returns %s, instead of %s", describeHardState(got.hard), describeHardState(s.hard))
	}
	return s.checkSnapshot(got, lost)
}

// afterTorn returns the data that count as saved after a crash inside Save(w) has left got.
//
// Suppose that the log has entries 1-6, and w replaces them from 5 on. The crash may leave 1-4 with
// any prefix of the old entries, or of the new ones, but no mixture. The commit index of w may
// cover only the new ones. Its term and vote may come first, because they say nothing about the log.
func (s saved) afterTorn(w write, got state) (saved, *rule.Finding) {
	next := s.with(w)
	left := next
	if got.within(next.entryLog) != nil {
		left = s
	}
	kept := s.last()
	if w.snap != nil {
		kept = min(kept, next.start-1)
	} else if len(w.entries) > 0 {
		kept = w.entries[0].Index - 1
	}
	commit := got.hard.GetCommit()
	switch {
	case got.last() < kept:
		return s, breach(rule.WriteOrder, "the log ends at index %d, but was saved up to index %d: keep old data until its replacement is durable",
			got.last(), s.last())
	case got.within(left.entryLog) != nil:
		return s, breach(rule.WriteOrder, "after an interrupted Save, the log is neither the old one nor a prefix of the new one: %v",
			got.within(next.entryLog))
	case w.snap != nil && got.snapIndex() == next.start && got.start < next.start:
		return s, breach(rule.WriteOrder, "the snapshot at index %d is stored, but the old log remains: "+
			"finish replacing the log when you open the store", next.start)
	case commit > got.last():
		return s, breach(rule.WriteOrder, "the commit index is %d, but the log ends at index %d", commit, got.last())
	case commit > max(s.hard.GetCommit(), got.start) && got.upTo(commit).within(next.entryLog) != nil:
		return s, breach(rule.WriteOrder, "after an interrupted Save, the new commit index %d is stored, "+
			"but covers old entries that this Save should have replaced first", commit)
	case !isBetween(got.hard, s.hard, next.hard):
		return s, breach(rule.KeepAcknowledged, "InitialState returns %s, although %s was saved before: replace the HardState atomically",
			describeHardState(got.hard), describeHardState(s.hard))
	}
	left.entryLog = left.upTo(got.last())
	left.hard = proto.CloneOf(got.hard)
	return left, left.checkSnapshot(got, rule.WriteOrder)
}

// isBetween reports whether got is a safe result of an interrupted change from old to next. A store
// may write the fields separately, or raise the term and the commit index at start, as the core does.
func isBetween(got, old, next *raftpb.HardState) bool {
	votes := []uint64{old.GetVote()}
	if got.GetTerm() > old.GetTerm() || old.GetVote() == 0 {
		votes = append(votes, 0, next.GetVote())
	}
	return slices.Contains(votes, got.GetVote()) &&
		old.GetTerm() <= got.GetTerm() && got.GetTerm() <= next.GetTerm() &&
		old.GetCommit() <= got.GetCommit() && got.GetCommit() <= next.GetCommit() &&
		(got.GetIncarnation() == old.GetIncarnation() || got.GetIncarnation() == next.GetIncarnation()) &&
		(got.GetCatchUp() == old.GetCatchUp() || got.GetCatchUp() == next.GetCatchUp())
}
