package raftlog

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/raft/raft/internal/sys/syncdir"
)

// FS is the file system that a Log uses. Tests and simulators can use their own. All names begin
// with the directory passed to Open. Only SyncDir is also called for the parent of that directory.
// If List says that the directory is missing, Open also lists, creates and syncs its ancestors.
//
// The log relies on these rules. When Sync or SyncDir succeeds, all earlier changes of that file or
// directory are durable. Until then, a power failure may undo any of these changes, even a part of
// one. A write changes only its own bytes. A rename is done completely or not at all. SyncDir returns
// syscall.EMFILE or ENFILE only if it failed before it started to sync.
type FS interface {
	// MkdirAll makes the directory and its parents, if they are missing.
	MkdirAll(dir string) error
	// List returns the names of the files in the directory, without their path.
	List(dir string) ([]string, error)
	// Open opens a file for reading and writing. If create is set, it creates a missing file.
	Open(name string, create bool) (File, error)
	// Rename renames a file. If there is a file with the new name, it is replaced.
	Rename(from, to string) error
	// Remove deletes a file.
	Remove(name string) error
	// SyncDir makes the file names in the directory durable.
	SyncDir(dir string) error
	// Lock locks the file until the returned Closer is closed. If the file is already locked, the
	// error matches ErrLocked.
	Lock(name string) (io.Closer, error)
}

// File is an open file of an FS.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Sync makes the file's content and size durable.
	Sync() error
	// Size returns the size in bytes.
	Size() (int64, error)
}

// ErrLocked: the log is already open, in this process or another one.
var ErrLocked = errors.New("raftlog: the log is in use")

// lockedError says which process has a log open. It matches ErrLocked.
type lockedError struct {
	name    string // the name of the lock file
	pid     int    // 0 if it is not known
	readers bool   // the log is open with Options.ReadOnly
}

// Error suggests no other directory: with an empty log, a member would forget its votes, or become a further member.
func (e *lockedError) Error() string {
	who, remedy := "another process", "stop it first"
	if e.readers {
		who = "a read-only user, such as an export"
		remedy = "wait for it to finish"
	} else if e.pid == os.Getpid() {
		who, remedy = "this process", "close it first"
	} else if e.pid != 0 {
		who = fmt.Sprintf("process %d", e.pid)
	}
	return fmt.Sprintf("%v by %s: %s (%s)", ErrLocked, who, remedy, e.name)
}

func (e *lockedError) Unwrap() error { return ErrLocked }

// OS returns the file system of the operating system. It is the default of Options.FS. Only the owner
// can use the files and directories that it makes. Existing ones keep their modes.
//
// On Linux, all logs of a process share up to eight eventfd descriptors, which stay open after Close.
func OS() FS { return osFS{} }

const (
	privateDir  = 0o700
	privateFile = 0o600
)

type osFS struct{ readOnly bool }

func (osFS) MkdirAll(dir string) error { return os.MkdirAll(dir, privateDir) }

func (osFS) List(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, nil
}

func (s osFS) Open(name string, create bool) (File, error) {
	flags := os.O_RDWR
	switch {
	case s.readOnly:
		flags = os.O_RDONLY
	case create:
		flags |= os.O_CREATE
	}
	f, err := os.OpenFile(name, flags, privateFile)
	if err != nil {
		return nil, err
	}
	return osFile{f, name}, nil
}

func (osFS) Rename(from, to string) error { return os.Rename(from, to) }

func (osFS) Remove(name string) error { return os.Remove(name) }

func (osFS) SyncDir(dir string) error { return syncdir.Sync(dir) }

func (s osFS) Lock(name string) (io.Closer, error) {
	if s.readOnly {
		return lockForReading(name)
	}
	return lockFile(name)
}

type osFile struct {
	*os.File
	// path need not be the log's name for the file: an FS that wraps OS may change names.
	path string
}

func (f osFile) Sync() error { return syncData(f.File) }

func (f osFile) syncInBackground() error { return syncInBackground(f.File) }

// backgroundFile is a File with a second way to sync. syncInBackground takes a little longer than
// Sync, but other goroutines can use the processor meanwhile.
type backgroundFile interface{ syncInBackground() error }

// syncOnBusyHost syncs a file in the background if the file supports that, and normally if not.
func syncOnBusyHost(f File) error {
	if b, ok := f.(backgroundFile); ok {
		return b.syncInBackground()
	}
	return f.Sync()
}

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
