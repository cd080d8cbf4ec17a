package storage

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/sys/oserr"
)

const (
	// databaseDir is the directory of Pebble's files.
	databaseDir = "db"
	// A new database is built in newDatabaseDir, and renamed after its first records are written.
	// So after a crash there is a complete database or none.
	newDatabaseDir = "db.new"
)

// Open opens or creates the directory of a member. It returns ErrOptions, ErrLocked,
// ErrWrongStore, ErrCorrupt, or an error of the file system.
func Open(opts Options) (*Store, error) {
	o, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	s := &Store{opts: o, failure: newFailure(o.Logger)}
	if err := s.open(); err != nil {
		return nil, fmt.Errorf("storage: open %s: %w", o.Dir, err)
	}
	return s, nil
}

func (s *Store) open() error {
	if err := createDirectories(s.opts.FS, s.opts.Dir); err != nil {
		return err
	}
	dir, err := realPath(s.opts.FS, s.opts.Dir)
	if err != nil {
		return err
	}
	s.opts.Dir = dir
	s.lock, err = pebble.LockDirectory(s.opts.Dir, s.opts.FS)
	if err != nil {
		return lockError(err)
	}
	s.opts, s.watch = s.opts.watched()
	watermark, err := s.prepare()
	if err == nil {
		err = s.openDatabase(databaseDir)
	}
	if err == nil {
		err = s.failure.run(func() error { return s.recover(watermark) })
	}
	if err == nil {
		return nil
	}
	if pebble.IsCorruptionError(err) { // an iterator has found damage
		err = s.failure.set("recover", err)
	}
	if !s.failure.isStuck() {
		err = cmp.Or(err, s.release())
	}
	return cause(err)
}

// cause strips ErrFailed from an error that Open is about to return. ErrFailed would tell the
// caller that its Store has failed, but after an error of Open, the caller has no Store.
func cause(err error) error {
	if failed, ok := err.(*failedError); ok {
		return failed.cause
	}
	return err
}

// MkdirAll creates dir and its missing parents durably. Only their owner can access them.
func MkdirAll(dir string) error { return createDirectories(privateFS{vfs.Default}, dir) }

// createDirectories creates path and its parents. It syncs the parent of each new directory, so
// that a power failure cannot remove the directory.
func createDirectories(f vfs.FS, path string) error {
	parent := f.PathDir(path)
	_, err := f.Stat(path)
	if err == nil {
		// An earlier process may have created the directory, and been killed before it synced the
		// parent. So sync the parent now. A permission error is harmless: if this user cannot read
		// the parent, then another user has created the directory, not an earlier run of this
		// program.
		err = syncDirectory(f, parent)
		if errors.Is(err, fs.ErrPermission) {
			return nil
		}
		return err
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if parent != path {
		if err := createDirectories(f, parent); err != nil {
			return err
		}
	}
	if err := f.MkdirAll(path, privateDirectory); err != nil {
		return err
	}
	return syncDirectory(f, parent)
}

// realPath returns the absolute path of dir without symbolic links. The system's file locks do not
// stop one process from opening a directory twice. Pebble detects that case by comparing paths, so
// each directory must always have the same path.
func realPath(f vfs.FS, dir string) (string, error) {
	if _, ok := f.(privateFS); !ok {
		return dir, nil
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(dir)
}

func syncDirectory(f vfs.FS, path string) error {
	d, err := f.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func lockError(err error) error {
	// A PathError is about the lock file itself. Other errors mean that a Store holds the lock.
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return err
	}
	return fmt.Errorf("%w: %w", ErrLocked, err)
}

// prepare opens watermarkFile, and returns the number in it. It also empties incomingDir, and
// creates the database if it does not exist.
func (s *Store) prepare() (watermark uint64, err error) {
	file, content, err := openSlots(s.opts.FS, s.opts.path(watermarkFile), 8)
	if err != nil {
		return 0, err
	}
	s.watermark = file
	if content != nil {
		watermark = binary.LittleEndian.Uint64(content)
	}
	incoming := s.opts.path(incomingDir)
	if err := s.opts.FS.RemoveAll(incoming); err != nil {
		return 0, err
	}
	if err := s.opts.FS.MkdirAll(incoming, privateDirectory); err != nil {
		return 0, err
	}
	_, err = s.opts.FS.Stat(s.opts.path(databaseDir))
	if !errors.Is(err, fs.ErrNotExist) {
		return watermark, err
	}
	if watermark == 0 {
		// Create the log before the database. Then no crash can leave a database without a log. If
		// a later Open finds such a database, it knows that the log was lost.
		if err := s.openLog(); err != nil {
			return 0, err
		}
		watermark = s.sequence
	}
	if watermark > 0 {
		return 0, corrupt(s.opts.path(databaseDir), "the database directory does not exist, although this member has saved data before", nil)
	}
	return 0, s.create()
}

// create creates a database in newDatabaseDir, and moves it to databaseDir.
func (s *Store) create() error {
	if err := s.opts.FS.RemoveAll(s.opts.path(newDatabaseDir)); err != nil {
		return err
	}
	if err := s.openDatabase(newDatabaseDir); err != nil {
		return err
	}
	err := s.failure.guard("create", func() error {
		b := s.db.NewBatch()
		err := errors.Join(
			s.putIdentity(b),
			putApplied(b, applied{gen: 1}),
		)
		if err != nil {
			return err
		}
		return errors.Join(b.Commit(pebble.NoSync), b.Close(), s.db.Flush(), s.db.Close())
	})
	if err != nil {
		return err
	}
	s.db = nil
	s.cache.Unref()
	s.cache = nil
	if err := oserr.RetryInUse(func() error { return s.opts.FS.Rename(s.opts.path(newDatabaseDir), s.opts.path(databaseDir)) }); err != nil {
		return err
	}
	return syncDirectory(s.opts.FS, s.opts.Dir)
}

func (s *Store) putIdentity(b *pebble.Batch) error {
	return putNumbers(b, keyIdentity, formatVersion, s.opts.ClusterID, s.opts.MemberID)
}

// openDatabase opens the database in databaseDir, or creates a new one in newDatabaseDir.
func (s *Store) openDatabase(dir string) error {
	s.cache = pebble.NewCache(s.opts.cacheSize())
	s.dbOpts = s.opts.pebble(s.failure, s.cache)
	s.dbOpts.ErrorIfNotExists = dir != newDatabaseDir
	var db *pebble.DB
	err := s.failure.guard("open", func() (err error) {
		if dir != newDatabaseDir {
			if err := checkFormat(s.opts.FS, s.opts.path(dir)); err != nil {
				return err
			}
			if err := checkManifest(s.opts.FS, s.opts.path(dir)); err != nil {
				return err
			}
		}
		db, err = pebble.Open(s.opts.path(dir), s.dbOpts)
		return err
	})
	if !s.failure.isStuck() {
		// Keep db even after an error, so that it is closed later: Pebble may have opened the
		// database before it found the damage.
		s.db = db
	}
	if err == nil {
		return nil
	}
	// A missing file is reported as damage. Other errors of the file system are returned unchanged.
	err = cause(err)
	var path *fs.PathError
	if dir == newDatabaseDir || errors.Is(err, ErrCorrupt) || errors.Is(err, ErrWrongStore) || errors.As(err, &path) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return corrupt(s.opts.path(dir), "Pebble cannot open the database", err)
}

// checkFormat refuses databases of a newer version of Pebble, which Pebble would report as damaged.
func checkFormat(fs vfs.FS, dir string) error {
	value, err := atomicfs.ReadMarker(fs, dir, "format-version")
	if err != nil {
		return err
	}
	version, err := strconv.ParseUint(value, 10, 64)
	if err != nil || version <= uint64(pebble.FormatNewest) {
		return nil // if the version is not a number, Pebble reports the error later
	}
	return &WrongStoreError{Dir: dir, Field: fieldDatabaseVersion, Stored: version, Wanted: uint64(pebble.FormatNewest)}
}

// recover loads and checks the stored data, and finishes work that a crash has interrupted. The
// watermark is the number of a write that the log must contain: see watermarkFile.
func (s *Store) recover(watermark uint64) error {
	version, err := s.loadIdentity()
	if err != nil {
		return err
	}
	err = s.load("applied state", keyApplied, func(record []byte) (err error) {
		s.applied, err = openApplied(record)
		return err
	})
	if err != nil {
		return err
	}
	s.flushed = s.applied.index
	former := version < logVersion
	if former {
		err = s.copyFormerLog()
	} else {
		err = s.loadLog()
	}
	if err != nil {
		return err
	}
	if s.sequence < watermark {
		return corrupt(s.opts.Dir, fmt.Sprintf("the log ends with write %d, but write %d was acknowledged: "+
			"the log is corrupt, or an old backup was restored", s.sequence, watermark), nil)
	}
	if err := s.checkLog(); err != nil {
		return err
	}
	if former {
		if err := s.dropFormerLog(); err != nil {
			return err
		}
	}
	return s.dropOrphans()
}

func (s *Store) loadIdentity() (version uint64, err error) {
	var known, cluster, member uint64
	err = s.load("identity", keyIdentity, func(record []byte) (err error) {
		version, err = openVersion(record)
		known = min(max(version, oldestVersion), formatVersion)
		if err != nil || version != known {
			return err // in an unknown version, the rest of the record may have another layout
		}
		return openNumbers(keyIdentity, record, &version, &cluster, &member)
	})
	wrong := func(field string, stored, wanted uint64) error {
		return &WrongStoreError{Dir: s.opts.Dir, Field: field, Stored: stored, Wanted: wanted}
	}
	switch {
	case err != nil:
		return 0, err
	case version != known:
		return 0, wrong(fieldVersion, version, known)
	case cluster != s.opts.ClusterID:
		return 0, wrong("cluster id", cluster, s.opts.ClusterID)
	case member != s.opts.MemberID:
		return 0, wrong("member id", member, s.opts.MemberID)
	}
	return version, nil
}

// load decodes a record, which must exist. The name describes the record in error messages.
func (s *Store) load(name string, key []byte, decode func(record []byte) error) error {
	if err := s.look(s.db, key, decode); err != nil {
		return corrupt(s.opts.Dir, "the record of the "+name+" is corrupt or missing", cause(err))
	}
	return nil
}

// loadLog opens the log. If the log has a snapshot that is not installed yet, loadLog installs it.
func (s *Store) loadLog() error {
	if s.log == nil {
		names, err := s.opts.FS.List(s.opts.path(logDir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if len(names) == 0 {
			return corrupt(s.opts.path(logDir), "the log is missing", nil)
		}
		if err := s.openLog(); err != nil {
			return err
		}
	}
	snap, err := s.entries.Snapshot()
	if errors.Is(err, raft.ErrSnapshotTemporarilyUnavailable) {
		return nil
	}
	if err != nil || snap.GetMetadata().GetIndex() <= s.applied.index {
		return err
	}
	return s.replaceState(appliedBy(snap))
}

// checkLog compares the log with the hard state and the applied index.
func (s *Store) checkLog() error {
	w, err := s.stored()
	if err != nil {
		return err
	}
	if at := s.applied; at.index >= w.start && at.index <= w.last {
		if t, err := s.entries.Term(at.index); err != nil || t != at.term {
			return corrupt(s.opts.Dir, fmt.Sprintf("entry %d has term %d in the log, but was applied with term %d", at.index, t, at.term), err)
		}
	}
	if err := w.contradiction(); err != nil {
		return corrupt(s.opts.Dir, err.Error(), nil)
	}
	return nil
}

// dropOrphans deletes snapshots that were staged but never installed, and sets the next generation.
func (s *Store) dropOrphans() error {
	s.staging.nextGen = s.applied.gen + 1
	iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{prefixState}, UpperBound: []byte{prefixEnd}})
	if err != nil {
		return err
	}
	var orphans []stagedSnapshot
	for ok := iter.First(); ok && err == nil; {
		key := iter.Key()
		if len(key) < stateKeyPrefix {
			err = corrupt(s.opts.Dir, fmt.Sprintf("the database contains the unexpected key %x", key), nil)
			break
		}
		gen := binary.BigEndian.Uint64(key[1:])
		if gen != s.applied.gen {
			orphans = append(orphans, stagedSnapshot{gen: gen})
		}
		s.staging.nextGen = max(s.staging.nextGen, gen+1)
		ok = iter.SeekGE(stateKey(gen+1, nil))
	}
	if err := errors.Join(err, iter.Error(), iter.Close()); err != nil {
		return err
	}
	return s.deleteGenerations(orphans)
}
