// Package memfs is a file system in memory, for logs in tests and simulators. It knows which data is
// durable. At a power failure, data that was not synced may be lost, in part and in any order. Operations
// can be made to fail, and the disk can be full.
//
// # After a power failure
//
// A sync covers the changes that were made before it began. Each of the others may survive or not:
//
//   - Each sector of a write, and each truncation.
//   - The size that a write gave to a file, even without the data. The file then has zeros there.
//   - Each creation, rename or removal, as a whole. Changes of the same name keep their order. A file
//     never gets two names, and a rename never loses a file that had a durable name.
//
// # Directories
//
// A new FS cannot know which directories an operator would have made. So it presumes that a directory
// exists, and that its whole path is durable, if a program lists it, syncs it or creates a file in it. List
// shows such a directory only while it holds files. MkdirAll of a directory that was never used creates it,
// and presumes its parents. Set [FS.DirExists] to replace these guesses.
//
// A removed directory is freed once its removal is durable. The FS keeps its path, so as not to presume it
// again, unless DirExists returns false for it. Without DirExists, removing a directory that was only listed
// or synced withdraws the guess: nothing is kept, and it may be presumed again.
package memfs

import (
	"errors"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"sync"
)

// sector is the unit in which a disk writes. A sector is written completely or not at all.
const sector = 512

// FS is a file system in memory. It implements raftlog.FS. If a test makes the same calls again, it
// gets the same results.
type FS struct {
	// Fault, if set, is called before each operation. If it returns an error, the operation fails;
	// a failed write still stores the first half of its data. Returning ErrPower simulates a power loss
	// during the operation: all later operations fail until PowerFailure is called. Do not change Fault
	// while the FS is in use.
	Fault func(op Op) error
	// Capacity is the number of bytes that all files together may have. 0 means no limit.
	Capacity int64
	// SeparateDirs makes SyncDir cover only the names directly in its directory, as on a real disk. So a
	// new directory needs a sync of its parent. Otherwise SyncDir makes the names in all directories
	// durable, and a new directory is durable at once.
	SeparateDirs bool
	// DirExists, if set, reports whether a directory exists that the FS has neither created nor removed.
	// It gets a clean path, and must not call the FS. Without it, the FS guesses: see the package's
	// documentation. Do not change DirExists while the FS is in use.
	DirExists func(dir string) bool
	// Windows makes the FS refuse to rename, replace or remove a file that is open, as Windows does
	// with files that package os has opened. The error is syscall.EBUSY, and Fault is not called.
	Windows bool
	// OpenFault, if set, is called before each operation that needs a file descriptor: Open, List,
	// SyncDir and Lock. If it returns an error, such as syscall.EMFILE, the operation fails without
	// an effect, and Fault is not called. Do not change OpenFault while the FS is in use.
	OpenFault func(name string) error
	// ReadFault, if set, is called before each ReadAt and Size. If it returns an error, the call fails; a
	// failed ReadAt still returns the first half of its data. Return io.EOF to simulate a short read. Do not
	// change ReadFault while the FS is in use.
	ReadFault func(name string) error

	mu  sync.Mutex
	ops int
	// clock counts the changes of files and directories, so that a sync knows which came before it.
	clock uint64
	// top holds the directories at which paths begin, such as "/" and ".".
	top *node
	// tracked holds the paths at which a directory was created or removed. None is presumed there.
	// See markGone for the exception.
	tracked    map[string]bool
	unsynced   journal
	locks      []*lock
	generation int  // counts calls of PowerFailure and Kill, which close all open files
	off        bool // Fault has returned ErrPower
}

// ErrPower is the error that an FS.Fault hook returns to simulate a power loss.
var ErrPower = errors.New("memfs: simulated power failure")

// Op describes an operation that changes the simulated disk, such as a write or a sync. It is passed to
// the FS.Fault hook, which decides whether the operation fails.
type Op struct {
	// Number is 1 for the first operation of an FS, 2 for the next, and so on.
	Number int
	Kind   OpKind
	Name   string
}

// OpKind is the kind of an operation.
type OpKind string

// The operations that change the disk. They do not include truncations, or the creation and removal of
// directories.
const (
	Create  OpKind = "create"
	Write   OpKind = "write"
	Sync    OpKind = "sync"
	Rename  OpKind = "rename"
	Remove  OpKind = "remove"
	SyncDir OpKind = "sync directory"
)

// New returns an empty file system.
func New() *FS {
	return &FS{top: newDir(), tracked: map[string]bool{}, unsynced: newJournal()}
}

// Ops returns the number of operations so far.
func (s *FS) Ops() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ops
}

// begin counts an operation and returns the error of Fault. The result done tells the caller to
// perform the operation. It is true if there is no error, and also if Fault returns ErrPower: the
// power goes off during the operation, so the operation's effect may survive.
func (s *FS) begin(kind OpKind, name string) (done bool, err error) {
	if s.off {
		return false, ErrPower
	}
	s.ops++
	if s.Fault != nil {
		err = s.Fault(Op{Number: s.ops, Kind: kind, Name: name})
	}
	s.off = errors.Is(err, ErrPower)
	return err == nil || s.off, err
}

// tick returns the time of a new change.
func (s *FS) tick() uint64 {
	s.clock++
	return s.clock
}

// hasSpace reports whether a file may grow to the given size.
func (s *FS) hasSpace(n *node, size int64) bool {
	grown := size - n.content.size
	return s.Capacity <= 0 || grown <= 0 || s.top.totalSize()+grown <= s.Capacity
}

// PowerFailure simulates a power loss and a reboot. It closes all open files and locks. Durable data
// survives. Each unsynced sector write, change of size and name change survives with the given probability.
// So do the earlier name changes that a surviving one depends on. If rng is nil, none of them survives.
func (s *FS) PowerFailure(rng *rand.Rand, survives float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	left := func() bool { return rng != nil && rng.Float64() < survives }
	s.unsynced.commitIf(func(uint64) bool { return left() })
	s.unsynced = newJournal()
	s.top.losePower(left)
	s.off = false
	s.closeAll()
}

// Kill simulates a process crash: it closes all open files and locks. No data is lost.
func (s *FS) Kill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeAll()
}

func (s *FS) closeAll() {
	s.generation++
	s.locks = nil
	s.top.closeAll()
}

// Clone returns a copy of the file system, without its locks and its fault injection hooks. Synced data is
// also synced in the copy, and unsynced data stays unsynced.
func (s *FS) Clone() *FS {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := New()
	c.Capacity = s.Capacity
	c.SeparateDirs = s.SeparateDirs
	c.DirExists = s.DirExists
	c.Windows = s.Windows
	c.clock = s.clock
	c.tracked = maps.Clone(s.tracked)
	copies := copies{}
	c.top = copies.node(s.top)
	for _, time := range s.unsynced.times() {
		c.unsynced.add(copies.change(s.unsynced.byTime[time]))
	}
	return c
}

// Flip XORs one byte of a file with a mask, to imitate a failing disk. The change is durable.
func (s *FS) Flip(name string, offset int64, bits byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.mustFind(name)
	n.content.flip(offset, bits)
	if offset < n.durable.size {
		n.durable.flip(offset, bits)
	}
}

// Truncate cuts a file to at most size bytes, to imitate a failing file system or a careless
// operator. The change is durable. The file must exist.
func (s *FS) Truncate(name string, size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mustFind(name).cut(max(0, size))
}

func (s *FS) mustFind(name string) *node {
	n, err := s.find(filepath.Clean(name), false)
	if err != nil {
		panic(pathError("memfs: find", name, err))
	}
	return n
}
