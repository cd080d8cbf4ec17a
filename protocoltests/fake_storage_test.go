package protocoltests

import (
	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// fakeStorage is a MemoryStorage with replaceable answers.
type fakeStorage struct {
	*raft.MemoryStorage
	OnInitialState func() (*raftpb.HardState, *raftpb.ConfState, error)
	OnEntries      func(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error)
	OnTerm         func(i uint64) (uint64, error)
	OnFirstIndex   func() (uint64, error)
	OnLastIndex    func() (uint64, error)
	OnSnapshot     func() (*raftpb.Snapshot, error)
}

// fake returns a fakeStorage that answers like s.
func fake(s *raft.MemoryStorage) *fakeStorage {
	return &fakeStorage{s, s.InitialState, s.Entries, s.Term, s.FirstIndex, s.LastIndex, s.Snapshot}
}

func (s *fakeStorage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return s.OnInitialState()
}

func (s *fakeStorage) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	return s.OnEntries(lo, hi, maxBytes)
}

func (s *fakeStorage) Term(i uint64) (uint64, error)       { return s.OnTerm(i) }
func (s *fakeStorage) FirstIndex() (uint64, error)         { return s.OnFirstIndex() }
func (s *fakeStorage) LastIndex() (uint64, error)          { return s.OnLastIndex() }
func (s *fakeStorage) Snapshot() (*raftpb.Snapshot, error) { return s.OnSnapshot() }

// failRead makes the nth read of the log fail, and no other one. It returns the counter of the reads.
func (s *fakeStorage) failRead(n int, err error) (reads *int) {
	reads = new(0)
	fails := func() bool {
		*reads++
		return *reads == n
	}
	s.OnEntries = func(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
		if fails() {
			return nil, err
		}
		return s.MemoryStorage.Entries(lo, hi, maxBytes)
	}
	s.OnTerm = func(i uint64) (uint64, error) {
		if fails() {
			return 0, err
		}
		return s.MemoryStorage.Term(i)
	}
	s.OnFirstIndex = func() (uint64, error) {
		if fails() {
			return 0, err
		}
		return s.MemoryStorage.FirstIndex()
	}
	return reads
}
