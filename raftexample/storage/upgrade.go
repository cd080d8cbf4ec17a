package storage

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// In earlier versions, the log was in the database. Open upgrades such a store: it copies the log
// to separate files and checks the copy. Then one Pebble batch deletes the old log and raises the
// format version. If a crash loses this batch, the next Open repeats the whole upgrade.

// copiedBytes is the approximate size of the entries that are copied with one write.
const copiedBytes = 4 << 20

func (s *Store) copyFormerLog() error {
	if err := s.opts.FS.RemoveAll(s.opts.path(logDir)); err != nil {
		return err
	}
	var start applied
	var sequence uint64
	err := s.load("start of the log", keyLogStart, func(record []byte) error {
		return openNumbers(keyLogStart, record, &start.index, &start.term)
	})
	if err != nil {
		return err
	}
	err = s.load("write number", keySequence, func(record []byte) error {
		return openNumbers(keySequence, record, &sequence)
	})
	if err != nil {
		return err
	}
	hard := &raftpb.HardState{}
	err = s.load("hard state", keyHardState, func(record []byte) error {
		return openMessage(keyHardState, record, hard)
	})
	if errors.Is(err, ErrNotFound) {
		hard, err = nil, nil // no hard state was saved
	}
	if err != nil {
		return err
	}
	err = s.copyLog(start, hard, sequence)
	if err == nil {
		return nil
	}
	// The copy has failed, perhaps on a full disk. Delete it to free the space.
	if s.log != nil {
		err = errors.Join(err, s.log.Close())
		s.log = nil
	}
	return errors.Join(err, s.opts.FS.RemoveAll(s.opts.path(logDir)))
}

// copyLog copies the entries, the hard state and the number of the last write to the new log.
func (s *Store) copyLog(start applied, hard *raftpb.HardState, sequence uint64) error {
	if err := s.openLog(); err != nil {
		return err
	}
	if err := s.copyEntries(start); err != nil {
		return err
	}
	s.hard, s.sequence = hard, sequence
	// Leave watermarkFile unchanged: it describes the old log until that log is deleted from the
	// database.
	var b raftlog.Batch
	err := errors.Join(
		b.Save(s.entries, nil, nil, s.hard),
		b.Save(s.writes, nil, nil, &raftpb.HardState{Commit: s.sequence}),
	)
	return errors.Join(err, s.log.Write(&b))
}

func (s *Store) copyEntries(start applied) (err error) {
	iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{prefixLog}, UpperBound: []byte{prefixLog + 1}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, iter.Close()) }()
	var b raftlog.Batch
	if start.index > 0 {
		// This snapshot only marks where the log begins. The database does not record the
		// generation and the configuration at that index, so use those of the applied state.
		start.gen, start.conf = s.applied.gen, s.applied.conf
		if err := b.Save(s.entries, start.snapshot(), nil, nil); err != nil {
			return err
		}
	}
	var entries []*raftpb.Entry
	size, last := 0, start.term
	write := func() error {
		err := errors.Join(b.Save(s.entries, nil, entries, nil), s.log.Write(&b))
		b.Reset()
		entries, size = nil, 0
		return err
	}
	err = readLog(iter, start.index, func(e *raftpb.Entry) error {
		if e.GetTerm() < last {
			return corrupt(fmt.Sprintf("entry %d", e.GetIndex()), fmt.Sprintf("the entry's term %d is lower than the previous entry's term %d", e.GetTerm(), last), nil)
		}
		entries, size, last = append(entries, e), size+raftpb.EntrySize(e), e.GetTerm()
		if size > copiedBytes {
			return write()
		}
		return nil
	})
	if err != nil {
		return err
	}
	return write()
}

// dropFormerLog deletes the log in the database, and stores the new format version.
func (s *Store) dropFormerLog() error {
	return s.failure.guard("upgrade", func() error {
		b := s.db.NewBatch()
		err := errors.Join(
			b.DeleteRange([]byte{prefixLog}, []byte{prefixLog + 1}, nil),
			b.Delete(keyHardState, nil), b.Delete(keyLogStart, nil), b.Delete(keySequence, nil),
			s.putIdentity(b),
		)
		if err != nil {
			return err
		}
		return errors.Join(b.Commit(pebble.NoSync), b.Close(), s.db.Flush())
	})
}
