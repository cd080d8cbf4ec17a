package storagetest

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// entryLog is a log without gaps.
type entryLog struct {
	start, startTerm uint64 // index and term of the entry before the first
	log              []*raftpb.Entry
}

func (l entryLog) last() uint64 { return l.start + uint64(len(l.log)) }

func (l entryLog) entry(i uint64) *raftpb.Entry { return l.log[i-l.start-1] }

func (l entryLog) term(i uint64) uint64 {
	if i == l.start {
		return l.startTerm
	}
	return l.entry(i).GetTerm()
}

// upTo returns the log without the entries after index i.
func (l entryLog) upTo(i uint64) entryLog {
	l.log = slices.Clip(l.log[:i-l.start])
	return l
}

// within returns an error unless l is a part of whole.
func (l entryLog) within(whole entryLog) error {
	switch {
	case l.start < whole.start:
		return fmt.Errorf("the log begins at %d, but the snapshot at %d has replaced it", l.start+1, whole.start)
	case l.last() > whole.last():
		return fmt.Errorf("the log ends at %d, but the saved log ends at %d", l.last(), whole.last())
	case l.startTerm != whole.term(l.start):
		return fmt.Errorf("entry %d has term %d, but was saved with term %d", l.start, l.startTerm, whole.term(l.start))
	}
	for i := l.start + 1; i <= l.last(); i++ {
		if !proto.Equal(l.entry(i), whole.entry(i)) {
			return fmt.Errorf("the log has %s, instead of %s", brief(l.entry(i)), brief(whole.entry(i)))
		}
	}
	return nil
}

// extends reports whether l agrees with short, but has more entries at the end.
func (l entryLog) extends(short entryLog) bool {
	return l.start <= short.last() && short.last() < l.last() && l.upTo(short.last()).within(short) == nil
}

// state is everything that a store returns.
type state struct {
	entryLog
	hard *raftpb.HardState
	conf *raftpb.ConfState
	snap *raftpb.Snapshot // nil if there is none
}

func readState(s Store) (got state, err error) {
	if got.hard, got.conf, err = s.InitialState(); err != nil {
		return got, fmt.Errorf("InitialState fails: %w", err)
	}
	got.snap, err = s.Snapshot()
	if errors.Is(err, raft.ErrSnapshotTemporarilyUnavailable) {
		got.snap = nil
	} else if err != nil {
		return got, fmt.Errorf("reading the snapshot fails: %w", err)
	}
	got.entryLog, err = readLog(s)
	return got, err
}

func readLog(s Store) (l entryLog, err error) {
	first, err := s.FirstIndex()
	if err != nil {
		return l, fmt.Errorf("FirstIndex fails: %w", err)
	}
	last, err := s.LastIndex()
	if err != nil {
		return l, fmt.Errorf("LastIndex fails: %w", err)
	}
	if first == 0 || last+1 < first {
		return l, fmt.Errorf("FirstIndex is %d, but LastIndex is %d", first, last)
	}
	l.start = first - 1
	if l.startTerm, err = s.Term(l.start); err != nil {
		return l, fmt.Errorf("FirstIndex is %d, but Term(%d) fails: %w", first, l.start, err)
	}
	if last < first {
		return l, nil
	}
	if l.log, err = s.Entries(first, last+1, math.MaxUint64); err != nil {
		return l, fmt.Errorf("the log is [%d, %d], but Entries fails: %w", first, last, err)
	}
	if l.last() != last {
		return l, fmt.Errorf("the log is [%d, %d], but Entries returns %d entries", first, last, len(l.log))
	}
	for i := first; i <= last; i++ {
		term, err := s.Term(i)
		if err != nil || term != l.term(i) {
			return l, fmt.Errorf("entry %d has term %d, but Term returns (%d, %v)", i, l.term(i), term, err)
		}
	}
	return l, nil
}

func (s state) snapIndex() uint64 { return s.snap.GetMetadata().GetIndex() }

func (s state) String() string {
	return fmt.Sprintf("%s, FirstIndex %d, %s, %s", describeSnapshot(s.snap), s.start+1, describeEntries(s.log), describeHardState(s.hard))
}

func describeSnapshot(snap *raftpb.Snapshot) string {
	if snap == nil {
		return "no snapshot"
	}
	return fmt.Sprintf("snapshot at %d of term %d with %d bytes", snap.GetMetadata().GetIndex(), snap.GetMetadata().GetTerm(), len(snap.Data))
}

func describeEntries(entries []*raftpb.Entry) string {
	if len(entries) == 0 {
		return "no entries"
	}
	first := entries[0]
	last := entries[len(entries)-1]
	if len(entries) > 20 {
		return fmt.Sprintf("entries %d-%d of terms [%d ... %d]", first.GetIndex(), last.GetIndex(), first.GetTerm(), last.GetTerm())
	}
	var terms []uint64
	for _, e := range entries {
		terms = append(terms, e.GetTerm())
	}
	return fmt.Sprintf("entries %d-%d of terms %v", first.GetIndex(), last.GetIndex(), terms)
}

func describeHardState(hs *raftpb.HardState) string {
	if proto.Size(hs) == 0 {
		return "no HardState"
	}
	return fmt.Sprintf("{Term:%d Vote:%d Commit:%d Incarnation:%d CatchUp:%d}", hs.Term, hs.Vote, hs.Commit, hs.Incarnation, hs.CatchUp)
}
