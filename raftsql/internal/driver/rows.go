package driver

import (
	"cmp"
	"context"
	"database/sql/driver"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

const (
	// mostBuffered limits the bytes of rows that must be read ahead to their end.
	mostBuffered = 256 << 20
	// Other rows are read ahead in portions, which grow up to portionRows and portionBytes.
	portionRows  = 128
	portionBytes = 64 << 10
	allRows      = math.MaxInt
	// columnOverhead is about the memory for a column, beside its name.
	columnOverhead = 64
)

// cursor is the part of a query that a call of the conn uses.
type cursor struct {
	stmt         *prepared // nil after the last row
	names, types []string
	values       []driver.Value // of the rows that were read ahead
	bytes        int            // about the size of the last portion
	wrote        bool           // a function may write, also in a SELECT
}

// fetch reads up to n rows, and keeps them if asked to.
func (c *conn) fetch(r *cursor, n int, keep bool) (err error) {
	p := r.stmt
	bytes := 0
	changes := c.raw.TotalChanges()
	for i := 0; n == allRows || i < n && bytes < portionBytes; i++ {
		if c.limits.budget != nil {
			*c.limits.budget++ // Step calls Err, too
		}
		more := p.Step()
		r.wrote = r.wrote || c.raw.TotalChanges() != changes
		if keep && r.names == nil { // only now are the columns certain: SQLite may have prepared the statement again
			bytes += r.describeColumns(p)
		}
		c.rules.requireRoom(bytes)
		if bytes > mostBuffered {
			panic(fmt.Sprintf("the result would need more than %d MiB of rows to be "+
				"buffered in memory", mostBuffered>>20)) // to end the statement would commit it
		}
		if !more {
			r.stmt, r.bytes = nil, bytes
			stepErr := p.Err()
			releaseErr := c.release(p)
			return cmp.Or(stepErr, releaseErr)
		}
		for i := range r.names {
			value, size := columnValue(p.Stmt, i)
			r.values = append(r.values, value)
			bytes += size
		}
	}
	return nil
}

// describeColumns notes the names and types of the columns, and returns the memory that they need.
func (r *cursor) describeColumns(p *prepared) (bytes int) {
	for i := range p.ColumnCount() {
		r.names = append(r.names, p.ColumnName(i))
		r.types = append(r.types, strings.ToUpper(p.ColumnDeclType(i)))
		bytes += columnOverhead + len(r.names[i])
	}
	return bytes
}

// rows are the result of a query. While they have a statement, they are in session.reading.
type rows struct {
	cursor
	session *session
	ctx     context.Context
	taken   int
	err     error // follows the values
}

func (r *rows) Columns() []string                       { return r.names }
func (r *rows) ColumnTypeDatabaseTypeName(i int) string { return r.types[i] }

func (r *rows) Next(values []driver.Value) error {
	if s := r.session; len(r.values) == 0 && r.stmt != nil {
		r.readAhead(r.ctx, min(portionRows, 1+r.taken/2))
		if r.err != nil {
			r.err = s.fail(r.ctx, r.err, r.wrote)
		}
		s.afterRows()
	}
	if len(r.values) == 0 {
		return cmp.Or(outcome(effects{}, r.err), io.EOF)
	}
	for i := range values {
		values[i] = r.session.scanned(r.values[i], r.types[i])
	}
	r.values = r.values[len(r.names):]
	r.taken++
	return nil
}

func (r *rows) readAhead(ctx context.Context, n int) {
	s := r.session
	c := r.session.conn
	next := r.cursor
	r.err = c.call(s.limits(ctx), func() error { return c.fetch(&next, n, true) })
	if !c.broken {
		r.cursor = next
	}
	if r.stmt == nil || c.broken {
		r.end(r.err)
	}
}

// end gives up the statement. The error follows the rows that were read.
func (r *rows) end(why error) {
	s, p := r.session, r.stmt
	if c := s.conn; p != nil && !c.broken {
		_ = c.call(unlimited, func() error { return c.release(p) }) // it has only read
	}
	r.stmt, r.err = nil, why
	s.reading = slices.DeleteFunc(s.reading, func(other *rows) bool { return other == r })
}

func (r *rows) Close() error {
	if r.stmt != nil {
		r.end(nil)
		r.session.afterRows()
	}
	return nil
}

// afterRows gives up a version that only open rows have needed, or whose conn they have broken.
func (s *session) afterRows() {
	unneeded := !s.isOpen() && len(s.reading) == 0
	if s.view != nil && (s.conn.broken || unneeded) {
		s.ruin(breakdown{errEnded})
	}
}
