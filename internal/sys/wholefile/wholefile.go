// Package wholefile writes a file so that its name never stands for a part of it.
package wholefile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/internal/sys/syncdir"
)

// Write lets fill write a temporary file beside path, syncs it, and renames it to path. After an
// error, the temporary file is gone. After a crash it may remain, with a name that ends in ".partial".
//
// The mode must include 0600. The writer is an *os.File, whose owner and mode fill may change.
func Write(path string, mode os.FileMode, fill func(io.Writer) error) error {
	return WriteAndName(path, mode, func(w io.Writer) (string, error) { return path, fill(w) })
}

// WriteAndName is like Write, for a file whose name depends on its content. The path of the temporary file begins
// with prefix, and fill returns the final path, in the same directory.
func WriteAndName(prefix string, mode os.FileMode, fill func(io.Writer) (path string, _ error)) error {
	dir := filepath.Dir(prefix)
	f, err := os.CreateTemp(dir, filepath.Base(prefix)+".*.partial")
	if err != nil {
		return err
	}
	var path string
	if err = widen(f, mode); err == nil {
		path, err = fill(f)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = oserr.RetryInUse(func() error { return os.Rename(f.Name(), path) })
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return syncdir.Sync(dir)
}

// widen gives a new, private file its mode. Some file systems, such as SMB shares, choose all modes themselves, and
// refuse that. The file is then no more open than any other there.
func widen(f *os.File, mode os.FileMode) error {
	if mode == 0o600 {
		return nil
	}
	err := f.Chmod(mode)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}
