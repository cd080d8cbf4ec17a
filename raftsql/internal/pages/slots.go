package pages

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"

	"github.com/raft/raft/raftlog"
)

// slot is the place of a block: the number of a segment, counted from 1, and a position in it.
type slot uint32

const (
	positionBits   = 16
	segmentPattern = "blocks-%d"
)

func slotAt(segment, position int) slot { return slot(segment<<positionBits | position) }

func (s slot) segment() int  { return int(s >> positionBits) }
func (s slot) position() int { return int(s % (1 << positionBits)) }

func segmentName(number int) string { return fmt.Sprintf(segmentPattern, number) }

// capacity is n MiB for segment n, up to 256. So a small database gives space back, and a large one needs few files.
func capacity(number int) int { return min(number*(1<<20/BlockSize), 1<<positionBits) }

// use says who needs a slot. It is 0 for a free one.
type use byte

const (
	byView use = 1 << iota
	// byCheckpoint marks the slots of each checkpoint that a crash could leave.
	byCheckpoint
	// byOpen marks the slots that Open has found, but not in the checkpoint. That may be missing, or an older one.
	byOpen
)

// segment is a file with slots.
type segment struct {
	file     raftlog.File
	used     []use // for each slot that the file has
	unsynced bool
}

// slots are all segments. Except for read, its methods need the mutex of the store.
type slots struct {
	disk Disk
	// mu guards the slice against readers.
	mu       sync.RWMutex
	segments []*segment // by number; nil if there is no file
	// No slot of a file is free before this place.
	nextSegment, nextPosition int
	// kept counts the slots of Views at the last sweep, and taken those since. stale counts those that only a checkpoint needed.
	kept, taken, stale int
}

func (s *slots) get(number int) *segment {
	if number < len(s.segments) {
		return s.segments[number]
	}
	return nil
}

func (s *slots) set(number int, g *segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.segments) <= number {
		s.segments = append(s.segments, nil)
	}
	s.segments[number] = g
}

func (s *slots) open(number int) error {
	file, err := s.disk.FS.Open(filepath.Join(s.disk.Dir, segmentName(number)), true)
	if err != nil {
		return err
	}
	size, err := file.Size()
	s.set(number, &segment{file: file, used: make([]use, min(size/BlockSize, int64(capacity(number))))})
	return err
}

func (s *slots) has(at slot) bool {
	g := s.get(at.segment())
	return g != nil && at.position() < len(g.used)
}

func (s *slots) read(at slot, to *content) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	g := s.get(at.segment())
	if g == nil {
		return fs.ErrClosed
	}
	if n, err := g.file.ReadAt(to[:], int64(at.position())*BlockSize); n < BlockSize {
		return err
	}
	return nil
}

// firstFree returns the first free slot that a file already has, or 0.
func (s *slots) firstFree() slot {
	for ; s.nextSegment < len(s.segments); s.nextSegment, s.nextPosition = s.nextSegment+1, 0 {
		g := s.segments[s.nextSegment]
		if g == nil || s.nextPosition >= len(g.used) {
			continue
		}
		if i := slices.Index(g.used[s.nextPosition:], 0); i >= 0 {
			s.nextPosition += i
			return slotAt(s.nextSegment, s.nextPosition)
		}
	}
	return 0
}

// firstNew returns the first slot by which a file can grow.
func (s *slots) firstNew() (slot, error) {
	for number := 1; ; number++ {
		if s.get(number) == nil {
			if err := s.open(number); err != nil {
				return 0, err
			}
		}
		if has := len(s.get(number).used); has < capacity(number) {
			return slotAt(number, has), nil
		}
	}
}

// write takes room from the disk only if no slot is free.
func (s *slots) write(data *content) (at slot, err error) {
	at = s.firstFree()
	if at == 0 {
		at, err = s.firstNew()
	}
	if err != nil {
		return 0, err
	}
	g := s.get(at.segment())
	if _, err := g.file.WriteAt(data[:], int64(at.position())*BlockSize); err != nil {
		return 0, err
	}
	if at.position() == len(g.used) {
		g.used = append(g.used, 0)
	}
	g.used[at.position()], g.unsynced = byView, true
	s.taken++
	return at, nil
}

// needSweep keeps the cost of sweeps in step with that of the writes.
func (s *slots) needSweep() bool { return s.taken > s.kept/256 }

// files yields the segments that exist, with their numbers.
func (s *slots) files(yield func(int, *segment) bool) {
	for number, g := range s.segments {
		if g != nil && !yield(number, g) {
			return
		}
	}
}

// markStored marks the slots of those blocks that are on disk.
func (s *slots) markStored(blocks []*block, u use) {
	for _, b := range blocks {
		if b != nil && b.data.Load() == nil {
			at := b.slot()
			s.segments[at.segment()].used[at.position()] |= u
		}
	}
}

func (s *slots) markFree(u use) {
	for _, g := range s.files {
		for i := range g.used {
			g.used[i] = cmp.Or(g.used[i], u)
		}
	}
}

func (s *slots) unmarkAll(u use) {
	for _, g := range s.files {
		for i := range g.used {
			g.used[i] &^= u
		}
	}
}

// recount is called when the marks are complete.
func (s *slots) recount() {
	var counts [byOpen + 1]int
	for _, g := range s.files {
		for _, u := range g.used {
			counts[u]++
		}
	}
	s.kept = counts[byView] + counts[byView|byCheckpoint]
	s.stale = counts[byCheckpoint] + counts[byOpen]
	s.nextSegment, s.nextPosition, s.taken = 0, 0, 0
}

// needed returns the number of slots up to the last one that is used.
func (g *segment) needed() int {
	n := len(g.used)
	for n > 0 && g.used[n-1] == 0 {
		n--
	}
	return n
}

func (s *slots) removeEmpty() {
	for number, g := range s.files {
		if g.needed() == 0 {
			s.set(number, nil)
			_ = g.file.Close()                                                   // its content is of no use
			_ = s.disk.FS.Remove(filepath.Join(s.disk.Dir, segmentName(number))) // the next start tries again
		}
	}
}

// trim cuts the free slots from the end of each file.
func (s *slots) trim() {
	for _, g := range s.files {
		n := g.needed()
		if n == len(g.used) {
			continue
		}
		if err := truncate(g.file, int64(n)*BlockSize); err == nil {
			g.used = g.used[:n]
		}
	}
}

func truncate(f raftlog.File, size int64) error {
	if t, can := f.(interface{ Truncate(int64) error }); can {
		return t.Truncate(size)
	}
	return errors.ErrUnsupported
}

// nth returns the slot that has n others before it in the files. If there is none, the result is beyond all slots.
func (s *slots) nth(n int) slot {
	for number, g := range s.files {
		if n < len(g.used) {
			return slotAt(number, n)
		}
		n -= len(g.used)
	}
	return slotAt(len(s.segments), 0)
}

// takeUnsynced returns the files that were written since the last call.
func (s *slots) takeUnsynced() (files []raftlog.File) {
	for _, g := range s.segments {
		if g != nil && g.unsynced {
			files, g.unsynced = append(files, g.file), false
		}
	}
	return files
}

func (s *slots) size() (bytes int64) {
	for _, g := range s.files {
		bytes += bytesOf(len(g.used))
	}
	return bytes
}

func (s *slots) close() {
	for number, g := range s.files {
		s.set(number, nil)
		_ = g.file.Close() // a checkpoint reports the errors that matter
	}
}
