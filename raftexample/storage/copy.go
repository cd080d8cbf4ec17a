package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/raft/raft/internal/sys/fileread"
)

// Copy copies the store in dir to another directory, which Open can use. It changes nothing in dir,
// which may be on a read-only file system. It returns ErrLocked if a Store has dir open.
func Copy(to, dir string) (err error) {
	release, err := keepClosed(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, release()) }()
	for _, part := range []string{databaseDir, logDir} {
		err := os.CopyFS(filepath.Join(to, part), os.DirFS(filepath.Join(dir, part)))
		if part == logDir && errors.Is(err, fs.ErrNotExist) {
			continue // earlier versions have no directory for the log
		}
		if err != nil {
			return err
		}
	}
	mark, err := fileread.WholeAt(filepath.Join(dir, watermarkFile))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(to, watermarkFile), mark, privateFile)
}

// keepClosed prevents others from opening the store in dir until release is called.
func keepClosed(dir string) (release func() error, err error) {
	dir, err = realPath(privateFS{vfs.Default}, dir)
	if err != nil {
		return nil, err
	}
	// Lock the directory only if the lock file exists. If the file is missing, LockDirectory would
	// create it, and it would belong to the user who makes the copy. The owner of the directory
	// might then be unable to open the store.
	_, err = os.Stat(filepath.Join(dir, "LOCK"))
	var lock *pebble.Lock
	if err == nil {
		lock, err = pebble.LockDirectory(dir, vfs.Default)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.EROFS): // no process has the store open
		return func() error { return nil }, nil
	case err != nil:
		return nil, lockError(err)
	}
	return lock.Close, nil
}
