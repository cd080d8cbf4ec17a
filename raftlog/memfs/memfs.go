// Package memfs is a file system in memory, for logs in tests and simulators. It knows which data is
// durable. At a power failure, data that was not synced may be lost, in part and in any order. Operations
// can be made to fail, and the disk can be full.
package memfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/raft/raft/raftlog"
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
	// SeparateDirs makes SyncDir cover only the files directly in its directory, as on a real disk.
	// Otherwise it makes the names in all directories durable.
	SeparateDirs bool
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

	mu    sync.Mutex
	ops   int
	names map[string]*node
	// durable holds the files that survive a power failure, by name.
	durable map[string]*node
	// changes holds the unsynced changes of file names, which a power failure may undo.
	changes    []change
	locks      map[string]*lock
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

// The operations that change the disk.
const (
	Create  OpKind = "create"
	Write   OpKind = "write"
	Sync    OpKind = "sync"
	Rename  OpKind = "rename"
	Remove  OpKind = "remove"
	SyncDir OpKind = "sync directory"
)

// node holds the content of a file. The file's name is stored elsewhere, because it can change.
type node struct {
	content content
	durable content
	writes  []write // the writes since the last sync
	open    int     // how often the file is open
}

type write struct {
	offset int64
	data   []byte
}

// change holds the file names that one operation has changed, each with its new file. A nil file
// means that the name was removed.
type change map[string]*node

type lock struct {
	fs   *FS
	name string
}

// New returns an empty file system.
func New() *FS {
	return &FS{names: map[string]*node{}, durable: map[string]*node{}, locks: map[string]*lock{}}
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

// PowerFailure simulates a power loss and a reboot. It closes all open files and locks. Durable data
// survives. Each unsynced sector write and name change survives with the given probability. If rng is nil,
// none of them survives.
func (s *FS) PowerFailure(rng *rand.Rand, survives float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	left := func() bool { return rng != nil && rng.Float64() < survives }
	s.generation = s.generation + 1
	s.off = false
	clear(s.locks)
	for _, c := range s.changes {
		if left() {
			c.apply(s.durable)
		}
	}
	s.changes = nil
	s.names = map[string]*node{}
	for _, name := range slices.Sorted(maps.Keys(s.durable)) {
		n := s.durable[name]
		for _, w := range n.writes {
			for len(w.data) > 0 {
				size := min(int64(len(w.data)), sector-w.offset%sector)
				if left() {
					n.durable.put(w.offset, w.data[:size])
				}
				w.offset = w.offset + size
				w.data = w.data[size:]
			}
		}
		n.writes = nil
		n.content = n.durable.clone()
		n.open = 0
		s.names[name] = n
	}
}

// Kill simulates a process crash: it closes all open files and locks. No data is lost.
func (s *FS) Kill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.generation++
	clear(s.locks)
	for _, n := range s.names {
		n.open = 0
	}
}

// Clone returns a copy of the file system, without its locks and its fault injection hooks. Synced data is
// also synced in the copy, and unsynced data stays unsynced.
func (s *FS) Clone() *FS {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := New()
	c.Capacity = s.Capacity
	c.SeparateDirs = s.SeparateDirs
	c.Windows = s.Windows
	copies := map[*node]*node{nil: nil}
	clone := func(n *node) *node {
		if _, ok := copies[n]; !ok {
			copies[n] = &node{content: n.content.clone(), durable: n.durable.clone(), writes: slices.Clone(n.writes)}
		}
		return copies[n]
	}
	cloneAll := func(names map[string]*node) map[string]*node {
		res := map[string]*node{}
		for name, n := range names {
			res[name] = clone(n)
		}
		return res
	}
	c.names = cloneAll(s.names)
	c.durable = cloneAll(s.durable)
	for _, old := range s.changes {
		c.changes = append(c.changes, cloneAll(old))
	}
	return c
}

// Flip XORs one byte of a file with a mask, to imitate a failing disk. The change is durable.
func (s *FS) Flip(name string, offset int64, bits byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.names[filepath.Clean(name)]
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
	s.names[filepath.Clean(name)].cut(size)
}

func (n *node) cut(size int64) {
	n.content.cut(size)
	n.durable.cut(size)
	// No unsynced write may bring the lost part back.
	for i, w := range n.writes {
		n.writes[i].data = w.data[:min(int64(len(w.data)), max(0, size-w.offset))]
	}
	n.writes = slices.DeleteFunc(n.writes, func(w write) bool { return len(w.data) == 0 })
}

func (c change) apply(names map[string]*node) {
	for name, n := range c {
		if n == nil {
			delete(names, name)
		} else {
			names[name] = n
		}
	}
}

// isIn reports whether the change concerns a file directly in dir.
func (c change) isIn(dir string) bool {
	for name := range c {
		if filepath.Dir(name) == filepath.Clean(dir) {
			return true
		}
	}
	return false
}

// change performs an operation that changes the names of files.
func (s *FS) change(kind OpKind, name string, c change) error {
	done, err := s.begin(kind, name)
	if done {
		c.apply(s.names)
		s.changes = append(s.changes, c)
	}
	if err != nil {
		return &fs.PathError{Op: string(kind), Path: name, Err: err}
	}
	return nil
}

// MkdirAll implements raftlog.FS. It does nothing, because every directory exists.
func (s *FS) MkdirAll(string) error { return nil }

// List implements raftlog.FS. The names include those of directories that hold files.
func (s *FS) List(dir string) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkOpening(dir); err != nil {
		return nil, err
	}
	var names []string
	for name := range s.names {
		if rest, err := filepath.Rel(dir, name); err == nil && filepath.IsLocal(rest) {
			first, _, _ := strings.Cut(filepath.ToSlash(rest), "/")
			names = append(names, first)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// Open implements raftlog.FS.
func (s *FS) Open(name string, create bool) (raftlog.File, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name = filepath.Clean(name)
	if err := s.checkOpening(name); err != nil {
		return nil, err
	}
	n := s.names[name]
	if n == nil {
		if !create {
			return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
		}
		n = &node{}
		if err := s.change(Create, name, change{name: n}); err != nil {
			return nil, err
		}
	}
	n.open++
	return &file{fs: s, node: n, name: name, generation: s.generation}, nil
}

// Rename implements raftlog.FS.
func (s *FS) Rename(from, to string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	from, to = filepath.Clean(from), filepath.Clean(to)
	n := s.names[from]
	if n == nil {
		return &fs.PathError{Op: "rename", Path: from, Err: fs.ErrNotExist}
	}
	if err := s.checkClosed(Rename, from, to); err != nil {
		return err
	}
	return s.change(Rename, from, change{from: nil, to: n})
}

// Remove implements raftlog.FS.
func (s *FS) Remove(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	name = filepath.Clean(name)
	if s.names[name] == nil {
		return &fs.PathError{Op: "remove", Path: name, Err: fs.ErrNotExist}
	}
	if err := s.checkClosed(Remove, name); err != nil {
		return err
	}
	return s.change(Remove, name, change{name: nil})
}

// SyncDir implements raftlog.FS.
func (s *FS) SyncDir(dir string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkOpening(dir); err != nil {
		return err
	}
	if _, err := s.begin(SyncDir, dir); err != nil {
		return &fs.PathError{Op: "sync", Path: dir, Err: err}
	}
	var left []change
	for _, c := range s.changes {
		if s.SeparateDirs && !c.isIn(dir) {
			left = append(left, c)
		} else {
			c.apply(s.durable)
		}
	}
	s.changes = left
	return nil
}

// Lock implements raftlog.FS. It creates no file.
func (s *FS) Lock(name string) (io.Closer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkOpening(name); err != nil {
		return nil, err
	}
	if s.locks[name] != nil {
		return nil, fmt.Errorf("%w (%s)", raftlog.ErrLocked, name)
	}
	s.locks[name] = &lock{fs: s, name: name}
	return s.locks[name], nil
}

// Close releases the lock.
func (l *lock) Close() error {
	l.fs.mu.Lock()
	defer l.fs.mu.Unlock()
	if l.fs.locks[l.name] == l {
		delete(l.fs.locks, l.name)
	}
	return nil
}
