package pages

import (
	"cmp"
	"errors"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/raft/raft/raftlog"
)

// Disk is the directory of a Store.
type Disk struct {
	FS  raftlog.FS
	Dir string
	// Buffer is the number of new blocks after which all go to the disk. Default 2,048.
	Buffer int
	// Wait is nil, except in tests. Each Commit of the state machine calls it, without a lock, so that it takes virtual time.
	Wait func()
	// Space returns the free bytes and the size of the disk. It may be nil, or return the size 0, if they are not known.
	Space func() (free, size int64)
	// Used returns the bytes of all files of the member, with its log. It is needed only with Space.
	Used func() int64
}

// mostUnwritten limits the blocks that wait in memory while the disk is full.
const mostUnwritten = 64 << 20 / BlockSize

// Store holds the blocks of all its Views. Any goroutine may use it.
type Store struct {
	// Reclaim, if it is set, is called before a write is refused for lack of room. It should call Tidy.
	Reclaim func()
	// AwaitRoom, if it is set, is called when a committed change cannot go on. It reports whether to try again.
	AwaitRoom func() bool
	// AwaitRead is like AwaitRoom, for a ReadError. It gets the number of its earlier calls for this read.
	AwaitRead func(pauses int) bool
	// OnFlaw, if it is set, is called before a reader gets an error for which IsFlaw holds.
	OnFlaw func(error)

	disk    Disk
	failure atomic.Pointer[error]
	damaged atomic.Pointer[error]

	mu        sync.Mutex
	slots     slots
	views     []*View
	counter   uint64
	fresh     int    // blocks since the last flush
	unwritten int    // blocks that the last flush has left in memory
	added     uint64 // all blocks so far
	// era counts the calls of Discard. Damage in a View of an earlier era concerns only its reader.
	era uint64
	// unlisted says that the checkpoint could not be read. Then no file is changed until Discard.
	unlisted bool
	// accepted is set by Accept.
	accepted bool
	suspects []int64 // see flaws.go
	// offers are the drafts whose changes are on their way through the log, by their ID.
	offers map[uint64]*View
	saving bool
	// reserved is the size of the reserve. Only Save uses it.
	reserved int64
}

// Empty returns a file without content.
func (s *Store) Empty() *View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.register(&View{era: s.era})
}

func (s *Store) unique() uint64 {
	s.counter++
	return s.counter
}

func (s *Store) register(v *View) *View {
	v.store, v.owner, v.place = s, s.unique(), len(s.views)
	s.views = append(s.views, v)
	return v
}

func (s *Store) unregister(v *View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := len(s.views) - 1
	s.views[last].place = v.place
	s.views[v.place] = s.views[last]
	s.views[last], s.views = nil, s.views[:last]
	maps.DeleteFunc(s.offers, func(_ uint64, offer *View) bool { return offer == v })
}

// walk calls f once for each leaf of any View.
func (s *Store) walk(f func(*leaf)) {
	visit := s.unique()
	for _, v := range s.views {
		for _, b := range v.root {
			if b == nil || b.visited == visit {
				continue
			}
			b.visited = visit
			for _, l := range &b.children {
				if l != nil && l.visited != visit {
					l.visited = visit
					f(l)
				}
			}
		}
	}
}

// count counts a new block, and reports whether the buffer is full.
func (s *Store) count() (full bool) {
	s.fresh++
	s.added++
	return s.fresh >= cmp.Or(s.disk.Buffer, 2048)
}

// spill writes the buffered blocks. If the disk is full, it fails for a draft. For a committed change, it keeps the
// blocks in memory up to the limit mostUnwritten, and then waits for room.
func (s *Store) spill(forDraft bool) error {
	for {
		s.mu.Lock()
		err := s.flush()
		unwritten := s.unwritten
		s.mu.Unlock()
		switch {
		case err == nil:
			return nil
		case forDraft || s.Failure() != nil:
			return err
		case unwritten < mostUnwritten:
			return nil
		case s.AwaitRoom == nil:
			return err
		}
		if again := s.AwaitRoom(); !again {
			return err
		}
	}
}

// writable returns why no file may be changed, or nil.
func (s *Store) writable() error {
	if s.unlisted {
		return s.Err()
	}
	return s.Failure()
}

// flush moves the blocks of all Views from memory to the disk. That includes those of long readers.
func (s *Store) flush() error {
	if err := s.writable(); err != nil {
		return err
	}
	if s.slots.needSweep() {
		s.sweep()
	}
	err := s.writeBlocks()
	if errors.Is(err, raftlog.ErrFull) {
		s.accept() // new blocks rest on this checkpoint
		s.sweep()
		err = s.writeBlocks()
	}
	return err
}

func (s *Store) writeBlocks() (err error) {
	s.fresh, s.unwritten = 0, 0
	s.walk(func(l *leaf) {
		if l.stored {
			return
		}
		for _, b := range &l.children {
			if b == nil || b.data.Load() == nil {
				continue
			}
			if err == nil {
				err = s.writeBlock(b, b.data.Load())
			}
			if err != nil {
				s.unwritten++
			}
		}
		l.stored = err == nil
	})
	return err
}

func (s *Store) writeBlock(b *block, data *content) error {
	at, err := s.slots.write(data)
	if err != nil {
		return s.failWrite(err)
	}
	b.place.Store(uint32(at))
	b.data.Store(nil)
	return nil
}

// sweep frees the slots that neither a View nor the checkpoint needs.
func (s *Store) sweep() {
	if s.writable() != nil {
		return
	}
	s.slots.unmarkAll(byView)
	s.walk(func(l *leaf) { s.slots.markStored(l.children[:], byView) })
	s.slots.recount()
	if s.accepted && !s.saving { // Save may be syncing their files
		s.slots.removeEmpty()
	}
}

// Close closes the files. Views that still need them get this error.
func (s *Store) Close(why error) {
	_ = s.fail(why) // an earlier error stays
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slots.close()
}
