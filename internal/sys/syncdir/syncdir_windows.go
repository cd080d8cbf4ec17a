package syncdir

import (
	"errors"
	"os"
	"slices"
	"syscall"

	"github.com/raft/raft/internal/sys/oserr"
)

// cannotFlush has the errors of file systems that flush no directories, such as some network shares.
var cannotFlush = []error{
	errors.ErrUnsupported,
	syscall.Errno(1),  // ERROR_INVALID_FUNCTION
	syscall.Errno(6),  // ERROR_INVALID_HANDLE
	syscall.Errno(87), // ERROR_INVALID_PARAMETER
}

// Sync flushes a directory, which needs write access to it. Users lack that for many parents, and
// another program may hold a directory open. Then Sync does nothing.
func Sync(dir string) error {
	d, err := os.OpenFile(dir, os.O_RDWR|syscall.FILE_FLAG_BACKUP_SEMANTICS, 0)
	if err == nil {
		err = errors.Join(d.Sync(), d.Close())
	}
	if oserr.InUse(err) || slices.ContainsFunc(cannotFlush, func(kind error) bool { return errors.Is(err, kind) }) {
		return nil
	}
	return err
}
