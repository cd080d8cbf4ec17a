package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/raft/raft/internal/sys/fileread"
)

// walk reads the records of an extent one after another.
type walk struct {
	file   *file
	offset int64  // the offset of the next record in the file
	rest   []byte // the bytes of the extent from that offset on
}

// maxRecordHeader is the largest size of a record's header: a byte and two numbers.
const maxRecordHeader = 21

// next returns the record at w.offset and moves past it.
func (w *walk) next() (h recordHeader, encoded []byte, err error) {
	for len(w.rest) > 0 && recordKind(w.rest[0]) == kindEnd {
		if err := w.nextFrame(); err != nil {
			return h, nil, err
		}
	}
	h, ok := decodeRecordHeader(w.rest)
	if !ok {
		return h, nil, w.damage("invalid record header: log entries are missing")
	}
	if h.size > len(w.rest) {
		return h, nil, w.damage("a record is cut short: log entries are missing")
	}
	encoded = w.rest[:h.size]
	w.skip(h.size)
	return h, encoded, nil
}

// nextFrame moves from the end of one frame's records to the first record of the next frame.
func (w *walk) nextFrame() error {
	w.skip(int(alignment - w.offset%alignment))
	if size, ok := w.file.seal.frameSize(w.rest, w.offset); !ok || size == 0 {
		return w.damage("invalid frame header: log entries are missing")
	}
	w.skip(frameHeaderSize)
	return nil
}

func (w *walk) skip(n int) {
	w.offset += int64(n)
	w.rest = w.rest[min(n, len(w.rest)):]
}

func (w *walk) damage(reason string) error {
	return &DamageError{File: w.file.name, Offset: w.offset, Reason: reason}
}

// extentBuffers keeps the memory of finished reads for reuse. This is safe: readers get copies of entries.
var extentBuffers = sync.Pool{New: func() any { return new([]byte) }}

// wanted names the entries of a group that lie in one extent, up to and including entry end-1.
type wanted struct {
	group, term uint64
	extent      extent
	end         uint64
}

// read appends the wanted entries to rd.
func (f *file) read(want wanted, rd *reading) error {
	err := f.readOn(want, rd)
	if err == nil || errors.Is(err, fs.ErrClosed) {
		return err
	}
	unread := f.readAround(want, rd)
	switch {
	case rd.next == want.end || rd.full:
		return nil // only other records are damaged or unreadable
	case unread != nil:
		return fmt.Errorf("raftlog: %s: %w", f.name, unread) // the entries may be intact
	case errors.Is(err, ErrDamaged):
		return err
	}
	return &DamageError{File: f.name, Offset: int64(want.extent.offset), Reason: "entries are missing"}
}

// readAround is like read, but searches all intact parts of the file, before and after damage. It
// returns an error if it could not read the whole file.
func (f *file) readAround(want wanted, rd *reading) error {
	size, err := f.file.Size()
	if err != nil {
		return fileread.Failed(err)
	}
	content, unread := readPages(f.file, size)
	visit := func(r *record, at position) error {
		if r.group != want.group || at.offset < want.extent.offset || rd.next == want.end || rd.full {
			return nil
		}
		return rd.take(r, want.term, want.end)
	}
	// An error below means wrong bytes. The caller notices that entries are missing.
	if stop, err := f.visit(content, firstFrame, visit); err == nil {
		_ = f.salvage(content, stop, visit)
	}
	return unread
}

// readPages reads a whole file. Pages that the disk cannot read become zeros, so their frames are
// missing. The error is that of the first such page.
func readPages(f File, size int64) (b []byte, unread error) {
	b = make([]byte, size)
	for at := int64(0); at < size; at += pageSize {
		page := b[at:min(at+pageSize, size)]
		n, err := fileread.At(f, page, at)
		clear(page[n:])
		unread = cmp.Or(unread, err)
	}
	return b, unread
}

// readOn is like read, but reads only the extent, and stops at damage.
func (f *file) readOn(want wanted, rd *reading) error {
	buffer := extentBuffers.Get().(*[]byte)
	defer extentBuffers.Put(buffer)
	offset, size := int64(want.extent.offset), int(want.extent.size)
	*buffer = slices.Grow((*buffer)[:0], size)[:size]
	n, err := fileread.At(f.file, *buffer, offset)
	if err != nil {
		return err
	}
	w := walk{file: f, offset: offset, rest: (*buffer)[:n]}
	for rd.next < want.end && !rd.full {
		start := w.offset
		h, encoded, err := w.next()
		if err != nil {
			return err
		}
		if h.group != want.group || !h.kind.hasEntries() {
			continue
		}
		var r record
		if _, err = decodeRecord(encoded, &r); err == nil {
			err = rd.take(&r, want.term, want.end)
		}
		if err != nil {
			return &DamageError{File: f.name, Offset: start, Reason: "a log entry is corrupt"}
		}
	}
	return nil
}
