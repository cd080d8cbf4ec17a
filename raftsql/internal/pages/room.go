package pages

import (
	"fmt"
	"math"

	"github.com/raft/raft/raftlog"
)

// Usage describes what a Store holds, in bytes.
type Usage struct {
	// Disk is the size of the files with blocks, and Used the part of it that was not found to be free.
	Disk, Used int64
	// Stale is the part of Used that only the checkpoint needs.
	Stale int64
	// Buffered is at least the size of the blocks that are still in memory.
	Buffered int64
	// Added grows with each new block.
	Added uint64
	Views int
	// Accepted says that Store.Accept has taken effect.
	Accepted bool
}

// Usage returns the present figures.
func (s *Store) Usage() Usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Usage{
		Disk: s.slots.size(), Used: bytesOf(s.slots.kept + s.slots.taken + s.slots.stale), Stale: bytesOf(s.slots.stale),
		Buffered: bytesOf(s.fresh + s.unwritten), Added: s.added, Views: len(s.views), Accepted: s.accepted,
	}
}

func bytesOf(blocks int) int64 { return int64(blocks) * BlockSize }

// floor is the room that transactions leave to the log, which grows in steps of 4 MiB.
const floor = 6 << 20

// Free returns the bytes that a transaction may still take from the disk. If they are not known, it returns plenty.
func (d Disk) Free() int64 {
	if d.Space != nil {
		if free, size := d.Space(); size > 0 {
			return max(0, free-min(floor, size/16))
		}
	}
	return math.MaxInt64 / 2
}

// Room returns how many bytes of further blocks fit. It is negative if those in memory do not.
func (s *Store) Room() int64 {
	u := s.Usage()
	return s.disk.Free() + u.Disk - u.Used - u.Buffered
}

// Step is how much a transaction writes between two checks of the room. A smaller one is not checked.
const Step = 1 << 20

// require checks that the next Step fits.
func (s *Store) require(room func() int64, taken int64) error {
	if room() >= Step {
		return nil
	}
	if s.Reclaim != nil {
		s.Reclaim()
	}
	if room() >= Step {
		return nil
	}
	return fmt.Errorf("raftsql: %w: %s ran out of disk space for this statement after %d MiB: enlarge the disk, "+
		"finish long-running reads, "+
		"or change fewer rows at a time; VACUUM needs twice the space of the remaining rows",
		raftlog.ErrFull, s.disk.Dir, taken>>20)
}

// RequireFileRoom checks that a temporary file of this size may grow by a Step.
func (v *View) RequireFileRoom(size int64) error {
	s := v.store
	return s.require(func() int64 { return min(s.disk.Free(), s.Room()) }, size)
}

// Beyond returns the bytes of the blocks that this View does not share with another one.
func (v *View) Beyond(other *View) (bytes int64) {
	for n := nextChanged(other, v, 0); n < v.blocks(); n = nextChanged(other, v, n+1) {
		bytes += BlockSize
	}
	return bytes
}

// Sweep finds the slots that have become free, and returns the new figures.
func (s *Store) Sweep() Usage {
	s.mu.Lock()
	s.sweep()
	s.recountBuffer()
	s.mu.Unlock()
	return s.Usage()
}

// recountBuffer forgets the blocks that were dropped before they reached the disk.
func (s *Store) recountBuffer() {
	buffered := map[*block]bool{}
	s.walk(func(l *leaf) {
		if l.stored {
			return
		}
		for _, b := range &l.children {
			if b != nil && b.data.Load() != nil {
				buffered[b] = true
			}
		}
	})
	s.unwritten = min(s.unwritten, len(buffered))
	s.fresh = len(buffered) - s.unwritten
}

// Tidy shrinks the files, if they have more than `slack` bytes that no View needs. It takes no room from the disk.
// The function must call Save, and no other Save may run meanwhile.
func (s *Store) Tidy(slack int64, save func() error) error {
	isTidy := func(u Usage) bool { return u.Disk-u.Used+u.Stale <= slack }
	if isTidy(s.Sweep()) {
		return nil
	}
	s.trim()
	if u := s.Usage(); !isTidy(u) && u.Stale > 0 {
		if err := save(); err != nil {
			return err
		}
		s.trim()
	}
	if isTidy(s.Usage()) {
		return nil
	}
	for _, b := range s.lastBlocks() {
		if err := s.moveForward(b); err != nil {
			return err
		}
	}
	defer s.trim()
	return save() // until then, the checkpoint needs the former slots
}

func (s *Store) trim() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writable() == nil {
		s.slots.trim()
	}
}

// lastBlocks returns the blocks on disk for which earlier slots are free, perhaps several times.
func (s *Store) lastBlocks() (last []*block) {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := s.slots.nth(s.slots.kept + s.slots.taken + s.slots.stale)
	s.walk(func(l *leaf) {
		for _, b := range &l.children {
			if b != nil && b.data.Load() == nil && b.slot() >= limit {
				last = append(last, b)
			}
		}
	})
	return last
}

// moveForward copies a block to an earlier slot. It checks nothing: damage stays damage, and a block that has been
// released meanwhile is freed again.
func (s *Store) moveForward(b *block) error {
	var data content
	unreadable := s.slots.read(b.slot(), &data)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.writable(); err != nil || unreadable != nil {
		return err
	}
	if to := s.slots.firstFree(); to == 0 || to >= b.slot() {
		return nil
	}
	return s.writeBlock(b, &data)
}

// DropUnlisted is like Accept, but removes all blocks if the checkpoint could not be read. That stays, so each start
// finds the damage again.
func (s *Store) DropUnlisted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accept()
	if s.unlisted {
		s.slots.removeEmpty()
	}
}
