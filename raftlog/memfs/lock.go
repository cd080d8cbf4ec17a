package memfs

import (
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/raft/raft/raftlog"
)

type lock struct {
	fs     *FS
	file   *node // nil if the name had no file
	entry  entry
	name   string
	closed bool
}

// Lock implements raftlog.FS. It creates no file. If the file exists, the lock follows it through a rename.
func (s *FS) Lock(name string) (io.Closer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkOpening(name); err != nil {
		return nil, err
	}
	e, err := s.locate(filepath.Clean(name), true)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	l := &lock{fs: s, entry: e, name: name}
	if n := e.node(); n.isVisible() {
		if n.isDir() {
			return nil, pathError("open", name, syscall.EISDIR)
		}
		l.file = n
	}
	if slices.ContainsFunc(s.locks, l.conflictsWith) {
		return nil, fmt.Errorf("%w (%s)", raftlog.ErrLocked, name)
	}
	s.locks = append(s.locks, l)
	return l, nil
}

func (l *lock) conflictsWith(held *lock) bool {
	if held.file == nil {
		return held.entry == l.entry
	}
	return held.file == l.file
}

// Close releases the lock.
func (l *lock) Close() error {
	l.fs.mu.Lock()
	defer l.fs.mu.Unlock()
	if l.closed {
		return pathError("close", l.name, fs.ErrClosed)
	}
	l.closed = true
	l.fs.locks = slices.DeleteFunc(l.fs.locks, func(held *lock) bool { return held == l })
	return nil
}
