package storagetest

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"time"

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

// clone returns a copy that shares no entries with the store.
func (l entryLog) clone() entryLog {
	l.log = slices.Clone(l.log)
	for i, e := range l.log {
		l.log[i] = proto.CloneOf(e)
	}
	return l
}

// within returns an error unless l is a part of whole.
func (l entryLog) within(whole entryLog) error {
	switch {
	case l.start < whole.start:
		return fmt.Errorf("the log begins at index %d, but the snapshot at index %d has replaced those entries", l.start+1, whole.start)
	case l.last() > whole.last():
		return fmt.Errorf("the log ends at index %d, but the saved log ends at index %d", l.last(), whole.last())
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
	hard    *raftpb.HardState
	conf    *raftpb.ConfState
	applied uint64 // of an AppliedStorage, otherwise 0
	// asked is set if Snapshot was called. snap is its last result, or nil. stale is an earlier result,
	// which was too old for the log.
	asked       bool
	snap, stale *raftpb.Snapshot
}

func (s state) snapIndex() uint64 { return indexOf(s.snap) }

func indexOf(snap *raftpb.Snapshot) uint64 { return snap.GetMetadata().GetIndex() }

func (s state) String() string {
	text := fmt.Sprintf("FirstIndex %d, %s, %s", s.start+1, describeEntries(s.log), describeHardState(s.hard))
	if s.asked {
		return describeSnapshot(s.snap) + ", " + text
	}
	return text
}

// readInitialState sets the fields that a member reads only at start.
func (s *state) readInitialState(store Store) (err error) {
	if s.hard, s.conf, err = store.InitialState(); err != nil {
		return fmt.Errorf("InitialState fails: %w", err)
	}
	if a, ok := store.(raft.AppliedStorage); ok {
		// After an error, the index excuses no ConfState. A member with Config.Applied never asks.
		if applied, err := a.AppliedIndex(); err == nil {
			s.applied = applied
		}
	}
	return nil
}

// askSnapshot returns nil if there is no snapshot yet. Like the core, it takes an empty one for none.
func askSnapshot(s Store) (*raftpb.Snapshot, error) {
	snap, err := s.Snapshot()
	switch {
	case err != nil && !errors.Is(err, raft.ErrSnapshotTemporarilyUnavailable):
		return nil, fmt.Errorf("reading the snapshot fails: %w", err)
	case err != nil || indexOf(snap) == 0:
		return nil, nil
	}
	return snap, nil
}

// awaitSnapshot repeats the call of Snapshot, as a leader does, until the result covers the given index.
// If that takes too long, it returns the last result. stale is the last snapshot that was too old.
func awaitSnapshot(s Store, index uint64, patience time.Duration) (snap, stale *raftpb.Snapshot, err error) {
	const quickTries = 100
	deadline := time.Now().Add(patience)
	for try := 0; ; try++ {
		snap, err = askSnapshot(s)
		if snap != nil && indexOf(snap) < index {
			stale = snap
		}
		switch {
		case err != nil || indexOf(snap) >= index:
			return snap, stale, err
		case try < quickTries:
			runtime.Gosched()
		case time.Now().After(deadline):
			return stale, stale, nil
		default:
			time.Sleep(time.Millisecond)
		}
	}
}

// readLog reads the whole log. It starts over if the store has meanwhile compacted in the background.
func readLog(s Store) (entryLog, error) {
	for {
		first, err := s.FirstIndex()
		if err != nil {
			return entryLog{}, fmt.Errorf("FirstIndex fails: %w", err)
		}
		l, err := readLogFrom(s, first)
		if !isCompacted(s, first, err) {
			return l, err
		}
	}
}

// isCompacted reports whether err says that entry i is compacted, and FirstIndex agrees.
func isCompacted(s Store, i uint64, err error) bool {
	if !errors.Is(err, raft.ErrCompacted) {
		return false
	}
	first, err := s.FirstIndex()
	return err == nil && i < first
}

func readLogFrom(s Store, first uint64) (l entryLog, err error) {
	last, err := s.LastIndex()
	if err != nil {
		return l, fmt.Errorf("LastIndex fails: %w", err)
	}
	if first == 0 || last+1 < first {
		return l, fmt.Errorf("FirstIndex is %d and LastIndex is %d, but FirstIndex must be from 1 to LastIndex+1", first, last)
	}
	l.start = first - 1
	if l.startTerm, err = s.Term(l.start); err != nil {
		return l, fmt.Errorf("FirstIndex is %d, so Term(%d) must succeed, but it fails: %w", first, l.start, err)
	}
	for l.last() < last {
		lo := l.last() + 1
		entries, err := s.Entries(lo, last+1, math.MaxUint64)
		if err != nil {
			return l, fmt.Errorf("the log has the indexes %d to %d, but %v fails: %w", first, last, span{lo, last + 1, math.MaxUint64}, err)
		}
		l.log = append(l.log, entries...)
		if len(entries) == 0 || l.last() > last {
			return l, fmt.Errorf("the log has the indexes %d to %d, but %v returns %d entries",
				first, last, span{lo, last + 1, math.MaxUint64}, len(entries))
		}
	}
	for i := first; i <= last; i++ {
		term, err := s.Term(i)
		if err != nil {
			return l, fmt.Errorf("the log has the indexes %d to %d, but Term(%d) fails: %w", first, last, i, err)
		}
		if term != l.term(i) {
			return l, fmt.Errorf("entry %d has term %d, but Term returns %d", i, l.term(i), term)
		}
	}
	return l, nil
}
