package progress

import "slices"

// Inflights is the flow-control window for one follower: the appends that were sent to it and are
// not acknowledged yet, oldest first. [Limits] bounds their number and total size. The window keeps
// its buffer until [Inflights.Rest] frees it.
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

// Limits bounds the unacknowledged appends to one follower (see [Inflights]): their number, and the
// total size of their entries in bytes.
type Limits struct {
	Msgs  int
	Bytes uint64
}

// Count returns the number of unacknowledged appends.
func (in *Inflights) Count() int {
	if in.w == nil {
		return 0
	}
	return in.w.count
}

// Bytes returns the total size of the entries in unacknowledged appends.
func (in *Inflights) Bytes() uint64 {
	if in.w == nil {
		return 0
	}
	return in.w.bytes
}

// Full reports whether the unacknowledged appends have reached the limit on their number or on
// their size.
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

// Reset forgets all in-flight appends.
func (in *Inflights) Reset() {
	if in.w != nil {
		in.w.start, in.w.count, in.w.bytes = 0, 0, 0
	}
}

// Rest frees the buffer if no appends are in flight, so that an idle Raft group uses less memory.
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

// At returns the last index and the bytes of the i-th oldest unacknowledged append, with i < Count.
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

// Sound reports whether the window is consistent: the last indexes of the in-flight appends ascend
// and lie strictly between match and next, and their sizes add up to Bytes.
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
