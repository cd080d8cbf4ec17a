// Package unused finds the bytes of a SQLite file that hold no data, and replaces them by zeros. SQLite leaves deleted
// and moved rows there: in free pages, between the cells of a b-tree page, and at the end of an overflow chain.
//
// Only the path from the first page says what a page is, so walk.go follows all references. page.go reads one page, as
// https://sqlite.org/fileformat2.html describes it. A page to which nothing refers, such as a pointer map, stays as it is.
package unused

import (
	"bytes"
	"context"
	"errors"
	"io"
)

// ErrMalformed says that the structure of a file is corrupt. Then no byte is known to be unused.
var ErrMalformed = errors.New("the structure of the database is corrupt")

// Map knows the role of each page of a file.
type Map struct {
	file  *file
	roles []role // by page number
	// Dirty says that an unused byte is not zero.
	Dirty bool
}

// Survey reads a whole file. It fails with ErrMalformed if that has a page with two roles.
func Survey(ctx context.Context, r io.ReaderAt, size int64) (*Map, error) {
	f, err := open(r, size)
	if err != nil {
		return nil, err
	}
	m := &Map{file: f, roles: make([]role, f.pages+1)}
	_, err = f.walk(Cursor{}, func(p reference) (bool, error) {
		if m.roles[p.page].kind != unknown {
			return false, ErrMalformed
		}
		m.roles[p.page] = p.role
		m.Dirty = m.Dirty || f.isDirty()
		return true, ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	return m, nil
}

// Copy writes the file with zeros for its unused bytes.
func (m *Map) Copy(w io.Writer) error {
	f := m.file
	for page := range f.pages {
		if _, err := f.read(reference{page: uint32(page + 1), role: m.roles[page+1]}); err != nil {
			return err
		}
		if _, err := w.Write(f.wiped); err != nil {
			return err
		}
	}
	end := f.pages * int64(len(f.page))
	_, err := io.Copy(w, io.NewSectionReader(f.reader, end, f.size-end))
	return err
}

// Cursor is a place in a walk over all pages. The zero Cursor is the start.
//
// It counts references, and names no page. So a walk may go on in a later version of the file, and still reaches each
// page by references of that version. It may then miss pages that have moved.
type Cursor struct {
	// path has the index of a reference for each level.
	path []int
	// Done says that no page is left.
	Done bool
}

// Walk calls visit for the pages from a cursor on. `wiped` is the new content for the offset, or nil if the page is
// clean. If visit returns false, Walk returns the cursor of that page. Survey must have accepted the file, or an earlier version.
func Walk(r io.ReaderAt, size int64, from Cursor, visit func(offset int64, wiped []byte) (goOn bool, _ error)) (Cursor, error) {
	f, err := open(r, size)
	if err != nil {
		return from, err
	}
	return f.walk(from, func(p reference) (bool, error) {
		if !f.isDirty() {
			return visit(f.offset(p.page), nil)
		}
		return visit(f.offset(p.page), f.wiped)
	})
}

func (f *file) isDirty() bool { return !bytes.Equal(f.page, f.wiped) }

// level has the references of one page, of which `at` is the present one.
type level struct {
	references []reference
	at         int
}

// walk calls visit after it has read a page.
func (f *file) walk(from Cursor, visit func(reference) (goOn bool, _ error)) (Cursor, error) {
	levels, err := f.descend(from.path)
	if err != nil {
		return from, err
	}
	for {
		top := &levels[len(levels)-1]
		if top.at >= len(top.references) {
			if levels = levels[:len(levels)-1]; len(levels) == 0 {
				return Cursor{Done: true}, nil
			}
			levels[len(levels)-1].at++
			continue
		}
		if isCycle := int64(len(levels)) > f.pages; isCycle {
			return from, ErrMalformed
		}
		p := top.references[top.at]
		references, err := f.read(p)
		if err != nil {
			return from, err
		}
		if goOn, err := visit(p); err != nil || !goOn {
			return cursorOf(levels), err
		}
		levels = append(levels, level{references: references})
	}
}

// descend follows a path as far as it still exists.
func (f *file) descend(path []int) ([]level, error) {
	levels := []level{{references: f.roots}}
	for i, at := range path {
		top := &levels[i]
		top.at = at
		if i == len(path)-1 || at >= len(top.references) {
			break
		}
		references, err := f.read(top.references[at])
		if err != nil {
			return nil, err
		}
		levels = append(levels, level{references: references})
	}
	return levels, nil
}

func cursorOf(levels []level) (c Cursor) {
	for _, l := range levels {
		c.path = append(c.path, l.at)
	}
	return c
}
