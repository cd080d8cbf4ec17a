package memfs

import (
	"io/fs"
	"path/filepath"
	"syscall"
)

// The functions of this file take clean paths. With presume, they add the directories on the path
// that may have existed from the start.

func pathError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

func isRoot(name string) bool { return filepath.Dir(name) == name || filepath.Base(name) == ".." }

// locate returns the place of a name, which may be free.
func (s *FS) locate(name string, presume bool) (entry, error) {
	if isRoot(name) {
		root := entry{dir: s.top, name: name}
		if root.node() == nil {
			s.presumeDir(root, name)
			root.node().hidden = false
		}
		return root, nil
	}
	dir, err := s.find(filepath.Dir(name), presume)
	if err != nil {
		return entry{}, err
	}
	if !dir.isDir() {
		return entry{}, syscall.ENOTDIR
	}
	return entry{dir: dir, name: filepath.Base(name)}, nil
}

// find returns the file or directory that has a name.
func (s *FS) find(name string, presume bool) (*node, error) {
	e, err := s.locate(name, presume)
	if err != nil {
		return nil, err
	}
	if e.node() == nil {
		if !presume || !s.mayExist(name) {
			return nil, syscall.ENOENT
		}
		s.presumeDir(e, name)
	}
	return e.node(), nil
}

// wayTo returns the names of the directories above a name that was located.
func (s *FS) wayTo(name string) (way []entry) {
	for !isRoot(name) {
		name = filepath.Dir(name)
		e, _ := s.locate(name, false)
		way = append(way, e)
	}
	return way
}

func (s *FS) mayExist(dir string) bool {
	return !s.tracked[dir] && (s.DirExists == nil || s.DirExists(dir))
}

// markGone keeps a removed or renamed directory from being presumed. That takes no memory if DirExists
// already rules it out.
func (s *FS) markGone(dir string) {
	delete(s.tracked, dir)
	if s.mayExist(dir) {
		s.tracked[dir] = true
	}
}

// presumeDir also makes the directories above durable. A program that found the directory missing might
// have synced those, as raftlog does.
func (s *FS) presumeDir(e entry, name string) {
	dir := newDir()
	dir.presumed = true
	dir.hidden = true
	s.record(change{node: dir, to: e, way: s.wayTo(name)})
	s.commitLast()
}

// makeDir creates a directory and its missing parents. isParent is set in the calls for those.
func (s *FS) makeDir(name string, isParent bool) error {
	if !isRoot(name) {
		if err := s.makeDir(filepath.Dir(name), true); err != nil {
			return err
		}
	}
	e, err := s.locate(name, false)
	if err != nil {
		return err
	}
	presume := s.DirExists != nil || isParent && e.dir.presumed
	switch {
	case e.node().isDir():
	case e.node() != nil:
		return syscall.ENOTDIR
	case presume && s.mayExist(name):
		s.presumeDir(e, name)
	case s.off:
		return ErrPower
	default:
		s.tracked[name] = true
		s.record(change{node: newDir(), to: e})
		if !s.SeparateDirs {
			s.commitLast()
		}
	}
	e.node().hidden = false
	return nil
}
