package storage

import (
	"hash/crc32"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// stopFS is the file system that Pebble writes to. If Pebble saw a failed write, it would panic or
// report a fatal error while it holds locks, and could end the process. So stopFS does not return
// the error. It stores the failure, and blocks the goroutine: see failure.stopHere.
//
// stopFS returns only errors that Pebble can handle, such as those of reads, removals, locks and
// links. If a link fails, Pebble copies the file.
type stopFS struct {
	vfs.FS
	failure *failure
}

// check does nothing if err is nil. Otherwise it blocks the goroutine forever: see stopHere.
func (f *failure) check(what, path string, err error) {
	if err != nil {
		f.stopHere(what+" "+path, err)
	}
}

func (s *stopFS) Unwrap() vfs.FS { return s.FS }

func (s *stopFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasPrefix(s.PathBase(name), "marker.") {
		// A marker is a file that points to another file, which is usually new. Pebble creates both
		// before it syncs the directory. On some file systems, the marker could then survive a
		// crash without the other file, and the database could not be opened. So sync the directory
		// before the marker is created.
		dir := s.PathDir(name)
		s.failure.check("sync", dir, syncDirectory(s.FS, dir))
	}
	f, err := s.FS.Create(name, category)
	s.failure.check("create", name, err)
	if sumPath, ok := isManifest(s, name); ok {
		f = &manifestFile{File: f, fs: s.FS, sumPath: sumPath, hash: crc32.New(castagnoli)}
	}
	return &stopFile{f, name, s.failure}, nil
}

func (s *stopFS) Remove(name string) error {
	err := s.FS.Remove(name)
	if sumPath, ok := isManifest(s, name); ok && err == nil {
		err = s.FS.Remove(sumPath)
	}
	return err
}

func (s *stopFS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := s.FS.OpenReadWrite(name, category, opts...)
	s.failure.check("open", name, err)
	return &stopFile{f, name, s.failure}, nil
}

// GetDiskUsage replaces every error with vfs.ErrUnsupported. Pebble would treat any other error as
// a failed background job, which makes the store fail. That would be needless: Pebble uses the disk
// usage only to plan its compactions.
func (s *stopFS) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	usage, err := s.FS.GetDiskUsage(path)
	if err != nil {
		return vfs.DiskUsage{}, vfs.ErrUnsupported
	}
	return usage, nil
}

func (s *stopFS) OpenDir(name string) (vfs.File, error) {
	f, err := s.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &stopFile{f, name, s.failure}, nil
}

func (s *stopFS) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := s.FS.ReuseForWrite(oldname, newname, category)
	s.failure.check("reuse", oldname, err)
	return &stopFile{f, newname, s.failure}, nil
}

func (s *stopFS) Rename(oldname, newname string) error {
	err := s.FS.Rename(oldname, newname)
	s.failure.check("rename", oldname, err)
	return nil
}

// stopFile is an open file for writing, or a directory for syncing.
type stopFile struct {
	vfs.File
	name    string
	failure *failure
}

func (f *stopFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.failure.check("write", f.name, err)
	return n, nil
}

func (f *stopFile) WriteAt(p []byte, offset int64) (int, error) {
	n, err := f.File.WriteAt(p, offset)
	f.failure.check("write", f.name, err)
	return n, nil
}

func (f *stopFile) Preallocate(offset, length int64) error {
	err := f.File.Preallocate(offset, length)
	f.failure.check("allocate", f.name, err)
	return nil
}

func (f *stopFile) Sync() error {
	err := f.File.Sync()
	f.failure.check("sync", f.name, err)
	return nil
}

func (f *stopFile) SyncData() error {
	err := f.File.SyncData()
	f.failure.check("sync", f.name, err)
	return nil
}

func (f *stopFile) SyncTo(length int64) (bool, error) {
	full, err := f.File.SyncTo(length)
	f.failure.check("sync", f.name, err)
	return full, nil
}

func (f *stopFile) Close() error {
	err := f.File.Close()
	f.failure.check("close", f.name, err)
	return nil
}
