package storage

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// Save makes the Snapshot, Entries and HardState of rd durable, in one atomic write with one sync.
// If there is only a hard state, and MustSync is false, it is saved with the next write. Save keeps
// references to the entries, so the caller must not change them later.
//
// Before you save a snapshot, store its contents with Stage, and apply all committed entries of
// earlier Readys. If the contents are missing, the error is ErrNotStaged. The snapshot replaces the
// log and the state machine. If the snapshot is not newer than the state machine, the error is
// raft.ErrSnapOutOfDate.
//
// ErrInvalid means that rd contradicts the stored data. After ErrInvalid, ErrNotStaged and
// raft.ErrSnapOutOfDate, nothing was written. After any other error the member must stop: see
// ErrFailed.
func (s *Store) Save(rd raft.Ready) error {
	if rd.HardState == nil && len(rd.Entries) == 0 && rd.Snapshot == nil {
		return nil
	}
	if err := s.enter(); err != nil {
		return err
	}
	defer s.closeMu.RUnlock()
	s.saving.Lock()
	defer s.saving.Unlock()
	if rd.Snapshot != nil {
		s.applying.Lock()
		defer s.applying.Unlock()
		s.reading.Lock()
		defer s.reading.Unlock()
	}
	w, err := s.plan(rd)
	if err != nil {
		return err
	}
	if w.snapshot == nil && len(w.entries) == 0 && !rd.MustSync {
		s.hardUnsaved = true
	} else if err := s.saveLog(w); err != nil {
		return err
	}
	s.mu.Lock()
	s.hard = w.hard
	s.mu.Unlock()
	if w.snapshot == nil {
		return nil
	}
	// The log now has the metadata of the snapshot. If a crash interrupts replaceState, Open calls
	// replaceState again.
	if err := s.replaceState(w.applied); err != nil {
		return err
	}
	return s.dropStaged(w.applied)
}

// saveLog writes w. The caller holds s.saving.
func (s *Store) saveLog(w *write) error {
	return s.writeLog(func(b *raftlog.Batch) error { return b.Save(s.entries, w.snapshot, w.entries, w.hard) })
}

// write has the data to save, and the state of the store after the write.
type write struct {
	snapshot *raftpb.Snapshot
	entries  []*raftpb.Entry
	bounds
	hard    *raftpb.HardState
	applied applied
}

// stored describes the current state of the store as a write with no data to save: the bounds of
// the log, the hard state and the applied state. The caller holds s.saving.
func (s *Store) stored() (*write, error) {
	b, err := s.bounds()
	if err != nil {
		return nil, err
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return &write{bounds: b, hard: s.hard, applied: s.applied}, nil
}

// plan checks the contents of rd, and returns the write for them.
func (s *Store) plan(rd raft.Ready) (*write, error) {
	w, err := s.stored()
	if err != nil {
		return nil, err
	}
	if rd.Snapshot != nil {
		if err := s.planSnapshot(w, rd.Snapshot.GetMetadata()); err != nil {
			return nil, err
		}
	}
	if err := s.planEntries(w, rd.Entries); err != nil {
		return nil, err
	}
	if rd.HardState != nil {
		if err := w.planHardState(rd.HardState); err != nil {
			return nil, err
		}
	}
	if rd.Snapshot != nil && w.hard.GetCommit() < w.applied.index {
		return nil, invalidf("cannot save a snapshot at index %d: the commit index is only %d", w.applied.index, w.hard.GetCommit())
	}
	if err := w.contradiction(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return w, nil
}

func (s *Store) planSnapshot(w *write, meta *raftpb.SnapshotMetadata) error {
	if meta.GetIndex() <= w.applied.index {
		return fmt.Errorf("storage: snapshot at index %d is not newer than applied index %d: %w", meta.GetIndex(), w.applied.index, raft.ErrSnapOutOfDate)
	}
	gen, staged := s.staging.find(meta)
	if !staged {
		return fmt.Errorf("%w: index %d, term %d", ErrNotStaged, meta.GetIndex(), meta.GetTerm())
	}
	w.applied = applied{index: meta.GetIndex(), term: meta.GetTerm(), gen: gen, conf: proto.CloneOf(meta.GetConfState())}
	w.snapshot = w.applied.snapshot()
	w.bounds = bounds{start: meta.GetIndex(), last: meta.GetIndex(), lastTerm: meta.GetTerm()}
	return nil
}

// snapshot returns the snapshot to store in the log. Its Data contains only the number applied.gen,
// not the state itself.
func (a applied) snapshot() *raftpb.Snapshot {
	return &raftpb.Snapshot{Data: binary.BigEndian.AppendUint64(nil, a.gen), Metadata: a.metadata()}
}

// appliedBy returns the applied state after snap is installed.
func appliedBy(snap *raftpb.Snapshot) applied {
	meta := snap.GetMetadata()
	return applied{index: meta.GetIndex(), term: meta.GetTerm(), gen: binary.BigEndian.Uint64(snap.GetData()), conf: meta.GetConfState()}
}

// replaceState replaces the contents of the state machine with a staged snapshot.
func (s *Store) replaceState(next applied) error {
	old := s.current().gen
	err := s.failure.guard("install", func() error {
		b := s.db.NewBatch()
		if err := errors.Join(b.DeleteRange(stateKey(old, nil), stateKey(old+1, nil), nil), putApplied(b, next)); err != nil {
			return err
		}
		return errors.Join(b.Commit(pebble.NoSync), b.Close())
	})
	if err != nil {
		return err
	}
	s.setApplied(next)
	return nil
}

func (s *Store) planEntries(w *write, entries []*raftpb.Entry) error {
	for len(entries) > 0 && entries[0].GetIndex() <= w.start {
		entries = entries[1:]
	}
	if len(entries) == 0 {
		return nil
	}
	first := entries[0].GetIndex()
	switch {
	case first > w.last+1:
		return invalidf("appending entries from index %d would leave a gap: the log ends at %d", first, w.last)
	case first <= w.committed():
		return invalidf("entries from %d would replace committed ones: the commit index is %d", first, w.committed())
	case first <= w.last:
		var err error
		if w.lastTerm, err = s.entries.Term(first - 1); err != nil {
			return err
		}
	}
	for i, e := range entries {
		if e.GetIndex() != first+uint64(i) {
			return invalidf("entries are not consecutive: got entry %d, expected entry %d", e.GetIndex(), first+uint64(i))
		}
		if e.GetTerm() < w.lastTerm {
			return invalidf("entry %d of term %d follows an entry of the higher term %d", e.GetIndex(), e.GetTerm(), w.lastTerm)
		}
		w.last, w.lastTerm = e.GetIndex(), e.GetTerm()
	}
	w.entries = entries
	return nil
}

func (w *write) planHardState(hard *raftpb.HardState) error {
	old := w.hard
	switch {
	case hard.GetTerm() < old.GetTerm():
		return invalidf("the term must not decrease from %d to %d", old.GetTerm(), hard.GetTerm())
	case hard.GetCommit() < old.GetCommit():
		return invalidf("the commit index must not decrease from %d to %d", old.GetCommit(), hard.GetCommit())
	case hard.GetTerm() == old.GetTerm() && old.GetVote() != raft.None && hard.GetVote() != old.GetVote():
		return invalidf("the vote of term %d must not change from %d to %d", old.GetTerm(), old.GetVote(), hard.GetVote())
	}
	w.hard = proto.CloneOf(hard)
	return nil
}

// committed returns the last index that is known to be committed. Applied entries are always
// committed.
func (w *write) committed() uint64 { return max(w.hard.GetCommit(), w.applied.index) }

// contradiction returns an error if the log, the hard state and the applied index contradict each
// other.
func (w *write) contradiction() error {
	switch {
	case w.applied.index < w.start:
		return fmt.Errorf("the log is compacted up to index %d, which is past the state machine's applied index (only %d is "+
			"applied)", w.start, w.applied.index)
	case w.applied.index > 0 && w.hard == nil:
		return fmt.Errorf("entry %d is applied, but there is no hard state", w.applied.index)
	case w.committed() > w.last:
		return fmt.Errorf("entry %d is committed, but the log ends at %d", w.committed(), w.last)
	case w.hard != nil && w.lastTerm > w.hard.GetTerm():
		return fmt.Errorf("the last log entry has term %d, which is higher than the hard state's term %d", w.lastTerm, w.hard.GetTerm())
	}
	return nil
}

// Compact removes the entries up to this index, after it has made their effects durable. The store
// still remembers the term of the last removed entry. The error is raft.ErrCompacted if the entries
// were removed before, and raft.ErrUnavailable if the state machine has not applied them yet.
func (s *Store) Compact(index uint64) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.closeMu.RUnlock()
	if applied := s.Applied(); index > applied {
		return fmt.Errorf("storage: cannot compact up to index %d: the applied index is only %d: %w", index, applied, raft.ErrUnavailable)
	}
	if err := s.flushState(index); err != nil {
		return err
	}
	s.saving.Lock()
	defer s.saving.Unlock()
	return s.writeLog(func(b *raftlog.Batch) error {
		if err := b.Compact(s.entries, index); err != nil {
			return err
		}
		return b.Save(s.entries, nil, nil, s.hard)
	})
}

// flushState makes the state machine durable, at least up to the effects of the entry at this
// index.
func (s *Store) flushState(index uint64) error {
	s.flushing.Lock()
	defer s.flushing.Unlock()
	if index <= s.flushed {
		return nil
	}
	applied := s.Applied()
	if err := s.failure.guard("flush", s.db.Flush); err != nil {
		return err
	}
	s.flushed = applied
	return nil
}
