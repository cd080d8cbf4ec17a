package raftlog

import (
	"slices"
	"sort"
)

// position is the place where a record begins.
type position struct{ file, offset uint32 }

// span says where consecutive entries of one term are stored: those from index span.first up to the
// next span. To find them, read the group's records in the file, starting at span.at.
//
// The file may hold several entries with the same index. The first one from span.at on is the valid
// one: if a later one had replaced it, a new span would begin at the later one.
type span struct {
	first uint64
	term  uint64
	at    position // at.file is 0 if Open has not found the entries yet
	// closed is set if entries after the span were replaced. Then the span cannot grow any more.
	closed bool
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

// replace adds new entries, which are stored at this position. They replace all entries from their
// first index on, so the log now ends with them.
func (x *index) replace(files *files, first entryID, last uint64, at position) {
	if first.index <= x.last {
		x.truncate(files, first.index)
	} else if first.index > x.last+1 {
		x.push(files, span{first: x.last + 1})
	}
	if n := len(x.spans); n == 0 || !files.near(x.spans[n-1], first.term, at) {
		x.push(files, span{first: first.index, term: first.term, at: at})
	}
	x.last = last
}

// truncate removes the entries from this index on. Their records stay in the file. If the last span
// grew over these records, a reader would find the removed entries instead of the new ones. So
// truncate marks that span as closed.
func (x *index) truncate(files *files, first uint64) {
	n := len(x.spans)
	for ; n > 0 && x.spans[n-1].first >= first; n-- {
		files.drop(x.spans[n-1].at.file)
	}
	x.spans = x.spans[:n]
	x.last = first - 1
	if n > 0 {
		x.spans[n-1].closed = true
	}
}

func (x *index) push(files *files, s span) {
	files.hold(s.at.file)
	x.spans = append(x.spans, s)
}

// compact removes the entries up to index i.
func (x *index) compact(files *files, i uint64) {
	n := 0
	for n < len(x.spans) && x.end(n) <= i {
		files.drop(x.spans[n].at.file)
		n++
	}
	x.spans = x.spans[n:]
	x.last = max(x.last, i)
}

// move updates the index after the entries from first to last were copied to the given position.
func (x *index) move(files *files, first entryID, last uint64, at position) {
	if first.index > x.last {
		x.replace(files, first, last, at)
		return
	}
	from := sort.Search(len(x.spans), func(k int) bool { return x.spans[k].first >= first.index })
	to := sort.Search(len(x.spans), func(k int) bool { return x.spans[k].first > last })
	var parts []span
	if from == 0 || !files.near(x.spans[from-1], first.term, at) {
		parts = append(parts, span{first: first.index, term: first.term, at: at})
	}
	endsWithinSpan := last < x.last && (to == len(x.spans) || x.spans[to].first > last+1)
	if endsWithinSpan {
		rest := x.spans[to-1]
		rest.first = last + 1
		parts = append(parts, rest)
	}
	for _, s := range parts {
		files.hold(s.at.file)
	}
	for _, s := range x.spans[from:to] {
		files.drop(s.at.file)
	}
	x.spans = slices.Replace(x.spans, from, to, parts...)
	x.last = max(x.last, last)
}
