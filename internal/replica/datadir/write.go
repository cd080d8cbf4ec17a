package datadir

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftlog"
)

// WriteFile replaces a file durably.
func WriteFile(files raftlog.FS, name string, write func(io.Writer) error) error {
	var f raftlog.File
	// A failed attempt may have left a longer file, whose end would stay.
	err := oserr.RetryInUse(func() error { return files.Remove(name + spareSuffix) })
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		f, err = files.Open(name+spareSuffix, true)
	}
	if err == nil {
		w := bufio.NewWriter(io.NewOffsetWriter(f, 0))
		err = errors.Join(write(w), w.Flush(), f.Sync(), f.Close())
	}
	if err == nil {
		err = oserr.RetryInUse(func() error { return files.Rename(name+spareSuffix, name) })
		err = errors.Join(err, files.SyncDir(filepath.Dir(name)))
	}
	if err != nil {
		return fmt.Errorf("replica: writing %s: %w", name, err)
	}
	return nil
}
