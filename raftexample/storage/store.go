package storage

import (
	"cmp"
	"context"
	"io"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// Store has the log, hard state and state machine of a member. All methods can run concurrently.
type Store struct {
	opts      Options
	failure   *failure
	db        *pebble.DB
	dbOpts    *pebble.Options
	cache     *pebble.Cache
	lock      *pebble.Lock
	log       *raftlog.Log
	entries   *raftlog.Group // the log and the hard state
	writes    *raftlog.Group // a group without entries; its commit index stores Store.sequence
	watermark *slots         // see watermarkFile
	watch     io.Closer

	// Lock the following mutexes in this order.

	// closeMu is read-locked during calls, and write-locked during Close.
	closeMu sync.RWMutex
	closed  bool

	// This mutex is held during writes of the log.
	saving sync.Mutex
	batch  raftlog.Batch
	// The writes of the log are numbered. This is the number of the last one.
	sequence uint64
	// hardUnsaved is true while the latest commit index is in memory, but not yet on disk.
	hardUnsaved bool

	// This mutex guards Store.flushed, the index up to which the state machine is known to be
	// durable.
	flushing sync.Mutex
	flushed  uint64

	// This mutex is held while a batch changes the state machine, and while Save installs a snapshot.
	applying sync.Mutex

	// Reads of the state machine read-lock this mutex. Save write-locks it to install a snapshot,
	// which replaces all keys.
	reading sync.RWMutex

	// mu guards the following fields.
	mu      sync.RWMutex
	hard    *raftpb.HardState
	applied applied
	// This channel is closed when the applied index changes or the store is closed. It is nil if no
	// goroutine waits.
	advanced chan struct{}

	staging stages
	views   sync.Map // the open views
}

var _ raft.AppliedStorage = (*Store)(nil)

// enter is the first step of the Store's methods: it read-locks closeMu, and checks that the store
// is open and has not failed. If enter returns nil, the caller must call closeMu.RUnlock when its
// own work is done.
func (s *Store) enter() error {
	s.closeMu.RLock()
	err := s.failure.get()
	if s.closed {
		err = ErrClosed
	}
	if err != nil {
		s.closeMu.RUnlock()
	}
	return err
}

// Failed returns a channel that is closed when the store fails: see Err. The member must then stop.
func (s *Store) Failed() <-chan struct{} { return s.failure.failed }

// Err returns the permanent failure of the store, or nil. It matches ErrFailed and wraps its cause.
func (s *Store) Err() error { return s.failure.get() }

// IsNew reports whether nothing was saved yet. If so, bootstrap the member, or add it to a cluster.
func (s *Store) IsNew() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	last, err := s.entries.LastIndex()
	return s.hard == nil && last == 0 && err == nil
}

func (s *Store) current() applied {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.applied
}

// Applied returns the index of the last applied entry.
func (s *Store) Applied() uint64 { return s.current().index }

// AppliedIndex implements raft.AppliedStorage. It returns Applied, and never an error.
func (s *Store) AppliedIndex() (uint64, error) { return s.Applied(), nil }

// ConfState returns the applied configuration, or nil if there is none yet. Do not change it.
func (s *Store) ConfState() *raftpb.ConfState { return s.current().conf }

// WaitApplied waits until the entry at this index is applied. The error is that of ctx, the failure
// of the store, or ErrClosed.
func (s *Store) WaitApplied(ctx context.Context, index uint64) error {
	for {
		if err := s.enter(); err != nil {
			return err
		}
		advanced := s.untilApplied(index)
		s.closeMu.RUnlock()
		if advanced == nil {
			return nil
		}
		select {
		case <-advanced:
		case <-s.failure.failed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// untilApplied returns nil if the entry at this index is applied. Otherwise, it returns a channel
// that is closed when Applied changes or the store is closed.
func (s *Store) untilApplied(index uint64) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.applied.index >= index {
		return nil
	}
	if s.advanced == nil {
		s.advanced = make(chan struct{})
	}
	return s.advanced
}

func (s *Store) setApplied(a applied) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applied = a
	s.wake()
}

// wake wakes all calls of WaitApplied. The caller holds s.mu.
func (s *Store) wake() {
	if s.advanced != nil {
		close(s.advanced)
		s.advanced = nil
	}
}

// DiskUsage returns the size of the store in bytes. This includes log files that will be recycled,
// and obsolete tables that are not deleted yet. If the store has failed, it returns the failure.
func (s *Store) DiskUsage() (bytes uint64, err error) {
	if err := s.enter(); err != nil {
		return 0, err
	}
	defer s.closeMu.RUnlock()
	m, err := s.metrics()
	if err != nil {
		return 0, err
	}
	log, err := s.logSize()
	return m.DiskSpaceUsage() + log, err
}

func (s *Store) metrics() (m *pebble.Metrics, err error) {
	err = s.failure.guard("measure", func() error {
		m = s.db.Metrics()
		return nil
	})
	return m, err
}

// Close flushes and closes the log and the database. It also closes all views. If the store has
// failed, Close returns the failure, and flushes nothing. After a failed write of the database, the
// database stays open, and its directory locked, until the process ends. A second Close returns
// nil.
func (s *Store) Close() error {
	s.closeMu.Lock()
	defer s.closeMu.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	s.mu.Lock()
	s.wake()
	s.mu.Unlock()
	var err error
	for v := range s.views.Range {
		err = cmp.Or(err, v.(*View).close())
	}
	if err == nil {
		err = s.failure.guard("flush", s.db.Flush)
	}
	if err == nil && s.hardUnsaved {
		err = s.saveLog(&write{hard: s.hard})
	}
	if s.failure.isStuck() {
		return s.failure.get()
	}
	return cmp.Or(err, s.release())
}

// release closes everything that Open has opened.
func (s *Store) release() error {
	defer s.failure.end()
	var err error
	if s.db != nil {
		closed := false
		err = s.failure.await("close", func() (err error) {
			err = s.db.Close()
			closed = true
			return err
		})
		if s.failure.isStuck() || !closed {
			return err
		}
	}
	if s.cache != nil {
		s.cache.Unref()
	}
	if s.log != nil {
		err = cmp.Or(err, s.log.Close())
	}
	if s.watermark != nil {
		err = cmp.Or(err, s.watermark.file.Close())
	}
	if err := cmp.Or(err, s.watch.Close(), s.lock.Close()); err != nil {
		return s.failure.set("close", err)
	}
	return nil
}

func (a applied) metadata() *raftpb.SnapshotMetadata {
	return &raftpb.SnapshotMetadata{
		Index:     a.index,
		Term:      a.term,
		ConfState: proto.CloneOf(a.conf),
	}
}

// Room returns the number of bytes of data that the disk can still take: the free space, minus the
// part that the store needs for its pending flushes and merges. It is 0 while files are missing.
func (s *Store) Room() (bytes uint64, err error) {
	if err := s.enter(); err != nil {
		return 0, err
	}
	defer s.closeMu.RUnlock()
	if s.FilesAreMissing() {
		return 0, nil
	}
	usage, err := s.opts.FS.GetDiskUsage(s.opts.Dir)
	if err != nil {
		return 0, err
	}
	m, err := s.metrics()
	if err != nil {
		return 0, err
	}
	return usage.AvailBytes - min(neededSpace(m), usage.AvailBytes), nil
}

// neededSpace returns how much more disk space Pebble may need before it can free any. It is the
// sum of two parts:
//   - The write buffers, which Pebble flushes to new tables.
//   - The tables of the largest merge: level 0, and the next level that has tables. Pebble writes
//     the merged tables before it deletes the old ones.
func neededSpace(m *pebble.Metrics) uint64 {
	needed := m.MemTable.Size + uint64(m.Levels[0].TablesSize)
	for _, level := range m.Levels[1:] {
		if level.TablesSize > 0 {
			return needed + uint64(level.TablesSize)
		}
	}
	return needed
}
