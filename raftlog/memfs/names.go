package memfs

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/raft/raft/raftlog"
)

// errPresumedDir also matches fs.ErrNotExist, because adapters of databases rely on that when they
// use Open to look at the parents of their directory.
var errPresumedDir = fmt.Errorf("%w: %w", syscall.EISDIR, fs.ErrNotExist)

// change performs an operation that changes names. It reports whether the change was made.
func (s *FS) change(kind OpKind, name string, c change) (done bool, err error) {
	done, err = s.begin(kind, name)
	if done {
		s.record(c)
	}
	return done, err
}

// MkdirAll implements raftlog.FS. Fault is not called.
func (s *FS) MkdirAll(dir string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return pathError("mkdir", dir, s.makeDir(filepath.Clean(dir), false))
}

// List implements raftlog.FS. The names are sorted, and include those of directories.
func (s *FS) List(dir string) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := s.openDir(dir)
	if err != nil {
		return nil, err
	}
	if !n.isDir() {
		return nil, pathError("open", dir, syscall.ENOTDIR)
	}
	var names []string
	for name, child := range n.names {
		if child.isVisible() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// openDir may also return a file.
func (s *FS) openDir(dir string) (*node, error) {
	if err := s.checkOpening(dir); err != nil {
		return nil, err
	}
	n, err := s.find(filepath.Clean(dir), true)
	return n, pathError("open", dir, err)
}

// Open implements raftlog.FS. The file also has the methods Truncate(size int64) error, as in package os,
// and BeginSync() (finish func() error), which is like BeginSyncDir.
func (s *FS) Open(name string, create bool) (raftlog.File, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name = filepath.Clean(name)
	if err := s.checkOpening(name); err != nil {
		return nil, err
	}
	e, err := s.locate(name, create)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	switch n := e.node(); {
	case !n.isVisible() && create:
		if _, err := s.change(Create, name, change{node: &node{}, to: e, gone: n}); err != nil {
			return nil, pathError(string(Create), name, err)
		}
	case !n.isVisible():
		return nil, pathError("open", name, syscall.ENOENT)
	case n.presumed && !create:
		return nil, pathError("open", name, errPresumedDir)
	case n.isDir():
		return nil, pathError("open", name, syscall.EISDIR)
	}
	e.node().open++
	return &file{fs: s, node: e.node(), name: name, generation: s.generation}, nil
}

// Rename implements raftlog.FS. It also renames a directory. As os.Rename, it never replaces one.
func (s *FS) Rename(from, to string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	from, to = filepath.Clean(from), filepath.Clean(to)
	return pathError(string(Rename), from, s.rename(from, to))
}

func (s *FS) rename(from, to string) error {
	source, err := s.locate(from, false)
	if err != nil {
		return err
	}
	n := source.node()
	target, err := s.locate(to, n.isVisible())
	if err != nil {
		return err
	}
	c := change{node: n, from: source, to: target, gone: target.node()}
	if source.dir != target.dir {
		c.way = s.wayTo(to)
	}
	switch replaces := c.gone.isVisible(); {
	case !n.isVisible():
		return syscall.ENOENT
	case replaces && c.gone.isDir():
		return syscall.EEXIST
	case slices.Contains(c.way, source):
		return syscall.EINVAL
	case replaces && n.isDir():
		return syscall.ENOTDIR
	case isRoot(from) || s.isBusy(n) || s.isBusy(c.gone):
		return syscall.EBUSY
	}
	done, err := s.change(Rename, from, c)
	if done && n.isDir() {
		s.markGone(from)
		s.tracked[to] = true
	}
	return err
}

// Remove implements raftlog.FS. It also removes an empty directory, without a call of Fault.
func (s *FS) Remove(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	name = filepath.Clean(name)
	return pathError(string(Remove), name, s.remove(name))
}

func (s *FS) remove(name string) error {
	e, err := s.locate(name, false)
	if err != nil {
		return err
	}
	n := e.node()
	c := change{node: n, from: e, gone: n}
	switch {
	case n == nil:
		return syscall.ENOENT
	case !n.isEmpty():
		return syscall.ENOTEMPTY
	case isRoot(name) || s.isBusy(n):
		return syscall.EBUSY
	case !n.isDir():
		_, err := s.change(Remove, name, c)
		return err
	case s.off:
		return ErrPower
	}
	s.record(c)
	if onlyGuessed := s.DirExists == nil && n.hidden && !n.wasUsed; onlyGuessed {
		s.commitLast() // a power failure has nothing to bring back
	} else {
		s.markGone(name)
	}
	return nil
}

// SyncDir implements raftlog.FS. A rename between two directories is durable after a sync of either.
func (s *FS) SyncDir(dir string) error { return s.BeginSyncDir(dir)() }

// BeginSyncDir splits SyncDir in two, for a test in which syncs take time. The function finish calls Fault,
// makes the changes durable that came before BeginSyncDir, and returns the result of the sync.
func (s *FS) BeginSyncDir(dir string) (finish func() error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := s.openDir(dir)
	if err != nil {
		return func() error { return err }
	}
	began := s.clock
	return func() error { return pathError("sync", dir, s.finishSyncDir(dir, n, began)) }
}

func (s *FS) finishSyncDir(dir string, n *node, began uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := s.begin(SyncDir, dir); err != nil {
		return err
	}
	n.syncWrites(began) // as on a real disk, if dir names a file
	if s.SeparateDirs {
		s.unsynced.commitDir(n, began)
	} else {
		s.unsynced.commitIf(func(time uint64) bool { return time <= began })
	}
	return nil
}
