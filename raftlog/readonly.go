package raftlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

var errReadOnly = errors.New("raftlog: cannot write: the log was opened with Options.ReadOnly")

// readWhole finds the same records as Open would. It leaves an interrupted write in its file.
func (l *Log) readWhole() error {
	numbers, _, err := l.list()
	if err != nil {
		return err
	}
	return l.recover(numbers)
}

func openReadOnly(dir string, opts Options, read func(*Log) error) (*Log, error) {
	if _, real := opts.FS.(osFS); real {
		opts.FS = osFS{readOnly: true}
	}
	return lockAndLoad(dir, opts, func(l *Log) error {
		l.err = errReadOnly
		return read(l)
	})
}

func lockForReading(name string) (io.Closer, error) {
	lock, err := lockShared(name)
	if errors.Is(err, fs.ErrNotExist) {
		return missingLock(name), nil
	}
	return lock, err
}

// missingLock is the name of a lock file that a copy of the directory lacks. A reader must not create it, and so
// cannot keep a writer out.
type missingLock string

// Close fails if a writer has come.
func (name missingLock) Close() error {
	if _, err := os.Stat(string(name)); err == nil {
		return fmt.Errorf("%w: a writer opened the log while it was being read: close the writer, and read the log again (%s)", ErrLocked, name)
	}
	return nil
}
