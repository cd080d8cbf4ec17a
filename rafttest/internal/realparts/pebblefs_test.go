package realparts

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/raft/raft/raftlog"
)

// pebbleFS puts Pebble on a simulated disk, such as Server.FS. It has no links.
type pebbleFS struct{ raftlog.FS }

func (p pebbleFS) open(name string, create bool) (vfs.File, error) {
	f, err := p.FS.Open(name, create)
	if err != nil {
		return nil, err
	}
	return &pebbleFile{File: f, name: name}, nil
}

func (p pebbleFS) Create(name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	if err := p.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return p.open(name, true)
}

func (p pebbleFS) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) {
	return p.open(name, false)
}

func (p pebbleFS) OpenReadWrite(name string, _ vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	return p.open(name, true)
}

func (p pebbleFS) OpenDir(name string) (vfs.File, error) {
	return &pebbleFile{File: directory{fs: p.FS, name: name}, name: name}, nil
}

func (p pebbleFS) ReuseForWrite(from, to string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	if err := p.Rename(from, to); err != nil {
		return nil, err
	}
	return p.open(to, false)
}

func (p pebbleFS) Stat(name string) (vfs.FileInfo, error) {
	f, err := p.open(name, false)
	if errors.Is(err, syscall.EISDIR) {
		return fileInfo{name: filepath.Base(name), isDir: true}, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Stat()
}

func (p pebbleFS) MkdirAll(dir string, _ fs.FileMode) error { return p.FS.MkdirAll(dir) }
func (pebbleFS) Link(_, _ string) error                     { return vfs.ErrUnsupported }
func (pebbleFS) RemoveAll(string) error                     { return vfs.ErrUnsupported }
func (pebbleFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{}, vfs.ErrUnsupported
}
func (pebbleFS) PathBase(path string) string     { return filepath.Base(path) }
func (pebbleFS) PathDir(path string) string      { return filepath.Dir(path) }
func (pebbleFS) PathJoin(parts ...string) string { return filepath.Join(parts...) }
func (pebbleFS) Unwrap() vfs.FS                  { return nil }

type pebbleFile struct {
	raftlog.File
	name   string
	offset int64
}

func (f *pebbleFile) Read(b []byte) (int, error) {
	n, err := f.ReadAt(b, f.offset)
	f.offset += int64(n)
	if n > 0 && err == io.EOF {
		return n, nil
	}
	return n, err
}

func (f *pebbleFile) Write(b []byte) (int, error) {
	n, err := f.WriteAt(b, f.offset)
	f.offset += int64(n)
	return n, err
}

func (f *pebbleFile) Stat() (vfs.FileInfo, error) {
	size, err := f.Size()
	return fileInfo{name: filepath.Base(f.name), size: size}, err
}

func (f *pebbleFile) SyncData() error                       { return f.Sync() }
func (*pebbleFile) SyncTo(int64) (fullSync bool, err error) { return false, nil }
func (*pebbleFile) Preallocate(_, _ int64) error            { return nil }
func (*pebbleFile) Prefetch(_, _ int64) error               { return nil }
func (*pebbleFile) Fd() uintptr                             { return vfs.InvalidFd }

// directory is an open directory, which Pebble only syncs and closes.
type directory struct {
	raftlog.File // nil
	fs           raftlog.FS
	name         string
}

func (d directory) Sync() error        { return d.fs.SyncDir(d.name) }
func (directory) Size() (int64, error) { return 0, nil }
func (directory) Close() error         { return nil }

type fileInfo struct {
	name  string
	size  int64
	isDir bool
}

func (i fileInfo) Name() string         { return i.name }
func (i fileInfo) Size() int64          { return i.size }
func (fileInfo) Mode() fs.FileMode      { return 0o600 }
func (fileInfo) ModTime() time.Time     { return time.Time{} }
func (i fileInfo) IsDir() bool          { return i.isDir }
func (fileInfo) Sys() any               { return nil }
func (fileInfo) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }
