package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"github.com/raft/raft/internal/sys/fileread"
)

// walk reads the records of a file one after another. It can begin at any record.
type walk struct {
	file   *file
	offset int64 // the offset of the next record in the file
	// window holds bytes of the file that were already read. start is their offset in the file.
	window []byte
	start  int64
	ahead  int // the number of bytes to read at a time
}

// The first read is small, because one record may be enough. Later reads are larger.
const (
	firstPiece = 4 << 10
	largePiece = 512 << 10
)

// at returns n bytes at this offset, or fewer at the end of the file.
func (w *walk) at(offset int64, n int) ([]byte, error) {
	if from := offset - w.start; from >= 0 && from+int64(n) <= int64(len(w.window)) {
		return w.window[from : from+int64(n)], nil
	}
	w.ahead = min(max(4*w.ahead, firstPiece), largePiece)
	size := max(n, w.ahead)
	if cap(w.window) < size {
		w.window = make([]byte, size)
	}
	read, err := fileread.At(w.file.file, w.window[:size], offset)
	w.window, w.start = w.window[:read], offset
	if err != nil {
		return nil, err
	}
	return w.window[:min(n, read)], nil
}

// maxRecordHeader is the largest size of a record's header: a byte and two numbers.
const maxRecordHeader = 21

// next returns the record at w.offset and moves past it. The result is valid until the next call.
func (w *walk) next() (h recordHeader, encoded []byte, err error) {
	head, err := w.at(w.offset, maxRecordHeader)
	for err == nil && len(head) > 0 && recordKind(head[0]) == kindEnd {
		if err := w.nextFrame(); err != nil {
			return h, nil, err
		}
		head, err = w.at(w.offset, maxRecordHeader)
	}
	if err != nil {
		return h, nil, err
	}
	h, ok := decodeRecordHeader(head)
	if !ok {
		return h, nil, w.damage("invalid record header: log entries are missing")
	}
	if h.size > largePiece { // a damaged size must not make the walk allocate up to 1 GiB
		size, err := w.file.file.Size()
		if err != nil {
			return h, nil, fileread.Failed(err)
		}
		if int64(h.size) > size-w.offset {
			return h, nil, w.damage("the file ends within a record")
		}
	}
	encoded, err = w.at(w.offset, h.size)
	if err == nil && len(encoded) < h.size {
		err = w.damage("the file ends within a record")
	}
	w.offset += int64(h.size)
	return h, encoded, err
}

// nextFrame moves from the end of one frame's records to the first record of the next frame.
func (w *walk) nextFrame() error {
	w.offset += alignment - w.offset%alignment
	header, err := w.at(w.offset, frameHeaderSize)
	if err != nil {
		return err
	}
	if size, ok := w.file.seal.frameSize(header, w.offset); !ok || size == 0 {
		return w.damage("invalid frame header: log entries are missing")
	}
	w.offset += frameHeaderSize
	return nil
}

func (w *walk) damage(reason string) error {
	return &DamageError{File: w.file.name, Offset: w.offset, Reason: reason}
}

// walks keeps the memory of finished walks for reuse. This is safe: readers get copies of entries.
var walks = sync.Pool{New: func() any { return &walk{} }}

// read appends to rd a group's entries from the span s, up to and including entry end-1.
func (f *file) read(group uint64, s span, end uint64, rd *reading) error {
	err := f.readOn(group, s, end, rd)
	if err == nil || errors.Is(err, fs.ErrClosed) {
		return err
	}
	unread := f.readAround(group, s, end, rd)
	switch {
	case rd.next == end || rd.full:
		return nil // only records of other groups are damaged or unreadable
	case unread != nil:
		return fmt.Errorf("raftlog: %s: %w", f.name, unread) // the entries may be intact
	case errors.Is(err, ErrDamaged):
		return err
	}
	return &DamageError{File: f.name, Offset: int64(s.at.offset), Reason: "entries are missing"}
}

// readAround is like read, but searches all intact parts of the file, before and after damage. It
// returns an error if it could not read the whole file.
func (f *file) readAround(group uint64, s span, end uint64, rd *reading) error {
	size, err := f.file.Size()
	if err != nil {
		return fileread.Failed(err)
	}
	content, unread := readPages(f.file, size)
	visit := func(r *record, at position) error {
		if r.group != group || at.offset < s.at.offset || rd.next == end || rd.full {
			return nil
		}
		return rd.take(r, s.term, end)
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

// readOn reads entries, beginning at the position of the span s, and stops at damage. It reads only
// the part of the file that it needs.
func (f *file) readOn(group uint64, s span, end uint64, rd *reading) error {
	w := walks.Get().(*walk)
	*w = walk{file: f, offset: int64(s.at.offset), window: w.window[:0]}
	defer walks.Put(w)
	for rd.next < end && !rd.full {
		start := w.offset
		h, encoded, err := w.next()
		if err != nil {
			return err
		}
		if h.group != group || !h.kind.hasEntries() {
			continue
		}
		var r record
		if _, err = decodeRecord(encoded, &r); err == nil {
			err = rd.take(&r, s.term, end)
		}
		if err != nil {
			return &DamageError{File: f.name, Offset: start, Reason: "a log entry is corrupt"}
		}
	}
	return nil
}
