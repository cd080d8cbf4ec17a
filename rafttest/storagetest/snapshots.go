package storagetest

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
)

// snapshots is the part of the saved data that decides which snapshots and configurations a store may return.
//
// The core accepts a snapshot at any committed index that leaves no gap before the log. So a store may
// return an older or a newer one than it was asked for. The tests change the configuration only with
// a snapshot, so the configuration at any index is that of the last given snapshot up to there.
type snapshots struct {
	received *raftpb.Snapshot // the last one passed to Save, or nil
	// given has the received snapshot and those of later calls of CreateSnapshot, in order.
	given []*raftpb.SnapshotMetadata
	// durable counts the given snapshots that a Save has followed.
	durable int
	// valid has snapshots that remain correct whatever is given later. A store that runs ahead may make
	// one at index 5, before CreateSnapshot(3) tells it of another configuration.
	valid []*raftpb.SnapshotMetadata
}

// lastGiven returns nil if there is none.
func (s snapshots) lastGiven() *raftpb.SnapshotMetadata {
	if len(s.given) == 0 {
		return nil
	}
	return s.given[len(s.given)-1]
}

func (s snapshots) confAt(index uint64) *raftpb.ConfState {
	for _, meta := range slices.Backward(s.given) {
		if meta.Index <= index {
			return meta.ConfState
		}
	}
	return nil
}

func (s snapshots) isValid(got *raftpb.SnapshotMetadata) bool {
	return slices.ContainsFunc(s.valid, func(meta *raftpb.SnapshotMetadata) bool { return sameSnapshot(meta, got) })
}

func sameSnapshot(a, b *raftpb.SnapshotMetadata) bool {
	return a.GetIndex() == b.GetIndex() && a.GetTerm() == b.GetTerm() && sameConf(a.GetConfState(), b.GetConfState())
}

// accept remembers the snapshot of a state that has passed the checks.
func (s *snapshots) accept(got state) {
	if meta := got.snap.GetMetadata(); meta != nil && !s.isValid(meta) {
		s.valid = append(slices.Clip(s.valid), proto.CloneOf(meta))
	}
}

// forgetUndone drops the calls of CreateSnapshot that a crash has undone. If the store runs ahead, the
// index of its snapshot does not show that, but its configuration does.
func (s *snapshots) forgetUndone(got state, runsAhead bool) {
	for len(s.given) > 0 {
		last := s.lastGiven()
		mayBeUndone := got.snapIndex() < last.Index || runsAhead && len(s.given) > s.durable
		if !mayBeUndone || last == s.received.GetMetadata() || sameConf(got.conf, last.ConfState) {
			break
		}
		s.valid = append(slices.Clip(s.valid), last)
		s.given = s.given[:len(s.given)-1]
	}
	s.durable = len(s.given)
}

// checkSnapshot requires a correct snapshot that covers the entries before the log.
func (s saved) checkSnapshot(got state, lost rule.Rule) *rule.Finding {
	const waited = "the test calls Snapshot for up to %v, in case your store makes snapshots in the background"
	index := got.snapIndex()
	switch {
	case !got.asked:
		return nil
	case index < s.start:
		return breach(lost, "the snapshot at index %d has replaced the log, but Snapshot no longer returns it ("+waited+")", s.start, longPatience)
	case index < got.start:
		return breach(rule.CompactBehindSnapshot, "entries %d-%d are neither in the log nor in the snapshot ("+waited+")",
			index+1, got.start, longPatience)
	}
	// A leader that has not noticed the compaction yet sends the stale snapshot, too.
	for _, snap := range []*raftpb.Snapshot{got.snap, got.stale} {
		if snap != nil && indexOf(snap) >= s.start {
			if f := s.checkMetadata(snap.Metadata, lost); f != nil {
				return f
			}
		}
	}
	data := s.received.GetData()
	if index == s.start && len(data) > 0 && !bytes.Equal(data, got.snap.GetData()) {
		return breach(lost, "the snapshot at index %d has the Data %s, but was saved with %s",
			index, briefData(got.snap.GetData()), briefData(data))
	}
	return nil
}

func (s saved) checkMetadata(got *raftpb.SnapshotMetadata, lost rule.Rule) *rule.Finding {
	if got.Index > s.last() {
		return breach(lost, "the snapshot at index %d is beyond the last saved entry, at index %d", got.Index, s.last())
	}
	if commit := max(s.hard.GetCommit(), s.start); got.Index > commit {
		return breach(rule.SnapshotMatchesIndex, "the snapshot is at index %d, but only the entries up to index %d are committed",
			got.Index, commit)
	}
	want := &raftpb.SnapshotMetadata{Index: got.Index, Term: s.term(got.Index), ConfState: s.confAt(got.Index)}
	if !sameSnapshot(want, got) && !s.isValid(got) {
		return breach(rule.SnapshotMatchesIndex, "the snapshot has the metadata {%v}, instead of {%v}", got, want)
	}
	return nil
}

// checkConfAtStart requires the configuration of the index at which the state machine resumes. That is
// the index of the snapshot, unless the state machine is on disk.
func (s saved) checkConfAtStart(got state) *rule.Finding {
	ofSnapshot := got.snap.GetMetadata().GetConfState()
	switch {
	case sameConf(got.conf, ofSnapshot):
	case got.applied > 0 && got.applied >= got.start && sameConf(got.conf, s.confAt(got.applied)):
	case got.snap == nil && s.givenAfter(0, got.conf): // only a state machine on disk has one without a snapshot
	case got.applied > 0:
		return breach(rule.SnapshotMatchesIndex, "InitialState returns the ConfState {%v}, "+
			"which is neither that of the snapshot at index %d, nor that of the applied index %d", got.conf, got.snapIndex(), got.applied)
	default:
		return breach(rule.SnapshotMatchesIndex, "InitialState returns the ConfState {%v}, but the snapshot at index %d has {%v}\n  "+
			"If the state machine is on disk and ahead of the snapshot, let your storagetest.Store implement raft.AppliedStorage.",
			got.conf, got.snapIndex(), ofSnapshot)
	}
	return nil
}

// checkRunningConf also accepts a configuration that is newer than the snapshot, because no member starts now.
func (s saved) checkRunningConf(got state) *rule.Finding {
	if s.givenAfter(got.snapIndex(), got.conf) || len(s.given) > 0 && sameConf(got.conf, s.lastGiven().ConfState) {
		return nil
	}
	return s.checkConfAtStart(got)
}

// givenAfter reports whether a given snapshot after this index has this configuration.
func (s snapshots) givenAfter(index uint64, conf *raftpb.ConfState) bool {
	return slices.ContainsFunc(s.given, func(meta *raftpb.SnapshotMetadata) bool {
		return meta.Index > index && sameConf(meta.ConfState, conf)
	})
}
