package program

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// disk is the raftlog.FS of one process. It knows which changes await a sync.
type disk struct {
	raftlog.FS
	// before is called before each change or sync. It may crash the process, or sleep.
	before func(memfs.OpKind)

	mu   sync.Mutex
	used bool
	// clock counts writes and syncs. synced is its value at the last sync of a file.
	clock, synced uint64
	// written has the time of the last write to each file that was not synced since.
	written map[string]uint64
	// renamed has the directories with new names that were not synced since.
	renamed map[string]bool
}

func newDisk(files *memfs.FS, before func(memfs.OpKind)) *disk {
	return &disk{FS: files, before: before, written: map[string]uint64{}, renamed: map[string]bool{}}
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
			d.renamed[filepath.Dir(name)] = true
		}
	})
	return file{File: f, disk: d, name: name}, nil
}

func (d *disk) Rename(from, to string) error {
	d.before(memfs.Rename)
	d.note(func() { d.renamed[filepath.Dir(to)] = true })
	return d.FS.Rename(from, to)
}

func (d *disk) Remove(name string) error {
	d.before(memfs.Remove)
	d.note(func() { delete(d.written, name) })
	return d.FS.Remove(name)
}

func (d *disk) SyncDir(dir string) error {
	d.before(memfs.SyncDir)
	d.note(func() { delete(d.renamed, filepath.Clean(dir)) })
	return d.FS.SyncDir(dir)
}

type file struct {
	raftlog.File
	disk *disk
	name string
}

func (f file) WriteAt(b []byte, offset int64) (int, error) {
	f.disk.before(memfs.Write)
	f.disk.note(func() { f.disk.written[f.name] = f.disk.clock })
	return f.File.WriteAt(b, offset)
}

func (f file) Sync() error {
	f.disk.before(memfs.Sync)
	f.disk.note(func() {
		f.disk.synced = f.disk.clock
		delete(f.disk.written, f.name)
	})
	return f.File.Sync()
}

// Truncate is no method of raftlog.File, but real files and those of memfs have it.
func (f file) Truncate(size int64) error {
	f.disk.before(memfs.Write)
	return f.File.(interface{ Truncate(int64) error }).Truncate(size)
}
