package explore

import "sync"

// table holds the fingerprints of all states found, each with the key of the move that leads to it.
type table struct {
	shards [tableShards]tableShard
}

const tableShards = 256

// tableShard is a hash table with linear probing; a key of 0 marks a free slot.
type tableShard struct {
	mu    sync.Mutex
	slots []tableSlot
	used  int
	_     [64]byte
}

type tableSlot struct {
	print fingerprint
	key   uint64
}

// offer records that the move with this key reaches the state f. For each state, the table stores
// only the smallest key, so the order of the calls does not matter. offer reports whether the state
// is new (added), and whether this key is now the stored one (better).
func (t *table) offer(f fingerprint, key, level uint64) (added, better bool) {
	s := &t.shards[f.hi%tableShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if 8*s.used >= 5*len(s.slots) {
		s.grow()
	}
	slot := s.find(f)
	switch {
	case slot.key == 0:
		*slot = tableSlot{print: f, key: key}
		s.used++
		return true, true
	case slot.key >= level && key < slot.key:
		slot.key = key
		return false, true
	default:
		return false, false
	}
}

// holds reports whether key is the smallest key of all known moves that lead to the state f.
func (t *table) holds(f fingerprint, key uint64) bool {
	s := &t.shards[f.hi%tableShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.find(f).key == key
}

// find returns the slot of f, or the free slot for it.
func (s *tableShard) find(f fingerprint) *tableSlot {
	mask := uint64(len(s.slots) - 1)
	for i := f.lo & mask; ; i = (i + 1) & mask {
		if slot := &s.slots[i]; slot.key == 0 || slot.print == f {
			return slot
		}
	}
}

func (s *tableShard) grow() {
	old := s.slots
	s.slots = make([]tableSlot, max(64, 2*len(old)))
	for i := range old {
		if old[i].key != 0 {
			*s.find(old[i].print) = old[i]
		}
	}
}
