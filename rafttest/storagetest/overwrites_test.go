//go:build slow

package storagetest

import (
	"errors"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/simtest"
)

// cached is a store that caches the terms of small batches.
type cached struct {
	sound
	terms        map[uint64]uint64
	fits         func([]*raftpb.Entry) bool
	alwaysEvicts bool
}

func (s cached) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	if len(entries) > 0 && (s.alwaysEvicts || s.fits(entries)) {
		maps.DeleteFunc(s.terms, func(index, _ uint64) bool { return index >= entries[0].Index })
	}
	if s.fits(entries) {
		for _, e := range entries {
			s.terms[e.Index] = e.Term
		}
	}
	return s.sound.Save(snap, entries, hs)
}

func (s cached) Term(i uint64) (uint64, error) {
	if term, ok := s.terms[i]; ok {
		return term, nil
	}
	return s.sound.Term(i)
}

func TestStaleCacheFails(t *testing.T) {
	for limit, fits := range map[string]func([]*raftpb.Entry) bool{
		"entries": func(entries []*raftpb.Entry) bool { return len(entries) <= 2048 },
		"bytes":   func(entries []*raftpb.Entry) bool { return raftpb.EntriesSize(entries) <= 4<<20 },
	} {
		for _, evicts := range []bool{false, true} {
			open := func() Store {
				return cached{sound: newSound(), terms: map[uint64]uint64{}, fits: fits, alwaysEvicts: evicts}
			}
			require.Equal(t, evicts, caseFailure(t, open, testLargeOverwrite) == "", limit)
		}
	}
}

const segmentLength = 1024

var errSegmentGap = errors.New("gap between segments")

// encodeOverwrite imitates a store with segments, whose log ends at last. It returns nil if the usual records apply.
func (j *journal) encodeOverwrite(w write, last uint64) []record {
	first := w.entries[0].Index
	removesSegment := (first-1)/segmentLength < (last-1)/segmentLength
	setGap := func(gap bool) record {
		return func(j *journal) error {
			j.gap = gap
			return nil
		}
	}
	switch {
	case j.quirk == cutsBeforeRemoval && removesSegment:
		return []record{setGap(true), setGap(false), saving(w)}
	case j.quirk == unsyncedRemoval && removesSegment:
		j.removalUnsynced = true
	case j.quirk == keepsOffset && first == 1:
		return []record{wiping(w.hs)}
	}
	return nil
}

func TestOverwriteBugGetsItsAdvice(t *testing.T) {
	for _, c := range []struct {
		bug  quirk
		run  func(*subject, testing.TB, crashKind)
		want string
	}{
		{cutsBeforeRemoval, (*subject).testLongOverwrite, "after a crash: gap between segments\n  Fix: Remove replaced entries"},
		{unsyncedRemoval, (*subject).testLongOverwrite, "after a power failure: gap between segments\n  Fix: Remove replaced entries"},
		{keepsOffset, (*subject).testOverwriteAtEachIndex, "Check the offset"},
		{refusesTornTail, (*subject).testInsideCalls, "Fix: Cut off a torn last write"},
	} {
		t.Run(string(c.bug), func(t *testing.T) {
			sub := testSubject(t, func() Store { return newJournal(c.bug) })
			require.Contains(t, simtest.FailureOf(t, func(t testing.TB) { c.run(sub, t, kill) }), c.want)
		})
	}
}

// replayer is a store that keeps a list of its Saves, and replays them behind its snapshot when it is opened.
type replayer struct {
	sound
	writes []write
	// forgetsCuts ignores the entries up to the snapshot, although they may have replaced later ones.
	forgetsCuts bool
}

func (s *replayer) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	if snap != nil {
		s.writes = nil
	}
	s.writes = append(s.writes, write{entries: entries})
	return s.sound.Save(snap, entries, hs)
}

func (s *replayer) Reopen() (Store, error) {
	hs, _, _ := s.InitialState()
	snap, _ := askSnapshot(s)
	var log []*raftpb.Entry
	for _, w := range s.writes {
		for _, e := range w.entries {
			if e.Index > indexOf(snap) {
				log = append(log[:e.Index-indexOf(snap)-1], e)
			} else if !s.forgetsCuts {
				log = nil
			}
		}
	}
	s.sound = newSound()
	return s, s.sound.Save(snap, log, hs)
}

func TestOverwrittenTailMustNotComeBack(t *testing.T) {
	failure, _ := runCrashTests(t, func() Store { return &replayer{sound: newSound(), forgetsCuts: true} })
	require.Contains(t, failure, "rule ReadBack: the log ends at index 12, but the saved log ends at index 9")
	require.Contains(t, failure, "A record that a snapshot covers may have replaced later entries")
	failure, _ = runCrashTests(t, func() Store { return &replayer{sound: newSound()} })
	require.Empty(t, failure)
}
