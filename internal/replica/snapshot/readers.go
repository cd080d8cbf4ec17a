package snapshot

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/raft/raft/internal/sys/fileread"
	"github.com/raft/raft/internal/sys/oserr"
)

// Windows neither deletes nor replaces a file that is open. So a Dir knows its readers. It deletes a
// file when the last one is done, and ends the transfers of a file that it must replace.

// File is an open snapshot file. Reading starts at its first byte.
type File struct {
	*io.SectionReader
	dir    *Dir
	name   string
	handle io.Closer
	served bool // another host receives the file
	// unwanted: the file could not be deleted, because it is open. Dir.mu guards this field.
	unwanted bool
}

// Open opens a file for reading.
func (d *Dir) Open(name string) (*File, error) { return d.open(&File{name: name}) }

func (d *Dir) open(file *File) (*File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, err := d.fs.Open(file.name, false)
	if err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	size, err := f.Size()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("replica: %w", err), f.Close())
	}
	file.SectionReader = fileread.Section(f, size)
	file.dir = d
	file.handle = f
	d.readers = append(d.readers, file)
	return file, nil
}

// descriptorPause is the time between two attempts to open a file while no descriptor is free.
const descriptorPause = 100 * time.Millisecond

// openPatiently is like Open, but waits for a free descriptor until `stopped` returns an error.
func (d *Dir) openPatiently(name string, stopped func() error) (*File, error) {
	for first := true; ; first = false {
		f, err := d.Open(name)
		if !oserr.NoDescriptors(err) {
			return f, err
		}
		if why := stopped(); why != nil {
			return nil, errors.Join(why, err)
		}
		if first && d.logger != nil {
			d.logger.Error("out of file descriptors: waiting for a free file descriptor to restore a snapshot", "err", err)
		}
		time.Sleep(descriptorPause)
	}
}

// Close implements io.Closer.
func (f *File) Close() error {
	d := f.dir
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.closeReader(f)
	if f.unwanted {
		f.unwanted = false
		_ = d.remove(f.name) // the next KeepOnly tries again, and reports an error
	}
	return err
}

// closeReader closes a file unless it is closed. The caller holds d.mu.
func (d *Dir) closeReader(f *File) error {
	i := slices.Index(d.readers, f)
	if i < 0 {
		return nil
	}
	d.readers = slices.Delete(d.readers, i, i+1)
	return f.handle.Close()
}

// remove deletes a file, now or when its readers are done. The caller holds d.mu.
func (d *Dir) remove(name string) error {
	d.unpinFile(name)
	err := d.fs.Remove(name)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if i := slices.IndexFunc(d.readers, func(f *File) bool { return f.name == name }); i >= 0 {
		d.readers[i].unwanted = true
		return nil
	}
	return fmt.Errorf("replica: %w", err)
}

// rename renames a file. If transfers keep it from replacing another one, it ends them. Their
// receivers connect again, and get the new file. The caller holds d.mu.
func (d *Dir) rename(from, to string) error {
	err := d.fs.Rename(from, to)
	if !oserr.InUse(err) {
		return err
	}
	for _, f := range slices.Clone(d.readers) {
		if f.served && f.name == to {
			f.unwanted = false   // the name gets a new file
			_ = d.closeReader(f) // the file was only read
		}
	}
	return d.fs.Rename(from, to)
}
