package program

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// newFiles returns the empty disk of a server. Below dir, a directory exists only if the program has created
// it, there or on the real disk. Elsewhere, an operator may have created any directory.
func newFiles(dir string) *memfs.FS {
	files := memfs.New()
	files.SeparateDirs = true
	files.DirExists = func(name string) bool {
		if !strings.HasPrefix(name, dir+string(filepath.Separator)) {
			return true
		}
		info, err := os.Stat(name)
		return err == nil && info.IsDir()
	}
	_ = files.MkdirAll(dir) // cannot fail on an empty disk
	return files
}

// disk is the raftlog.FS of one process. It knows which changes await a sync.
type disk struct {
	raftlog.FS
	beginSyncDir func(dir string) (finish func() error)
	// before is called before each change or sync. It may crash the process, or sleep.
	before func(memfs.OpKind)

	mu   sync.Mutex
	used bool
	// clock counts writes and syncs. synced is its value at the beginning of the latest finished sync of a file.
	clock, synced uint64
	// written has the time of the last write to each file that was not synced since.
	written map[string]uint64
	// renamed has the time of the last new name in each directory that was not synced since.
	renamed map[string]uint64
}

// medium is a memfs.FS or a faultyFS.
type medium interface {
	raftlog.FS
	BeginSyncDir(dir string) (finish func() error)
}

func newDisk(files medium, before func(memfs.OpKind)) *disk {
	return &disk{FS: files, beginSyncDir: files.BeginSyncDir, before: before, written: map[string]uint64{}, renamed: map[string]uint64{}}
}

// note advances the clock, and records an operation.
func (d *disk) note(record func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.clock++
	d.used = true
	record()
}

func (d *disk) isUsed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.used
}

func (d *disk) DiskClock() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.clock
}

func (d *disk) SyncedSince(clock uint64) (some, all bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	all = len(d.renamed) == 0
	for _, at := range d.written {
		all = all && at <= clock
	}
	return !d.used || d.synced > clock, all
}

// sync completes a sync that has just begun. It covers nothing that the program changes while before sleeps.
func (d *disk) sync(kind memfs.OpKind, name string, unsynced map[string]uint64, finish func() error) error {
	var began uint64
	d.note(func() { began = d.clock })
	d.before(kind)
	if err := finish(); err != nil {
		return err
	}
	d.note(func() {
		if kind == memfs.Sync {
			d.synced = max(d.synced, began)
		}
		if unsynced[name] < began {
			delete(unsynced, name)
		}
	})
	return nil
}

func (d *disk) MkdirAll(dir string) error {
	if _, err := d.FS.List(dir); errors.Is(err, fs.ErrNotExist) {
		d.before(memfs.Create)
	}
	return d.FS.MkdirAll(dir)
}

// Lock creates a missing file, as raftlog.OS does.
func (d *disk) Lock(name string) (io.Closer, error) {
	f, err := d.FS.Open(name, true)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return d.FS.Lock(name)
}

func (d *disk) Open(name string, create bool) (raftlog.File, error) {
	f, err := d.FS.Open(name, false)
	isNew := create && errors.Is(err, fs.ErrNotExist)
	if isNew {
		d.before(memfs.Create)
		f, err = d.FS.Open(name, true)
	}
	if err != nil {
		return nil, err
	}
	d.note(func() {
		if isNew {
			d.renamed[filepath.Dir(name)] = d.clock
		}
	})
	return file{File: f, disk: d, name: filepath.Clean(name)}, nil
}

func (d *disk) Rename(from, to string) error {
	d.before(memfs.Rename)
	d.note(func() { d.renamed[filepath.Dir(to)] = d.clock })
	return d.FS.Rename(from, to)
}

func (d *disk) Remove(name string) error {
	d.before(memfs.Remove)
	d.note(func() { delete(d.written, filepath.Clean(name)) })
	return d.FS.Remove(name)
}

func (d *disk) SyncDir(dir string) error {
	return d.sync(memfs.SyncDir, filepath.Clean(dir), d.renamed, d.beginSyncDir(dir))
}

type file struct {
	raftlog.File
	disk *disk
	name string
}

// truncation is an operation for which memfs has no kind.
const truncation memfs.OpKind = "truncate"

func (f file) beforeWrite(kind memfs.OpKind) {
	f.disk.before(kind)
	f.disk.note(func() { f.disk.written[f.name] = f.disk.clock })
}

func (f file) WriteAt(b []byte, offset int64) (int, error) {
	f.beforeWrite(memfs.Write)
	return f.File.WriteAt(b, offset)
}

func (f file) Sync() error {
	finish := f.File.(interface{ BeginSync() func() error }).BeginSync()
	return f.disk.sync(memfs.Sync, f.name, f.disk.written, finish)
}

// Truncate is no method of raftlog.File, but real files and those of memfs have it.
func (f file) Truncate(size int64) error {
	f.beforeWrite(truncation)
	return f.File.(interface{ Truncate(int64) error }).Truncate(size)
}
