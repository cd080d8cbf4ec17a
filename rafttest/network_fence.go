package rafttest

import (
	"errors"
	"io"
	"sync"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

var errKilled = errors.New("rafttest: the process was killed")

// fence stands between a process and its disk and log output. A test cannot kill goroutines, so those
// of a killed process run on for a moment. The fence makes sure that they change nothing.
type fence struct {
	mu     sync.RWMutex
	closed bool
	killed chan struct{} // closed with the fence
	syncs  *latency
}

// close waits for operations under way, and refuses all later ones. It calls meanwhile before any
// operation is refused.
func (f *fence) close(meanwhile func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	meanwhile()
	close(f.killed)
}

// do performs an operation, unless the fence is closed.
func (f *fence) do(operation func() error) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.closed {
		return errKilled
	}
	return operation()
}

// sync performs a sync on a slow disk. It does not cover the changes that are made while it waits.
func (f *fence) sync(begin func() (finish func() error)) error {
	finish, err := through(f, func() (func() error, error) { return begin(), nil })
	if err != nil {
		return err
	}
	f.syncs.wait(f.killed)
	return f.do(finish)
}

// through is fence.do for an operation with a result.
func through[T any](f *fence, operation func() (T, error)) (result T, err error) {
	err = f.do(func() (err error) {
		result, err = operation()
		return err
	})
	return result, err
}

type fencedWriter struct {
	fence *fence
	w     io.Writer
}

func (w fencedWriter) Write(b []byte) (int, error) {
	return through(w.fence, func() (int, error) { return w.w.Write(b) })
}

// fencedFS implements raftlog.FS.
type fencedFS struct {
	fence *fence
	files *memfs.FS
}

func (s fencedFS) MkdirAll(dir string) error {
	return s.fence.do(func() error { return s.files.MkdirAll(dir) })
}

func (s fencedFS) List(dir string) ([]string, error) {
	return through(s.fence, func() ([]string, error) { return s.files.List(dir) })
}

func (s fencedFS) Open(name string, create bool) (raftlog.File, error) {
	file, err := through(s.fence, func() (raftlog.File, error) { return s.files.Open(name, create) })
	if err != nil {
		return nil, err
	}
	return fencedFile{fence: s.fence, File: file}, nil
}

func (s fencedFS) Rename(from, to string) error {
	return s.fence.do(func() error { return s.files.Rename(from, to) })
}

func (s fencedFS) Remove(name string) error {
	return s.fence.do(func() error { return s.files.Remove(name) })
}

func (s fencedFS) SyncDir(dir string) error {
	return s.fence.sync(func() func() error { return s.files.BeginSyncDir(dir) })
}

func (s fencedFS) Lock(name string) (io.Closer, error) {
	return through(s.fence, func() (io.Closer, error) { return s.files.Lock(name) })
}

// fencedFile fences the methods that change a file.
type fencedFile struct {
	raftlog.File
	fence *fence
}

func (f fencedFile) WriteAt(b []byte, offset int64) (int, error) {
	return through(f.fence, func() (int, error) { return f.File.WriteAt(b, offset) })
}

func (f fencedFile) Sync() error {
	return f.fence.sync(f.File.(interface{ BeginSync() func() error }).BeginSync)
}
