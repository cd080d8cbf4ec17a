package pages

import (
	"cmp"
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
}

// mostUnwritten limits the blocks that wait in memory while the disk is full.
const mostUnwritten = 64 << 20 / BlockSize

// Store holds the blocks of all its Views. Any goroutine may use it.
type Store struct {
	disk    Disk
	failure atomic.Pointer[error]

	mu      sync.Mutex
	slots   slots
	views   []*View
	counter uint64
	fresh   int // blocks since the last flush
	// offers are the drafts whose changes are on their way through the log, by their ID.
	offers map[uint64]*View
	// saved holds the slots of each checkpoint that a crash could leave.
	saved  []*View
	saving bool
}

// Empty returns a file without content.
func (s *Store) Empty() *View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.register(&View{})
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
	for id, offer := range s.offers {
		if offer == v {
			delete(s.offers, id)
		}
	}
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

// added counts a new block. With a full disk, a draft fails. A committed change must not, so its blocks wait in memory.
func (s *Store) added(toDraft bool) error {
	s.fresh++
	if s.fresh < cmp.Or(s.disk.Buffer, 2048) {
		return nil
	}
	unwritten, err := s.flush()
	if !toDraft && s.Err() == nil && unwritten < mostUnwritten {
		return nil
	}
	return err
}

// flush moves the blocks of all Views from memory to the disk. That includes those of long readers.
func (s *Store) flush() (unwritten int, err error) {
	s.fresh = 0
	if err = s.Err(); err != nil {
		return 0, err
	}
	if s.slots.needSweep() {
		s.sweep()
	}
	s.walk(func(l *leaf) {
		if l.stored {
			return
		}
		for _, b := range &l.children {
			if b == nil || b.data.Load() == nil {
				continue
			}
			if err == nil {
				b.slot, err = s.slots.write(b.data.Load())
			}
			if err == nil {
				b.data.Store(nil)
			} else {
				unwritten++
			}
		}
		l.stored = err == nil
	})
	if err != nil {
		s.sweep() // the next attempt may find free slots
		return unwritten, s.failWrite(err)
	}
	return 0, nil
}

// sweep frees the slots that no View needs.
func (s *Store) sweep() {
	s.slots.freeAll()
	s.walk(func(l *leaf) {
		for _, b := range &l.children {
			if b != nil && b.data.Load() == nil {
				s.slots.keep(b.slot)
			}
		}
	})
	if !s.saving { // otherwise their files are being synced
		s.slots.removeEmpty()
	}
}

// Usage describes what a Store holds.
type Usage struct {
	// Disk is the size of the files with blocks, and Used the part of it that was not found to be free.
	Disk, Used int64
	Views      int
}

// Usage returns the present figures.
func (s *Store) Usage() Usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Usage{Disk: s.slots.size(), Used: int64(s.slots.kept+s.slots.taken) * BlockSize, Views: len(s.views)}
}

// Close closes the files. Views that still need them get this error.
func (s *Store) Close(why error) {
	_ = s.fail(why) // an earlier error stays
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slots.close()
}
