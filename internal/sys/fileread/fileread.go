// Package fileread reads files so that a failed read cannot be mistaken for a file that is cut short. Only bytes
// that were read show damage, and only the size of a file shows where it ends.
package fileread

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// File is an open file.
type File interface {
	io.ReaderAt
	// Size returns the size in bytes.
	Size() (int64, error)
}

// ErrFailed says that a read has failed. The data may be intact.
var ErrFailed = errors.New("reading a file failed; check the disk, and try again")

var errShort = errors.New("short read: the operating system returned fewer bytes than the file contains")

// attempts is the number of times that At tries a read. Unlike a sync, a read is safe to repeat.
const attempts = 3

// At fills b with the bytes at this offset. It returns fewer without an error only if the file ends there.
// Each error matches ErrFailed, and never io.EOF or io.ErrUnexpectedEOF.
func At(f File, b []byte, offset int64) (n int, err error) {
	for range attempts {
		n, err = once(f, b, offset)
		if err == nil {
			return n, nil
		}
		if errors.Is(err, fs.ErrClosed) {
			break
		}
	}
	if isEnd(err) {
		err = errShort
	}
	// An error of the operating system already has the path.
	if named, ok := f.(interface{ Name() string }); ok && errors.Is(err, errShort) {
		err = fmt.Errorf("%w (%s)", err, named.Name())
	}
	return 0, Failed(err)
}

// Failed returns an error that matches ErrFailed and its cause.
func Failed(cause error) error {
	return fmt.Errorf("%w: %w; to try again, restart the member if it has stopped, or else repeat the call", ErrFailed, cause)
}

func once(f File, b []byte, offset int64) (int, error) {
	n, err := f.ReadAt(b, offset)
	switch {
	case err != nil && !isEnd(err):
		return 0, err
	case n == len(b):
		return n, nil
	}
	size, err := f.Size()
	if err == nil && offset+int64(n) < size {
		err = errShort
	}
	return n, err
}

func isEnd(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

// Section returns a reader for the first bytes of a file. It reads with At.
func Section(f File, size int64) *io.SectionReader { return io.NewSectionReader(readerAt{f}, 0, size) }

type readerAt struct{ file File }

func (r readerAt) ReadAt(b []byte, offset int64) (int, error) {
	n, err := At(r.file, b, offset)
	if err == nil && n < len(b) {
		err = io.EOF
	}
	return n, err
}
