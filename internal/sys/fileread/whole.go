package fileread

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// MaxMetadata limits the bytes of a file that is read at once, such as the identity of a member. It is far above what
// any release writes, and only keeps a wrong file out of the memory.
const MaxMetadata = 256 << 20

// ErrTooLarge says that an input exceeds the limit of its reader.
var ErrTooLarge = errors.New("the input is larger than the limit")

// TooLarge returns an error that matches ErrTooLarge. size is 0 if it is not known, as for a pipe.
func TooLarge(name string, size, limit int64) error {
	err := fmt.Errorf("%s: %w of %.4g MiB", name, ErrTooLarge, float64(limit)/(1<<20))
	if size > 0 {
		err = fmt.Errorf("%w: it has %d bytes", err, size)
	}
	return err
}

// Whole returns the content of a file of at most MaxMetadata bytes.
func Whole(f File, name string) ([]byte, error) {
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > MaxMetadata {
		return nil, TooLarge(name, size, MaxMetadata)
	}
	data := make([]byte, size)
	n, err := Section(f, size).ReadAt(data, 0)
	if err == io.EOF { // the file is empty, or has shrunk
		err = nil
	}
	return data[:n], err
}

// WholeAt is Whole for a file of the operating system.
func WholeAt(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return Whole(osFile{f}, path)
}

type osFile struct{ *os.File }

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
