package changed

import (
	"slices"
	"sync"
)

// A Feed keeps mostKept bytes. Each set counts with its overhead.
const (
	mostKept = 1 << 20
	overhead = 64
)

// Feed keeps the last encoded sets for all its readers together. So a slow reader costs neither memory nor time.
// The zero Feed is ready, and any goroutine may use it.
type Feed struct {
	mu      sync.Mutex
	readers int
	sets    [][]byte
	bytes   int
	end     uint64        // counts all sets
	grown   chan struct{} // if set, it is closed with the next one
}

// Publish takes over the argument of a Set.AddEncoded.
func (f *Feed) Publish(set []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.readers == 0 {
		f.sets, f.bytes = nil, 0
		return
	}
	f.sets = append(f.sets, set)
	f.bytes += overhead + len(set)
	f.end++
	for f.bytes > mostKept {
		f.bytes -= overhead + len(f.sets[0])
		f.sets[0] = nil
		f.sets = f.sets[1:]
	}
	if f.grown != nil {
		close(f.grown)
		f.grown = nil
	}
}

// HasReaders reports whether a Reader is open.
func (f *Feed) HasReaders() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.readers > 0
}

// Reader is a place in a Feed.
type Reader struct {
	feed *Feed
	next uint64
}

// Open returns a Reader of all later sets. Close it once.
func (f *Feed) Open() *Reader {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readers++
	return &Reader{feed: f, next: f.end}
}

// Close ends the Reader.
func (r *Reader) Close() {
	r.feed.mu.Lock()
	defer r.feed.mu.Unlock()
	r.feed.readers--
}

// Take returns items that cover all sets since the last call. The channel is closed when there are more.
func (r *Reader) Take() (_ []Item, more <-chan struct{}) {
	var all Set
	sets, more := r.advance()
	for _, set := range sets {
		all.AddEncoded(set)
	}
	return all.Items(), more
}

func (r *Reader) advance() (sets [][]byte, more <-chan struct{}) {
	f := r.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.grown == nil {
		f.grown = make(chan struct{})
	}
	behind := f.end - r.next
	r.next = f.end
	if behind > uint64(len(f.sets)) {
		return [][]byte{nil}, f.grown
	}
	return slices.Clone(f.sets[len(f.sets)-int(behind):]), f.grown
}
