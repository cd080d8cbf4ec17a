package raftlog

import (
	"slices"
	"sort"
)

// position is the place where a record begins.
type position struct{ file, offset uint32 }

// span says where consecutive entries of one term are stored in one file: those from index span.first
// up to the next span.
type span struct {
	first uint64
	term  uint64
	file  uint32 // 0 if Open has not found the entries yet
	// closed is set if entries after the span were replaced. Then the span cannot grow any more.
	closed bool
	// extents hold the entries, in their order. The first one may begin before span.first.
	extents []extent
}

// extent is a part of a file that is read at once. It begins and ends with a record of its group's entries.
//
// The file may hold several entries with the same index. The first one from extent.offset on is the
// valid one: if a later one had replaced it, a new span would begin at the later one.
type extent struct {
	// first is the lower half of the first entry's index. That is enough, because a file holds fewer than 2^31 entries.
	first        uint32
	offset, size uint32
}

// after returns how far the extent's first entry lies after entry i, which must be in the same span.
func (e extent) after(i uint64) int32 { return int32(e.first - uint32(i)) }

// upTo returns the number of extents that begin at or before entry i.
func (s *span) upTo(i uint64) int {
	return sort.Search(len(s.extents), func(k int) bool { return s.extents[k].after(i) > 0 })
}

// continues reports whether the entries of r, which is stored at this position, can extend the span.
func (s *span) continues(r *record, at position) bool {
	return !s.closed && s.term == r.at.term && s.file == at.file
}

// add extends the span by the entries of r, which is stored at this position.
func (s *span) add(files *files, r *record, at position) {
	end := at.offset + uint32(r.size)
	if n := len(s.extents); n > 0 && files.near(s.extents[n-1], at.file, end) {
		s.extents[n-1].size = end - s.extents[n-1].offset
	} else {
		s.extents = append(s.extents, extent{first: uint32(r.at.index), offset: at.offset, size: uint32(r.size)})
		files.extents++
	}
	files.entriesEnd = position{file: at.file, offset: end}
}

// keepBefore removes the extents that begin at or after entry i, which must be after span.first.
func (s *span) keepBefore(files *files, i uint64) {
	n := s.upTo(i - 1)
	files.extents -= len(s.extents) - n
	s.extents = s.extents[:n]
}

// hold counts the span as part of an index, and drop undoes that.
func (s *span) hold(files *files) {
	files.hold(s.file)
	files.extents += len(s.extents)
}

func (s *span) drop(files *files) {
	files.drop(s.file)
	files.extents -= len(s.extents)
}

// index says where the entries of a group are stored. Each span counts as a reference to its file,
// so that the log does not reuse the file.
type index struct {
	spans []span
	last  uint64
}

// find returns k such that spans[k] holds entry i.
func (x *index) find(i uint64) int {
	if n := len(x.spans); n > 0 && x.spans[n-1].first <= i {
		return n - 1
	}
	return sort.Search(len(x.spans), func(k int) bool { return x.spans[k].first > i }) - 1
}

// end returns the last index in spans[k].
func (x *index) end(k int) uint64 {
	if k+1 < len(x.spans) {
		return x.spans[k+1].first - 1
	}
	return x.last
}

// locate returns the extent of spans[k] that holds entry i, and the index of its last entry.
func (x *index) locate(k int, i uint64) (_ extent, last uint64) {
	s := &x.spans[k]
	n := s.upTo(i)
	if n == len(s.extents) {
		return s.extents[n-1], x.end(k)
	}
	return s.extents[n-1], i + uint64(s.extents[n].after(i)) - 1
}

// replace adds the entries of r, which is stored at this position. They replace all entries from their
// first index on, so the log now ends with them.
func (x *index) replace(files *files, r *record, at position) {
	if r.at.index <= x.last {
		x.truncate(files, r.at.index)
	} else if r.at.index > x.last+1 {
		x.push(files, span{first: x.last + 1})
	}
	if n := len(x.spans); n == 0 || !x.spans[n-1].continues(r, at) {
		x.push(files, span{first: r.at.index, term: r.at.term, file: at.file})
	}
	x.spans[len(x.spans)-1].add(files, r, at)
	x.last = r.last
}

// truncate removes the entries from this index on. Their records stay in the file. If the last span
// grew over these records, a reader would find the removed entries instead of the new ones. So
// truncate marks that span as closed.
func (x *index) truncate(files *files, first uint64) {
	n := len(x.spans)
	for ; n > 0 && x.spans[n-1].first >= first; n-- {
		x.spans[n-1].drop(files)
	}
	clear(x.spans[n:])
	x.spans = x.spans[:n]
	x.last = first - 1
	if n > 0 {
		x.spans[n-1].keepBefore(files, first)
		x.spans[n-1].closed = true
	}
}

func (x *index) push(files *files, s span) {
	s.hold(files)
	x.spans = append(x.spans, s)
}

// compact removes the entries up to index i.
func (x *index) compact(files *files, i uint64) {
	n := 0
	for n < len(x.spans) && x.end(n) <= i {
		x.spans[n].drop(files)
		n++
	}
	clear(x.spans[:n])
	x.spans = x.spans[n:]
	x.last = max(x.last, i)
}

// move updates the index after the entries of r were copied to the given position.
func (x *index) move(files *files, r *record, at position) {
	first, last := r.at.index, r.last
	if first > x.last {
		x.replace(files, r, at)
		return
	}
	from := sort.Search(len(x.spans), func(k int) bool { return x.spans[k].first >= first })
	to := sort.Search(len(x.spans), func(k int) bool { return x.spans[k].first > last })
	var parts []span
	if from == 0 || !x.spans[from-1].continues(r, at) {
		parts = append(parts, span{first: first, term: r.at.term, file: at.file})
	}
	endsWithinSpan := last < x.last && (to == len(x.spans) || x.spans[to].first > last+1)
	if endsWithinSpan {
		rest := x.spans[to-1]
		rest.first = last + 1
		rest.extents = rest.extents[max(rest.upTo(rest.first)-1, 0):]
		if from == to { // the front of that span stays, too
			rest.extents = slices.Clone(rest.extents)
		}
		parts = append(parts, rest)
	}
	for k := range parts {
		parts[k].hold(files)
	}
	for k := from; k < to; k++ {
		x.spans[k].drop(files)
	}
	if from > 0 {
		x.spans[from-1].keepBefore(files, first)
	}
	x.spans = slices.Replace(x.spans, from, to, parts...)
	x.spans[x.find(first)].add(files, r, at)
	x.last = max(x.last, last)
}
