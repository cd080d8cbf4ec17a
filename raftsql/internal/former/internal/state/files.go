package state

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/internal/former/internal/sqlconn"
	"github.com/raft/raft/replica"
)

// The database is the file state-N.db with the highest N. A restore makes the next one, so that a read which still
// uses the former one does not hold it up. A start removes all other files of that kind, and all copies.
const (
	stateName  = "state-%d.db"
	copyPrefix = "copy-"

	mostReaders = 32
)

// Disk is the directory of a machine. VFS is the name by which SQLite knows FS, or empty for raftlog.OS.
type Disk struct {
	Dir string
	FS  raftlog.FS
	VFS string
	// Volatile spares SQLite its syncs, for a test in which the computer does not crash.
	Volatile bool
}

func (d Disk) path(number uint64) string { return filepath.Join(d.Dir, fmt.Sprintf(stateName, number)) }

// remove removes a database. If that fails, the next start tries again.
func (d Disk) remove(path string) {
	for _, suffix := range []string{"", "-wal", "-shm", "-journal"} {
		_ = d.FS.Remove(path + suffix)
	}
}

// use calls f with an open file.
func (d Disk) use(path string, create bool, f func(raftlog.File) error) error {
	file, err := d.FS.Open(path, create)
	if err != nil {
		return err
	}
	defer file.Close() // Sync reports the errors that matter
	return f(file)
}

// store makes a temporary file with what `write` writes. Remove it even after an error.
func (d Disk) store(write func(io.Writer) error) (path string, _ error) {
	path = filepath.Join(d.Dir, copyPrefix+rand.Text())
	return path, d.use(path, true, func(f raftlog.File) error { return write(&steady{file: f}) })
}

// steady syncs a file after each steadyBytes, because one large sync would hold up those of the log.
type steady struct {
	file raftlog.File
	size int64
}

const steadyBytes = 16 << 20

func (s *steady) Write(b []byte) (int, error) {
	before := s.size
	n, err := s.file.WriteAt(b, before)
	if s.size += int64(n); err == nil && s.size/steadyBytes > before/steadyBytes {
		err = s.file.Sync()
	}
	return n, err
}

// file is a database that has readers.
type file struct {
	number   uint64
	idle     []*sqlconn.Conn
	busy     int
	replaced bool
}

// newestIn returns the highest number of a database among these files, or 0.
func newestIn(names []string) (newest uint64) {
	for _, name := range names {
		var n uint64
		if _, err := fmt.Sscanf(name, stateName, &n); err == nil && name == fmt.Sprintf(stateName, n) {
			newest = max(newest, n)
		}
	}
	return newest
}

func (m *Machine) openNewest() error {
	d := m.disk
	made := cmp.Or(d.FS.MkdirAll(d.Dir), d.FS.SyncDir(filepath.Dir(d.Dir)), d.FS.SyncDir(d.Dir))
	names, err := d.FS.List(d.Dir)
	if err = cmp.Or(made, err); err != nil {
		return err
	}
	newest := max(1, newestIn(names))
	for _, name := range names {
		var n uint64
		if _, err := fmt.Sscanf(name, stateName, &n); err == nil && n != newest || strings.HasPrefix(name, copyPrefix) {
			d.remove(filepath.Join(d.Dir, name))
		}
	}
	return m.open(newest)
}

// open makes a file the database of the machine.
func (m *Machine) open(number uint64) error {
	writer, err := sqlconn.Open(m.disk.path(number), m.disk.VFS)
	if err != nil {
		return err
	}
	syncs := "NORMAL" // a commit does not sync, but a checkpoint does
	if m.disk.Volatile {
		syncs = "OFF"
	}
	mode, err := writer.Texts("PRAGMA synchronous = " + syncs + "; PRAGMA journal_mode = WAL; PRAGMA cache_size = -16384; PRAGMA journal_size_limit = 16777216")
	if err == nil && mode[0] != "wal" {
		err = errors.New("SQLite cannot use a write-ahead log on this system")
	}
	if err == nil {
		_, err = setUp(writer)
	}
	if err = cmp.Or(err, m.disk.FS.SyncDir(m.disk.Dir)); err != nil {
		return errors.Join(err, writer.Close())
	}
	_ = m.switchTo(&file{number: number}, writer) // the former file is of no use any more
	return nil
}

// switchTo closes the present file, as far as no reader needs it. If next is not nil, the present file is removed, too.
func (m *Machine) switchTo(next *file, writer *sqlconn.Conn) (err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if f := m.file; f != nil {
		for _, c := range append(f.idle, m.writer) {
			err = errors.Join(err, c.Close())
		}
		if f.replaced = next != nil; f.replaced && f.busy == 0 {
			m.disk.remove(m.disk.path(f.number))
		}
	}
	m.file, m.writer = next, writer
	return err
}

// Close closes the database. Reads that have begun go on.
func (m *Machine) Close() error { return m.switchTo(nil, nil) }

// Sync implements replica.Persistent. SQLite itself syncs what it moves from the write-ahead log to the database.
func (m *Machine) Sync() error {
	err := m.disk.use(m.disk.path(m.file.number)+"-wal", false, func(f raftlog.File) error {
		if err := f.Sync(); err != nil {
			m.unsynced.CompareAndSwap(nil, &err)
		}
		return nil
	})
	return cmp.Or(err, m.syncFailure())
}

// syncFailure returns the first error of a sync. The system may have dropped the data, and would let the next one succeed.
func (m *Machine) syncFailure() error {
	if err := m.unsynced.Load(); err != nil {
		return *err
	}
	return nil
}

// reader is a transaction that sees one commit.
type reader struct {
	*sqlconn.Conn
	file  *file
	clock int64
}

func (m *Machine) beginRead() (r reader, err error) {
	m.mu.Lock()
	if r.file = m.file; r.file == nil {
		m.mu.Unlock()
		return r, replica.ErrClosed
	}
	r.file.busy++
	if n := len(r.file.idle); n > 0 {
		r.Conn, r.file.idle = r.file.idle[n-1], r.file.idle[:n-1]
	}
	m.mu.Unlock()
	if r.Conn == nil {
		r.Conn, err = sqlconn.Open(m.disk.path(r.file.number), m.disk.VFS)
	}
	if err == nil {
		err = r.Each("BEGIN; SELECT clock FROM raftsql_state", nil, func(row sqlconn.Row) { r.clock = row.ColumnInt64(0) })
	}
	if err != nil {
		m.endRead(r)
	}
	return r, err
}

func (m *Machine) endRead(r reader) {
	reusable := r.Conn != nil && r.Exec("ROLLBACK") == nil
	m.mu.Lock()
	defer m.mu.Unlock()
	f := r.file
	f.busy--
	if reusable && f == m.file && len(f.idle) < mostReaders {
		f.idle = append(f.idle, r.Conn)
		return
	}
	_ = r.Close() // it has written nothing
	if f.replaced && f.busy == 0 {
		m.disk.remove(m.disk.path(f.number))
	}
}

// Read calls f with the last commit, beside all other methods.
func (m *Machine) Read(ctx context.Context, f func(*sql.DB, time.Time) error) error {
	select {
	case m.readers <- struct{}{}:
		defer func() { <-m.readers }()
	case <-ctx.Done():
		return fmt.Errorf("raftsql: waiting for one of %d other reads to end: %w", mostReaders, ctx.Err())
	}
	r, err := m.beginRead()
	if err != nil {
		return err
	}
	defer m.endRead(r)
	s := sqlconn.Session{Now: time.Unix(0, max(r.clock, time.Now().UnixNano())).UTC(), Reading: ctx}
	_, _ = rand.Read(s.Seed[:]) // it never fails
	return r.Run(s, func(db *sql.DB) error { return f(db, s.Now) })
}
