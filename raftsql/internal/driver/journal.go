package driver

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/raft/raft/raftsql/internal/pages"
)

// journal is SQLite's rollback journal. That holds the former content of each changed page, behind its number. The store
// still has those pages, so the journal only refers to them. A large DELETE then needs next to no room.
type journal struct {
	private
	// base is the database at the start of the transaction, or nil if that has lost its turn.
	base *pages.View
	// rest is the file without the omitted pages. Those are in ascending order, and all have the size of the buffer.
	rest    tempFile
	omitted omittedPages
	buffer  []byte
	// number is the value of the last write of four bytes.
	number uint32
}

var errJournal = errors.New("raftsql: internal error: SQLite tried to overwrite or truncate a page in its rollback journal")

func (j *journal) bytesOf(pages int) int64 { return int64(pages) * int64(len(j.buffer)) }

func (j *journal) size() int64 { return j.rest.size + j.bytesOf(j.omitted.count) }

func (j *journal) WriteAt(b []byte, at int64) (int, error) {
	if len(b) == 4 {
		j.number = binary.BigEndian.Uint32(b)
	} else if omitted := j.omit(b, at); omitted {
		return len(b), nil
	}
	i := j.omitted.before(at)
	if i < j.omitted.count && at+int64(len(b)) > j.omitted.at(i).inJournal {
		return 0, j.rest.files.note(errJournal)
	}
	return j.rest.WriteAt(b, at-j.bytesOf(i))
}

// omit appends a page without its bytes, if the base has the same ones.
func (j *journal) omit(page []byte, at int64) (omitted bool) {
	if j.base == nil || j.number == 0 || len(page) < smallestPage || at != j.size() {
		return false
	}
	if j.omitted.count == 0 {
		j.buffer = make([]byte, len(page))
		j.omitted.pageSize = len(page)
	}
	inBase := j.bytesOf(int(j.number - 1))
	if _, err := j.base.ReadAt(j.buffer, inBase); err != nil || !bytes.Equal(j.buffer, page) {
		return false
	}
	j.omitted.add(omittedPage{inJournal: at, inBase: inBase})
	return true
}

func (j *journal) ReadAt(b []byte, at int64) (n int, _ error) {
	for n < len(b) {
		got, err := j.pieceAt(at + int64(n)).Read(b[n:])
		if got == 0 {
			return n, j.rest.files.note(err)
		}
		n += got
	}
	return n, nil
}

// pieceAt returns the bytes from an offset on that lie in one place.
func (j *journal) pieceAt(at int64) io.Reader {
	i, end := j.omitted.before(at), max(at, j.size())
	if i < j.omitted.count {
		p := j.omitted.at(i)
		if skip := at - p.inJournal; skip >= 0 {
			return io.NewSectionReader(j.base, p.inBase+skip, j.bytesOf(1)-skip)
		}
		end = p.inJournal
	}
	return io.NewSectionReader(&j.rest, at-j.bytesOf(i), end-at)
}

func (j *journal) Size() (int64, error) { return j.size(), nil }

func (j *journal) Truncate(size int64) error {
	i := j.omitted.before(size)
	if i < j.omitted.count && size > j.omitted.at(i).inJournal {
		return j.rest.files.note(errJournal)
	}
	j.omitted.truncate(i)
	return j.rest.Truncate(size - j.bytesOf(i))
}

func (j *journal) Close() error {
	j.base.Release()
	return j.rest.Close()
}
