package progress

import "slices"

// Inflights is the window of appends that were sent to one follower and not answered yet, oldest
// first. Limits bounds their number and bytes. The window's memory is freed only by Rest.
type Inflights struct {
	// w is nil until an append is added. The method Rest resets w to nil if the window is empty.
	w *window
}

type window struct {
	ring  []inflight
	start int
	count int
	bytes uint64
}

type inflight struct {
	last  uint64 // index of the append's last entry
	bytes uint64
}

// Limits holds the maximum size of one follower's window: the number of appends, and the bytes of
// their entries.
type Limits struct {
	Msgs  int
	Bytes uint64
}

// Count returns the number of unanswered appends.
func (in *Inflights) Count() int {
	if in.w == nil {
		return 0
	}
	return in.w.count
}

// Bytes returns the total size of the entries in unanswered appends.
func (in *Inflights) Bytes() uint64 {
	if in.w == nil {
		return 0
	}
	return in.w.bytes
}

// Full reports whether the window has reached one of the limits.
func (in *Inflights) Full(lim Limits) bool {
	n := in.Count()
	return n >= lim.Msgs || (n > 0 && in.w.bytes >= lim.Bytes)
}

// Add records a sent append, by the index of its last entry and the bytes of its entries.
func (in *Inflights) Add(last, bytes uint64) {
	if in.w == nil {
		w := &struct {
			window
			room [2]inflight
		}{}
		w.ring, in.w = w.room[:], &w.window
	}
	w := in.w
	if w.count == len(w.ring) {
		w.grow()
	}
	w.ring[(w.start+w.count)%len(w.ring)] = inflight{last: last, bytes: bytes}
	w.count++
	w.bytes += bytes
}

// FreeTo removes the appends that end at this index or before, because the follower has
// acknowledged them.
func (in *Inflights) FreeTo(index uint64) {
	w := in.w
	for w != nil && w.count > 0 && w.ring[w.start].last <= index {
		w.bytes -= w.ring[w.start].bytes
		w.start = (w.start + 1) % len(w.ring)
		w.count--
	}
}

// Reset empties the window.
func (in *Inflights) Reset() {
	if in.w != nil {
		in.w.start, in.w.count, in.w.bytes = 0, 0, 0
	}
}

// Rest frees the memory of an empty window.
func (in *Inflights) Rest() {
	if in.Count() == 0 {
		in.w = nil
	}
}

func (w *window) grow() {
	ring := make([]inflight, 2*len(w.ring))
	for i := range w.count {
		ring[i] = w.ring[(w.start+i)%len(w.ring)]
	}
	w.ring, w.start = ring, 0
}

// At returns the last index and the bytes of the i-th oldest unanswered append, with i < Count.
func (in *Inflights) At(i int) (last, bytes uint64) {
	f := in.w.ring[(in.w.start+i)%len(in.w.ring)]
	return f.last, f.bytes
}

func (in Inflights) clone() Inflights {
	if in.Count() == 0 {
		return Inflights{}
	}
	w := *in.w
	w.ring = slices.Clone(w.ring)
	return Inflights{w: &w}
}

// Sound checks that the appends end at ascending indexes after match and before next, and that
// Bytes returns their correct total size.
func (in *Inflights) Sound(match, next uint64) bool {
	var sum uint64
	for i := range in.Count() {
		last, bytes := in.At(i)
		if last <= match || last >= next {
			return false
		}
		match = last
		sum += bytes
	}
	return sum == in.Bytes()
}
