package archive

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
)

// mostAbandoned limits the threads that a hanging mount holds.
const mostAbandoned = 256

var errMountHangs = errors.New("too many file operations on the archive directory are hanging: check its mount")

// caller makes calls of the file system, which no context can interrupt.
type caller struct{ abandoned atomic.Int32 }

// call returns when f has returned, or ctx has ended. In that case, `undo` follows a late success. It may be nil.
// After an error, do not use what f writes.
func (c *caller) call(ctx context.Context, f func() error, undo func()) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if c.abandoned.Load() >= mostAbandoned {
		return errMountHangs
	}
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	c.abandoned.Add(1)
	go func() {
		defer c.abandoned.Add(-1)
		if err := <-done; err == nil && undo != nil {
			undo()
		}
	}()
	return ctx.Err()
}

// openFile is a file whose methods return when a context ends.
type openFile struct {
	ctx    context.Context
	caller *caller
	file   *os.File
	// buffer keeps an abandoned read away from the memory of its caller.
	buffer []byte
}

func (f *openFile) Read(b []byte) (int, error) {
	if len(f.buffer) < len(b) {
		f.buffer = make([]byte, len(b))
	}
	buffer := f.buffer[:len(b)]
	var n int
	err := f.caller.call(f.ctx, func() (err error) {
		n, err = f.file.Read(buffer)
		return err
	}, nil)
	if err != nil {
		return 0, err
	}
	return copy(b, buffer[:n]), nil
}

func (f *openFile) Close() error {
	done := make(chan error, 1)
	go func() { done <- f.file.Close() }()
	select {
	case err := <-done:
		return err
	case <-f.ctx.Done():
		return nil // it was only read
	}
}
