package program

import (
	"bytes"
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/raft/raft/raftlog"
)

// ledger knows which write has put each byte into the files on Server.FS, and when it was synced. It misses what a
// process does while it crashes, so reconcile must come before any conclusion about a disk.
type ledger struct {
	mu sync.Mutex
	// clock counts writes and syncs.
	clock uint64
	disks map[*server]fileLedgers
	// kinds has the habits of all members. A kind is a file's name without its numbers.
	kinds map[string]*fileHabits
}

// fileLedgers has the files of a server by their present names.
type fileLedgers map[string]*fileLedger

type fileLedger struct {
	name, kind string
	// created identifies the file. renamed is 0 if it has its first name.
	created, renamed uint64
	// spans do not overlap, and are sorted by offset.
	spans []span
}

// span is the part of a write that is still in its file.
type span struct {
	offset int64
	data   []byte
	// written is the time of the write, and synced the end of its sync, or 0.
	written, synced uint64
	// promises is set if the member may have acknowledged a Ready on the strength of this write.
	promises bool
}

func (s span) end() int64 { return s.offset + int64(len(s.data)) }

// fileHabits says how a program writes one kind of file.
type fileHabits struct {
	// changes is set if a file was written after a sync or a rename.
	changes bool
	// offsets has the first few at which writes began, and longest is the size of the longest write.
	offsets []int64
	longest int
	// replaces is set if a write has replaced synced data at its own offset. repeats is set if a process has done so
	// without a small write to the start of any other file since its last write to this one.
	replaces, repeats bool
}

func (l *ledger) tick() uint64 {
	l.clock++
	return l.clock
}

func (l *ledger) habitsOf(f *fileLedger) *fileHabits {
	if l.kinds[f.kind] == nil {
		l.kinds[f.kind] = &fileHabits{}
	}
	return l.kinds[f.kind]
}

func (files fileLedgers) clone() fileLedgers {
	files = maps.Clone(files)
	for name, f := range files {
		files[name] = new(*f)
		files[name].spans = slices.Clone(f.spans)
	}
	return files
}

// reconcile forgets the files and spans that the disk does not have.
func (files fileLedgers) reconcile(disk raftlog.FS) {
	for name, f := range files {
		file, err := disk.Open(name, false)
		if err != nil {
			delete(files, name)
			continue
		}
		f.spans = slices.DeleteFunc(f.spans, func(s span) bool { return !bytes.Equal(readAt(file, s.offset, len(s.data)), s.data) })
		_ = file.Close() // it is in memory
	}
}

// readAt returns fewer bytes at the end of the file.
func readAt(f raftlog.File, offset int64, size int) []byte {
	b := make([]byte, size)
	n, _ := f.ReadAt(b, offset)
	return b[:n]
}

// erase forgets the bytes from one offset up to another.
func (f *fileLedger) erase(from, to int64) {
	i, _ := slices.BinarySearchFunc(f.spans, from+1, func(s span, end int64) int { return cmp.Compare(s.end(), end) })
	j, _ := slices.BinarySearchFunc(f.spans, to, func(s span, offset int64) int { return cmp.Compare(s.offset, offset) })
	if i >= j {
		return
	}
	var rests []span
	if left := f.spans[i]; left.offset < from {
		left.data = left.data[:from-left.offset]
		rests = append(rests, left)
	}
	if right := f.spans[j-1]; right.end() > to {
		right.data = right.data[to-right.offset:]
		right.offset = to
		rests = append(rests, right)
	}
	f.spans = slices.Replace(f.spans, i, j, rests...)
}

// find returns the place of the span that begins at an offset, or that it would have.
func (f *fileLedger) find(offset int64) (i int, found bool) {
	return slices.BinarySearchFunc(f.spans, offset, func(s span, offset int64) int { return cmp.Compare(s.offset, offset) })
}

func isSynced(s span) bool   { return s.synced != 0 }
func isUnsynced(s span) bool { return s.synced == 0 }

// ledgerFS is the Server.FS of a process, if bits may flip. It passes all calls on, and records them in the ledger.
type ledgerFS struct {
	raftlog.FS
	ledger *ledger
	server *server
	// isOver reports whether the process has crashed, and owes whether it may be saving a Ready that needs a sync.
	isOver, owes func() bool
	// lastSmall is the file whose start has had the last write of at most a sector.
	lastSmall *fileLedger
}

// serverFS returns the Server.FS of a process.
func (p *process) serverFS() raftlog.FS {
	s, r := p.server, p.server.run
	if r.ExtraFaults&FlippedBits == 0 {
		return p.disk
	}
	owes := func() bool {
		status := s.status()
		return p.hasStarted.Load() && status.Writing || !status.Watched() && p.api.Load() != nil
	}
	return r.ledger.record(p.disk, s, p.Crashed, owes)
}

// record begins the records of a new process. It cannot know what has become of the unsynced writes of the last one.
func (l *ledger) record(disk raftlog.FS, s *server, isOver, owes func() bool) *ledgerFS {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.disks == nil {
		l.disks = map[*server]fileLedgers{}
		l.kinds = map[string]*fileHabits{}
	}
	if l.disks[s] == nil {
		l.disks[s] = fileLedgers{}
	}
	for _, f := range l.disks[s] {
		f.spans = slices.DeleteFunc(f.spans, isUnsynced)
	}
	return &ledgerFS{FS: disk, ledger: l, server: s, isOver: isOver, owes: owes}
}

// update records an operation that is complete, and that the next process will see.
func (d *ledgerFS) update(change func(fileLedgers)) {
	d.ledger.mu.Lock()
	defer d.ledger.mu.Unlock()
	if !d.isOver() {
		change(d.ledger.disks[d.server])
	}
}

func (d *ledgerFS) place(files fileLedgers, f *fileLedger, name string) {
	f.name = name
	f.kind = varying.ReplaceAllString(d.server.relative(name), "*")
	files[name] = f
}

func (d *ledgerFS) Open(name string, create bool) (raftlog.File, error) {
	file, err := d.FS.Open(name, create)
	if err != nil {
		return nil, err
	}
	recorded := ledgerFile{File: file, disk: d}
	size, _ := file.Size()
	d.update(func(files fileLedgers) {
		name = filepath.Clean(name)
		if old := files[name]; old == nil || size == 0 && len(old.spans) > 0 {
			d.place(files, &fileLedger{created: d.ledger.tick()}, name)
		}
		recorded.fileLedger = files[name]
	})
	return recorded, nil
}

// Rename also moves the files below a directory.
func (d *ledgerFS) Rename(from, to string) error {
	if err := d.FS.Rename(from, to); err != nil {
		return err
	}
	from, to = filepath.Clean(from), filepath.Clean(to)
	d.update(func(files fileLedgers) {
		old := maps.Clone(files)
		delete(files, to)
		for name, f := range old {
			if rest, found := strings.CutPrefix(name, from); found && (rest == "" || rest[0] == filepath.Separator) {
				delete(files, name)
				f.renamed = d.ledger.tick()
				d.place(files, f, to+rest)
			}
		}
	})
	return nil
}

func (d *ledgerFS) Remove(name string) error {
	if err := d.FS.Remove(name); err != nil {
		return err
	}
	d.update(func(files fileLedgers) { delete(files, filepath.Clean(name)) })
	return nil
}

type ledgerFile struct {
	raftlog.File
	disk *ledgerFS
	// fileLedger is nil if the file was opened after the crash.
	*fileLedger
}

// WriteAt ignores a write that changes nothing, such as the one that the rule SyncAtStart asks for.
func (f ledgerFile) WriteAt(b []byte, offset int64) (int, error) {
	old := readAt(f.File, offset, len(b))
	promises := f.disk.owes()
	n, err := f.File.WriteAt(b, offset)
	if n > 0 && !bytes.Equal(old, b) {
		f.disk.update(func(fileLedgers) { f.add(span{offset: offset, data: b[:n], promises: promises}, old, err == nil) })
	}
	return n, err
}

// add takes a write, and the bytes that it has replaced. Zeros are free space, and so make no span.
func (f ledgerFile) add(s span, old []byte, isWhole bool) {
	if !isWhole || bytes.Count(s.data, []byte{0}) == len(s.data) {
		f.erase(s.offset, s.end())
		return
	}
	f.learnHabits(s, old)
	f.erase(s.offset, s.end())
	s.data = bytes.Clone(s.data)
	s.written = f.disk.ledger.tick()
	i, _ := f.find(s.offset)
	f.spans = slices.Insert(f.spans, i, s)
}

func (f ledgerFile) learnHabits(s span, old []byte) {
	h := f.disk.ledger.habitsOf(f.fileLedger)
	h.changes = h.changes || f.renamed != 0 || slices.ContainsFunc(f.spans, isSynced)
	h.longest = max(h.longest, len(s.data))
	if len(h.offsets) <= maxSlots && !slices.Contains(h.offsets, s.offset) {
		h.offsets = append(h.offsets, s.offset)
	}
	if i, found := f.find(s.offset); found && isSynced(f.spans[i]) && !bytes.HasPrefix(s.data, bytes.TrimRight(old, "\x00")) {
		h.replaces = true
		h.repeats = h.repeats || f.disk.lastSmall == f.fileLedger
	}
	if s.offset == 0 && len(s.data) <= sectorSize {
		f.disk.lastSmall = f.fileLedger
	}
}

func (f ledgerFile) Sync() error {
	var began uint64
	f.disk.update(func(fileLedgers) { began = f.disk.ledger.tick() })
	err := f.File.Sync()
	f.disk.update(func(fileLedgers) {
		if err != nil {
			f.spans = slices.DeleteFunc(f.spans, isUnsynced)
		}
		now := f.disk.ledger.tick()
		for i, s := range f.spans {
			if isUnsynced(s) && s.written < began {
				f.spans[i].synced = now
			}
		}
	})
	return err
}

func (f ledgerFile) Truncate(size int64) error {
	if err := f.File.(interface{ Truncate(int64) error }).Truncate(size); err != nil {
		return err
	}
	f.disk.update(func(fileLedgers) { f.erase(size, 1<<62) })
	return nil
}
