package memfs

import (
	"errors"
	"io"
	"io/fs"
	"syscall"
)

var errNegativeOffset = errors.New("negative offset")

type file struct {
	fs         *FS
	node       *node
	name       string
	generation int
	closed     bool
}

// use locks the file system for an operation on the file. Call unlock, even after an error.
func (f *file) use(op string) (unlock func(), err error) {
	f.fs.mu.Lock()
	if f.closed || f.generation != f.fs.generation {
		err = f.error(op, fs.ErrClosed)
	}
	return f.fs.mu.Unlock, err
}

func (f *file) error(op string, err error) error { return pathError(op, f.name, err) }

// refuse returns the error of a read or write on a closed file. As in package os, an empty one succeeds.
func refuse(b []byte, err error) error {
	if len(b) == 0 {
		return nil
	}
	return err
}

// readFault returns the error of FS.ReadFault. As package os does, it leaves io.EOF unwrapped.
func (f *file) readFault(op string) error {
	if f.fs.ReadFault == nil {
		return nil
	}
	err := f.fs.ReadFault(f.name)
	if err == nil || err == io.EOF {
		return err
	}
	return f.error(op, err)
}

// ReadAt implements io.ReaderAt.
func (f *file) ReadAt(b []byte, offset int64) (int, error) {
	if offset < 0 {
		return 0, f.error("read", errNegativeOffset)
	}
	unlock, err := f.use("read")
	defer unlock()
	if err != nil {
		return 0, refuse(b, err)
	}
	n := f.node.content.get(offset, b)
	if err := f.readFault("read"); err != nil {
		clear(b[n/2 : n])
		return n / 2, err
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt implements io.WriterAt.
func (f *file) WriteAt(b []byte, offset int64) (int, error) {
	if offset < 0 {
		return 0, f.error("write", errNegativeOffset)
	}
	unlock, err := f.use("write")
	defer unlock()
	if err != nil {
		return 0, refuse(b, err)
	}
	done, fault := f.fs.begin(Write, f.name)
	if len(b) > 0 && !f.fs.hasSpace(f.node, offset+int64(len(b))) {
		done, fault = false, syscall.ENOSPC
	}
	if f.fs.off && !done {
		return 0, f.error("write", fault)
	}
	if !done {
		b = b[:len(b)/2]
	}
	if len(b) > 0 {
		f.node.add(write{time: f.fs.tick(), offset: offset, data: keep(b)})
	}
	if fault != nil {
		return len(b), f.error("write", fault)
	}
	return len(b), nil
}

// Sync implements raftlog.File. After an error, ReadAt still returns the written data, but a power
// failure removes them.
func (f *file) Sync() error { return f.BeginSync()() }

// BeginSync is like FS.BeginSyncDir. Closing the file does not stop a sync that has begun.
func (f *file) BeginSync() (finish func() error) {
	unlock, err := f.use("sync")
	defer unlock()
	if err != nil {
		return func() error { return err }
	}
	began := f.fs.clock
	return func() error { return f.finishSync(began) }
}

func (f *file) finishSync(began uint64) error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if f.generation != f.fs.generation {
		return f.error("sync", fs.ErrClosed)
	}
	if _, err := f.fs.begin(Sync, f.name); err != nil {
		if !f.fs.off {
			f.node.dropWrites(began)
		}
		return f.error("sync", err)
	}
	f.node.syncWrites(began)
	return nil
}

// Truncate shortens the file, or extends it with zeros. The change needs a sync. Fault is not called.
func (f *file) Truncate(size int64) error {
	unlock, err := f.use("truncate")
	defer unlock()
	switch {
	case err != nil:
		return err
	case size < 0:
		return f.error("truncate", syscall.EINVAL)
	case f.fs.off:
		return f.error("truncate", ErrPower)
	case !f.fs.hasSpace(f.node, size):
		return f.error("truncate", syscall.ENOSPC)
	}
	f.node.add(write{time: f.fs.tick(), offset: size, truncates: true})
	return nil
}

// Size implements raftlog.File.
func (f *file) Size() (int64, error) {
	unlock, err := f.use("stat")
	defer unlock()
	if err == nil {
		err = f.readFault("stat")
	}
	if err != nil {
		return 0, err
	}
	return f.node.content.size, nil
}

// Close implements io.Closer.
func (f *file) Close() error {
	unlock, err := f.use("close")
	defer unlock()
	if err == nil {
		f.node.open--
	}
	f.closed = true
	return err
}
