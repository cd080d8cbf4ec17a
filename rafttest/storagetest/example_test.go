package storagetest_test

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/storagetest"
)

// adapter connects a store to storagetest. Here the store is a raftlog, on a disk in memory.
type adapter struct {
	raft.Storage
	log  *raftlog.Log
	disk *disk
}

// These lines catch a misspelled method, for which Run would only skip checks.
var (
	_ storagetest.PowerLoser = adapter{}
	_ storagetest.StepFailer = adapter{}
)

var (
	errCrashed = errors.New("the process has crashed")
	errDisk    = errors.New("the disk has failed")
)

// open opens the store as the program does at start.
func open(fs *memfs.FS) (storagetest.Store, error) {
	fs.Fault = nil
	d := &disk{FS: fs}
	log, err := raftlog.Open("data", raftlog.Options{FS: d, FileSize: 64 << 10, Synchronous: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	return adapter{Storage: log.Group(1), log: log, disk: d}, nil
}

func (a adapter) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	return a.write(func(b *raftlog.Batch) error { return b.Save(a.log.Group(1), snap, entries, hs) })
}

func (a adapter) CreateSnapshot(i uint64, cs *raftpb.ConfState) error {
	return a.write(func(b *raftlog.Batch) error { return b.CreateSnapshot(a.log.Group(1), i, cs, []byte("state")) })
}

func (a adapter) Compact(i uint64) error {
	return a.write(func(b *raftlog.Batch) error { return b.Compact(a.log.Group(1), i) })
}

func (a adapter) write(fill func(*raftlog.Batch) error) error {
	var b raftlog.Batch
	if err := fill(&b); err != nil {
		return err
	}
	return a.log.Write(&b)
}

func (a adapter) Close() error { return a.log.Close() }

func (a adapter) Reopen() (storagetest.Store, error) {
	a.disk.Kill()
	return open(a.disk.FS)
}

func (a adapter) Restart() (storagetest.Store, error) { return a.Reopen() }

func (a adapter) LosePower() (storagetest.Store, error) {
	a.disk.PowerFailure(nil, 0)
	return open(a.disk.FS)
}

func (a adapter) SaveUnsynced(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	a.disk.crashAtSync = true
	if err := a.Save(snap, entries, hs); !errors.Is(err, errCrashed) {
		return err
	}
	return nil
}

func (a adapter) FailAfter(n int) { a.failIf(func(step int) bool { return step >= n }) }

func (a adapter) FailOnly(n int) { a.failIf(func(step int) bool { return step == n }) }

// failIf numbers the next steps from 0.
func (a adapter) failIf(fails func(step int) bool) {
	next := a.disk.Ops() + 1
	a.disk.Fault = func(op memfs.Op) error {
		if fails(op.Number - next) {
			return errDisk
		}
		return nil
	}
}

// disk can end a write before its sync. You do not need it if your store can save without a sync.
type disk struct {
	*memfs.FS
	crashAtSync bool
}

func (d *disk) Open(name string, create bool) (raftlog.File, error) {
	f, err := d.FS.Open(name, create)
	if err != nil {
		return nil, err
	}
	return file{File: f, disk: d}, nil
}

type file struct {
	raftlog.File
	disk *disk
}

func (f file) Sync() error {
	if f.disk.crashAtSync {
		return errCrashed
	}
	return f.File.Sync()
}

func testStorage(t *testing.T) {
	storagetest.Run(t, func(t *testing.T) storagetest.Store {
		s, err := open(memfs.New())
		if err != nil {
			t.Fatal(err)
		}
		return s
	})
}

// This adapter implements all optional interfaces, so Run skips no check.
func Example() {
	_ = testStorage // In your own package, name it TestStorage.
}
