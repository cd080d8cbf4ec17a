package storage

import (
	"errors"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// StateBatch collects the changes that some entries make to the state machine. It must be used
// from one goroutine. Keys and values are copied.
type StateBatch struct {
	store *Store
	batch *pebble.Batch
	gen   uint64
	key   []byte
}

// NewStateBatch returns an empty batch. End it with Close, or with a successful Commit.
func (s *Store) NewStateBatch() (*StateBatch, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.closeMu.RUnlock()
	return &StateBatch{store: s, batch: s.db.NewBatch(), gen: s.current().gen}, nil
}

// Set sets the value of key.
func (b *StateBatch) Set(key, value []byte) error {
	return b.batch.Set(b.stateKey(key), value, nil)
}

// Delete removes key. The key need not exist.
func (b *StateBatch) Delete(key []byte) error {
	return b.batch.Delete(b.stateKey(key), nil)
}

func (b *StateBatch) stateKey(key []byte) []byte {
	b.key = append(append(b.key[:0], stateKey(b.gen, nil)...), key...)
	return b.key
}

// Close drops the batch. After a successful Commit, it does nothing.
func (b *StateBatch) Close() error {
	if b.batch == nil {
		return nil
	}
	batch := b.batch
	b.batch = nil
	return batch.Close()
}

// Commit applies the batch as the effect of the entries in [first, last]. These entries must be
// saved and committed, and first must be Applied+1. The parameter conf is the configuration after
// these entries, or nil if they do not change it. If they change it, Save must have stored a commit
// index that covers the change. All effects of the batch become visible together. A crash may lose
// them, but the log keeps the entries until Compact has made the effects durable.
//
// ErrInvalid means that the range does not fit the applied state. Then nothing was written. After
// any other error the member must stop.
func (b *StateBatch) Commit(first, last uint64, conf *raftpb.ConfState) error {
	s := b.store
	if b.batch == nil {
		return invalidf("the batch was already committed or discarded")
	}
	if err := s.enter(); err != nil {
		return err
	}
	defer s.closeMu.RUnlock()
	s.applying.Lock()
	defer s.applying.Unlock()
	next, err := s.advance(b.gen, first, last, conf)
	if err != nil {
		return err
	}
	if err := putApplied(b.batch, next); err != nil {
		return err
	}
	batch := b.batch
	b.batch = nil
	err = s.failure.guard("apply", func() error {
		if err := batch.Commit(pebble.NoSync); err != nil {
			return err
		}
		return batch.Close()
	})
	if err != nil {
		return err
	}
	s.setApplied(next)
	return nil
}

// advance returns the applied state that results from applying the entries in [first, last].
func (s *Store) advance(gen, first, last uint64, conf *raftpb.ConfState) (applied, error) {
	next := s.current()
	switch {
	case gen != next.gen:
		return next, invalidf("cannot apply entries %d to %d: a snapshot at %d has replaced the state machine", first, last, next.index)
	case first != next.index+1 || last < first:
		return next, invalidf("cannot apply entries %d to %d: they do not directly follow applied index %d", first, last, next.index)
	}
	term, err := s.entries.Term(last)
	if errors.Is(err, raft.ErrUnavailable) {
		return next, invalidf("cannot apply entries %d to %d: they extend past the end of the log", first, last)
	}
	if err != nil {
		return next, err
	}
	next.index, next.term = last, term
	if conf != nil {
		next.conf = proto.CloneOf(conf)
	}
	return next, nil
}

// Get returns the value of key in the applied state, or ErrNotFound. The caller owns the slice.
func (s *Store) Get(key []byte) (value []byte, err error) {
	err = s.Read(key, func(v []byte) error {
		value = slices.Clone(v)
		return nil
	})
	return value, err
}

// Read calls fn with the value of key in the applied state, or returns ErrNotFound. The value is
// only valid during the call, and no snapshot can be installed meanwhile. fn must not call the
// Store. Read returns the error of fn.
func (s *Store) Read(key []byte, fn func(value []byte) error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.closeMu.RUnlock()
	s.reading.RLock()
	defer s.reading.RUnlock()
	return s.look(s.db, stateKey(s.current().gen, key), fn)
}

// look calls fn with the value of a record in the database or in a Pebble snapshot. The value is
// only valid during the call. If there is no record, the error is ErrNotFound. Any other error of
// the database is a permanent failure.
func (s *Store) look(from pebble.Reader, key []byte, fn func(value []byte) error) error {
	var fnErr error
	err := s.failure.run(func() error {
		v, closer, err := from.Get(key)
		if err != nil {
			return err
		}
		fnErr = fn(v)
		return closer.Close()
	})
	switch {
	case err == nil:
		return fnErr
	case errors.Is(err, pebble.ErrNotFound):
		return ErrNotFound
	default:
		return s.failure.set("read", err)
	}
}

// View is the state machine at one moment. Several goroutines can use a View, but their calls wait
// for each other. While a View is open, Pebble cannot delete overwritten data.
type View struct {
	store *Store
	at    applied

	mu   sync.Mutex
	snap *pebble.Snapshot // nil after Close
}

// View returns a view of the current state machine. This takes little time, and does not delay
// other calls. The caller must close the view. Closing the Store also closes it.
func (s *Store) View() (*View, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.closeMu.RUnlock()
	s.reading.RLock()
	defer s.reading.RUnlock()
	v := &View{store: s}
	if err := s.failure.guard("view", func() error {
		v.snap = s.db.NewSnapshot()
		return nil
	}); err != nil {
		return nil, err
	}
	err := s.look(v.snap, keyApplied, func(record []byte) (err error) {
		v.at, err = openApplied(record)
		return err
	})
	if err != nil {
		return nil, s.failure.set("view", errors.Join(corrupt("applied", "the record of the applied state is corrupt", err), v.snap.Close()))
	}
	s.views.Store(v, nil)
	return v, nil
}

// Metadata returns the applied index, its term and the configuration. The caller owns the result.
func (v *View) Metadata() *raftpb.SnapshotMetadata { return v.at.metadata() }

// Scan calls fn with each key in [start, end) and its value, in order, until fn returns false
// or an error. Scan returns that error. If end is nil, there is no upper limit. Key and value
// are only valid during the call. fn must not call the View or the Store.
func (v *View) Scan(start, end []byte, fn func(key, value []byte) (more bool, err error)) error {
	if err := v.store.enter(); err != nil {
		return err
	}
	defer v.store.closeMu.RUnlock()
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.snap == nil {
		return ErrClosed
	}
	bounds := &pebble.IterOptions{LowerBound: stateKey(v.at.gen, start), UpperBound: stateKey(v.at.gen, end)}
	if end == nil {
		bounds.UpperBound = stateKey(v.at.gen+1, nil)
	}
	var fnErr error
	err := v.store.failure.run(func() error {
		iter, err := v.snap.NewIter(bounds)
		if err != nil {
			return err
		}
		fnErr = scan(iter, fn)
		return iter.Close()
	})
	if err != nil {
		return v.store.failure.set("scan", err)
	}
	return fnErr
}

// scan calls fn with each key of iter and its value, and returns the error of fn. The caller must
// also check the error of iter.Close, which reports failed reads.
func scan(iter *pebble.Iterator, fn func(key, value []byte) (bool, error)) error {
	for ok := iter.First(); ok; ok = iter.Next() {
		value, err := iter.ValueAndErr()
		if err != nil {
			return err
		}
		more, err := fn(iter.Key()[stateKeyPrefix:], value)
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// Scan calls fn with the keys in [start, end) of the current state machine, like View.Scan.
func (s *Store) Scan(start, end []byte, fn func(key, value []byte) (more bool, err error)) (err error) {
	v, err := s.View()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, v.Close()) }()
	return v.Scan(start, end, fn)
}

// Close ends the view. Further calls do nothing.
func (v *View) Close() error {
	v.store.closeMu.RLock()
	defer v.store.closeMu.RUnlock()
	v.store.views.Delete(v)
	return v.close()
}

func (v *View) close() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.snap == nil {
		return nil
	}
	snap := v.snap
	v.snap = nil
	return v.store.failure.await("close view", snap.Close)
}
