// Package wholefile writes a file so that its name never stands for a part of it.
package wholefile

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/raft/raft/raftlog"
)

// Write lets fill write a temporary file beside path, syncs it, and renames it to path. After an
// error, the temporary file is gone. After a crash it may remain, with a name that ends in ".partial".
func Write(path string, mode os.FileMode, fill func(io.Writer) error) error {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, filepath.Base(path)+".*.partial")
	if err != nil {
		return err
	}
	if err = fill(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Chmod(f.Name(), mode)
	}
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return raftlog.OS().SyncDir(dir)
}
