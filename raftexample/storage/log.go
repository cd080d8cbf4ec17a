package storage

import (
	"encoding/binary"
	"errors"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

const logDir = "log"

const maxLogFile = 16 << 20

const (
	entriesGroup = 1 // the log and the hard state of the member
	writesGroup  = 2 // a group without entries; its commit index stores the number of the last write
)

// openLog opens or creates the log, and loads its contents.
func (s *Store) openLog() error {
	var err error
	s.log, err = raftlog.Open(s.opts.path(logDir), raftlog.Options{
		FileSize: min(s.opts.MemTableBytes, maxLogFile),
		// To disable the cache, pass a size of 1 byte: for raftlog, 0 means the default size.
		CacheSize: max(s.opts.TailCacheBytes, 1),
		Logger:    s.opts.Logger,
		FS:        logFS{s.opts.FS},
	})
	if err != nil {
		return logDamage(err)
	}
	s.entries, s.writes = s.log.Group(entriesGroup), s.log.Group(writesGroup)
	if s.hard, _, err = s.entries.InitialState(); err != nil {
		return err
	}
	written, _, err := s.writes.InitialState()
	s.sequence = written.GetCommit()
	return err
}

// CheckFiles checks that a restart would find the log, and logs an error if not. Call it periodically: writes
// to deleted files succeed.
func (s *Store) CheckFiles() {
	if s.enter() == nil {
		defer s.closeMu.RUnlock()
		_ = s.log.CheckFiles() // the log keeps the result
	}
}

// FilesAreMissing returns the last result of CheckFiles.
func (s *Store) FilesAreMissing() bool { return errors.Is(s.log.Full(), raftlog.ErrMissing) }

// logDamage turns a raftlog.DamageError into a CorruptError. It returns other errors unchanged.
func logDamage(err error) error {
	if damage, ok := errors.AsType[*raftlog.DamageError](err); ok {
		return corrupt(damage.File, "the Raft log is corrupt", err)
	}
	return err
}

func (s *Store) logSize() (bytes uint64, err error) {
	dir := s.opts.path(logDir)
	names, err := s.opts.FS.List(dir)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		info, err := s.opts.FS.Stat(s.opts.FS.PathJoin(dir, name))
		switch {
		case err == nil:
			bytes += uint64(info.Size())
		case !errors.Is(err, fs.ErrNotExist): // a missing file is no error: it was renamed after List
			return 0, err
		}
	}
	return bytes, nil
}

type bounds struct {
	start          uint64 // the index before the first entry
	last, lastTerm uint64
}

// bounds returns the bounds of the log. It must not run concurrently with Save or Compact.
func (s *Store) bounds() (b bounds, err error) {
	first, err := s.entries.FirstIndex()
	if err != nil {
		return b, err
	}
	b.start = first - 1
	if b.last, err = s.entries.LastIndex(); err != nil {
		return b, err
	}
	b.lastTerm, err = s.entries.Term(b.last)
	return b, err
}

// writeLog makes one numbered, durable write to the log. The caller holds s.saving.
//
// The function fill adds the data to the batch. It must always add the hard state, because Save may
// have left the last change of the hard state for the next write. If fill fails, it must leave the
// batch empty, and writeLog returns the error.
func (s *Store) writeLog(fill func(b *raftlog.Batch) error) error {
	s.batch.Reset()
	if err := fill(&s.batch); err != nil {
		return err
	}
	s.sequence++
	err := s.batch.Save(s.writes, nil, nil, &raftpb.HardState{Commit: s.sequence})
	if err == nil {
		err = s.log.Write(&s.batch)
	}
	if err == nil {
		err = s.watermark.write(binary.LittleEndian.AppendUint64(nil, s.sequence))
	}
	if err != nil {
		return s.failure.set("save", logDamage(err))
	}
	s.hardUnsaved = false
	return nil
}

// InitialState implements raft.Storage. It returns the last saved hard state, and the
// configuration at Applied. The commit index that it returns is at least Applied.
func (s *Store) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	if err := s.enter(); err != nil {
		return nil, nil, err
	}
	defer s.closeMu.RUnlock()
	s.mu.RLock()
	defer s.mu.RUnlock()
	hard := proto.CloneOf(s.hard)
	if hard != nil {
		hard.Commit = max(hard.Commit, s.applied.index)
	}
	return hard, proto.CloneOf(s.applied.conf), nil
}

// FirstIndex implements raft.Storage.
func (s *Store) FirstIndex() (uint64, error) { return s.readNumber(s.entries.FirstIndex) }

// LastIndex implements raft.Storage.
func (s *Store) LastIndex() (uint64, error) { return s.readNumber(s.entries.LastIndex) }

// Term implements raft.Storage. It does not read the disk.
func (s *Store) Term(i uint64) (uint64, error) {
	return s.readNumber(func() (uint64, error) { return s.entries.Term(i) })
}

func (s *Store) readNumber(read func() (uint64, error)) (uint64, error) {
	if err := s.enter(); err != nil {
		return 0, err
	}
	defer s.closeMu.RUnlock()
	return read()
}

// Entries implements raft.Storage. It returns recent entries from memory, without a copy. It
// reads older ones from disk, and checks their checksums.
func (s *Store) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	if lo > hi {
		return nil, invalidf("invalid range of entries [%d, %d)", lo, hi)
	}
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.closeMu.RUnlock()
	entries, err := s.entries.Entries(lo, hi, maxBytes)
	if err != nil && !errors.Is(err, raft.ErrCompacted) && !errors.Is(err, raft.ErrUnavailable) {
		return nil, s.failure.set("read entries", logDamage(err))
	}
	return entries, err
}

// Snapshot implements raft.Storage. It returns the metadata of the applied state, without data. To
// send a snapshot, take both the metadata and the data from a View.
func (s *Store) Snapshot() (*raftpb.Snapshot, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.closeMu.RUnlock()
	at := s.current()
	if at.index == 0 || at.conf == nil {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return &raftpb.Snapshot{Metadata: at.metadata()}, nil
}

// logFS is the file system of the store, with the interface that the log needs.
type logFS struct{ vfs.FS }

func (l logFS) MkdirAll(dir string) error { return l.FS.MkdirAll(dir, privateDirectory) }

func (l logFS) Open(name string, create bool) (raftlog.File, error) {
	if !create {
		if _, err := l.Stat(name); err != nil {
			return nil, err
		}
	}
	f, err := l.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	return logFile{f}, nil
}

func (l logFS) SyncDir(dir string) error { return syncDirectory(l.FS, dir) }

type logFile struct{ vfs.File }

func (f logFile) Sync() error { return f.SyncData() }

func (f logFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
