package program

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// sectorSize is the unit in which a disk writes, and in which it gives space to a file.
const sectorSize = 512

// diskOp is a change or a sync on a faultyFS.
type diskOp struct {
	kind memfs.OpKind
	// name is the present name of the file, or the new one of a rename. For the sync of a directory, it is the
	// name that has changed there last, or else that of the directory itself.
	name string
	// offset is that of a write.
	offset int64
	// needsSpace is set for a write that gives its file more sectors.
	needsSpace bool
}

// A saboteur decides which operations of a faultyFS fail.
type saboteur interface {
	// sabotage is called before each operation. It returns the error with which the operation must fail, or nil.
	sabotage(diskOp) error
	// syncFailed is called once a sync has dropped its data. It returns the error that the program gets.
	syncFailed(error) error
}

// faultyFS is the disk of one process, on which operations may fail. A failed write may store a part of its data.
// A failed sync of a file drops its data as Linux does: see memfs. Other failed operations have no effect.
type faultyFS struct {
	*memfs.FS
	saboteur saboteur

	mu sync.Mutex
	// names has the files that the process has opened. Their handles share the values, which follow renames.
	names map[string]*string
	// changed has the name that has changed last in each directory.
	changed map[string]string

	// syncing is held while the sync of a file ends, whose result is syncError.
	syncing   sync.Mutex
	syncError error
}

func newFaultyFS(files *memfs.FS, s saboteur) *faultyFS {
	d := &faultyFS{FS: files, saboteur: s, names: map[string]*string{}, changed: map[string]string{}}
	files.Fault = func(op memfs.Op) error {
		if op.Kind != memfs.Sync {
			return nil
		}
		return d.syncError
	}
	return d
}

// changeName performs a creation, a rename or a removal.
func (d *faultyFS) changeName(kind memfs.OpKind, name string, perform func() error) error {
	name = filepath.Clean(name)
	if err := d.saboteur.sabotage(diskOp{kind: kind, name: name}); err != nil {
		return &fs.PathError{Op: string(kind), Path: name, Err: err}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	err := perform()
	if err == nil {
		d.changed[filepath.Dir(name)] = name
	}
	return err
}

// isMissing is false for a directory that is only presumed.
func (d *faultyFS) isMissing(name string) bool {
	names, err := d.FS.List(filepath.Dir(filepath.Clean(name)))
	return err != nil || !slices.Contains(names, filepath.Base(name))
}

func (d *faultyFS) MkdirAll(dir string) error {
	if _, err := d.FS.List(dir); !errors.Is(err, fs.ErrNotExist) {
		return d.FS.MkdirAll(dir)
	}
	return d.changeName(memfs.Create, dir, func() error { return d.FS.MkdirAll(dir) })
}

func (d *faultyFS) Open(name string, create bool) (raftlog.File, error) {
	f, err := d.FS.Open(name, false)
	if create && errors.Is(err, fs.ErrNotExist) {
		err = d.changeName(memfs.Create, name, func() (err error) {
			f, err = d.FS.Open(name, true)
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if name = filepath.Clean(name); d.names[name] == nil {
		d.names[name] = new(name)
	}
	return faultyFile{memFile: f.(memFile), disk: d, name: d.names[name]}, nil
}

func (d *faultyFS) Rename(from, to string) error {
	from, to = filepath.Clean(from), filepath.Clean(to)
	if d.isMissing(from) {
		return d.FS.Rename(from, to)
	}
	return d.changeName(memfs.Rename, to, func() error {
		if err := d.FS.Rename(from, to); err != nil {
			return err
		}
		if name := d.names[from]; name != nil {
			delete(d.names, from)
			*name = to
			d.names[to] = name
		}
		return nil
	})
}

func (d *faultyFS) Remove(name string) error {
	if d.isMissing(name) {
		return d.FS.Remove(name)
	}
	return d.changeName(memfs.Remove, name, func() error { return d.FS.Remove(name) })
}

func (d *faultyFS) SyncDir(dir string) error { return d.BeginSyncDir(dir)() }

func (d *faultyFS) BeginSyncDir(dir string) (finish func() error) {
	op := diskOp{kind: memfs.SyncDir, name: filepath.Clean(dir)}
	d.mu.Lock()
	defer d.mu.Unlock()
	if name, found := d.changed[op.name]; found {
		op.name = name
	}
	complete := d.FS.BeginSyncDir(dir)
	return func() error {
		if err := d.saboteur.sabotage(op); err != nil {
			return &fs.PathError{Op: "sync", Path: dir, Err: err}
		}
		return complete()
	}
}

// opened returns the present names of the files that the process has opened.
func (d *faultyFS) opened() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.names))
}

// memFile is an open file of memfs.
type memFile interface {
	raftlog.File
	Truncate(size int64) error
	BeginSync() (finish func() error)
}

type faultyFile struct {
	memFile
	disk *faultyFS
	name *string
}

func (f faultyFile) op(kind memfs.OpKind) diskOp {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	return diskOp{kind: kind, name: *f.name}
}

func (f faultyFile) WriteAt(b []byte, offset int64) (int, error) {
	size, err := f.Size()
	if err != nil || offset < 0 || len(b) == 0 {
		return f.memFile.WriteAt(b, offset)
	}
	space := (size + sectorSize - 1) / sectorSize * sectorSize
	op := f.op(memfs.Write)
	op.offset = offset
	op.needsSpace = offset+int64(len(b)) > space
	if err = f.disk.saboteur.sabotage(op); err == nil {
		return f.memFile.WriteAt(b, offset)
	}
	end := min(offset+int64(len(b)/2), space)
	if end < size { // a program may rely on it that a sector is overwritten completely or not at all
		end -= end % sectorSize
	}
	n, _ := f.memFile.WriteAt(b[:max(0, end-offset)], offset)
	return n, &fs.PathError{Op: "write", Path: op.name, Err: err}
}

func (f faultyFile) Sync() error { return f.BeginSync()() }

func (f faultyFile) BeginSync() (finish func() error) {
	if _, err := f.Size(); err != nil { // it is closed
		return f.memFile.BeginSync()
	}
	complete := f.memFile.BeginSync()
	return func() error {
		fault := f.disk.saboteur.sabotage(f.op(memfs.Sync))
		err := f.disk.endSync(complete, fault)
		if fault != nil {
			return f.disk.saboteur.syncFailed(err)
		}
		return err
	}
}

func (d *faultyFS) endSync(complete func() error, fault error) error {
	d.syncing.Lock()
	defer d.syncing.Unlock()
	d.syncError = fault
	return complete()
}

// hasDroppedData reports whether any of the files has data that can be read, but that no sync would write.
func hasDroppedData(files *memfs.FS, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		copied := files.Clone()
		f, err := copied.Open(name, false)
		if err != nil {
			return false
		}
		_ = f.Sync() // a copy has no faults
		for dir := name; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			_ = copied.SyncDir(filepath.Dir(dir))
		}
		copied.PowerFailure(nil, 0)
		return !bytes.Equal(trimmedContent(copied, name), trimmedContent(files, name))
	})
}

// trimmedContent returns the bytes of a file without the zeros at its end, or nil if it is missing.
func trimmedContent(files *memfs.FS, name string) []byte {
	f, err := files.Open(name, false)
	if err != nil {
		return nil
	}
	defer f.Close()
	size, _ := f.Size()
	return bytes.TrimRight(readAt(f, 0, int(size)), "\x00")
}
