package memfs

import (
	"io/fs"
	"syscall"
)

// checkClosed returns an error if the rules of Windows apply, and one of the files is open.
func (s *FS) checkClosed(kind OpKind, names ...string) error {
	for _, name := range names {
		if n := s.names[name]; s.Windows && n != nil && n.open > 0 {
			return &fs.PathError{Op: string(kind), Path: name, Err: syscall.EBUSY}
		}
	}
	return nil
}

// checkOpening returns the error of OpenFault.
func (s *FS) checkOpening(name string) error {
	if s.OpenFault == nil {
		return nil
	}
	if err := s.OpenFault(name); err != nil {
		return &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return nil
}
