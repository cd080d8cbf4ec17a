package sqlconn

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// view is a driver for package database/sql. All its connections are the one Conn, inside its transaction.
// SQLite's usual driver would not do: a failure must be kept even if the program ignores it.
type view struct{ c *Conn }

func (v view) Connect(context.Context) (driver.Conn, error) { return v, nil }
func (v view) Open(string) (driver.Conn, error)             { return v, nil }
func (v view) Driver() driver.Driver                        { return v }
func (v view) Close() error                                 { return nil }
func (v view) Begin() (driver.Tx, error)                    { return nil, errors.ErrUnsupported }

// during calls f, unless the session has ended.
func (v view) during(f func() error) error {
	return v.c.guard(func() error {
		if !v.c.session.active {
			return sql.ErrTxDone
		}
		return f()
	})
}

func (v view) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	var r result
	err := v.during(func() error {
		before := v.c.raw.TotalChanges()
		err := v.c.script(ctx, query, args, nil)
		if r.id = v.c.raw.LastInsertRowID(); v.c.raw.TotalChanges() > before { // otherwise Changes is of an earlier statement
			r.rows = v.c.raw.Changes()
		}
		return err
	})
	return r, err
}

func (v view) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	r := &rows{view: v, ctx: ctx}
	err := v.during(func() (err error) {
		if r.s, err = v.c.prepare(query); r.s == nil {
			return cmp.Or(err, errors.New("raftsql: the query is empty"))
		}
		if err = r.begin(args); err != nil {
			_ = v.c.release(r.s) // it would repeat the error
		}
		return err
	})
	return r, err
}

func (v view) Prepare(query string) (driver.Stmt, error) {
	return prepared{v, query}, v.during(func() error {
		s, err := v.c.prepare(query)
		if s == nil {
			return err
		}
		return v.c.release(s)
	})
}

// prepared holds only the text, because the Conn keeps all statements.
type prepared struct {
	view
	query string
}

func (prepared) NumInput() int                              { return -1 }
func (prepared) Exec([]driver.Value) (driver.Result, error) { return nil, errors.ErrUnsupported }
func (prepared) Query([]driver.Value) (driver.Rows, error)  { return nil, errors.ErrUnsupported }

func (p prepared) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return p.view.ExecContext(ctx, p.query, args)
}

func (p prepared) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return p.view.QueryContext(ctx, p.query, args)
}

type result struct{ id, rows int64 }

func (r result) LastInsertId() (int64, error) { return r.id, nil }
func (r result) RowsAffected() (int64, error) { return r.rows, nil }

type rows struct {
	view
	ctx          context.Context
	s            *statement
	db           *sql.DB // a session that leaves rows open is the last one of its DB
	names, types []string
	more, taken  bool // there is a row, and Next has returned it
}

// begin runs the query up to its first row. Only then are its columns certain: the schema may have changed.
func (r *rows) begin(args []driver.NamedValue) (err error) {
	if next, err := r.c.prepare(r.s.tail); next != nil {
		return cmp.Or(r.c.release(next), errors.New("raftsql: a query is one statement: use Exec for several"))
	} else if err != nil {
		return err
	}
	if _, err = r.s.bind(args, 0); err != nil {
		return err
	}
	r.db = r.c.db
	r.more, err = r.c.step(r.ctx, r.s)
	for i := range r.s.ColumnCount() {
		r.names, r.types = append(r.names, r.s.ColumnName(i)), append(r.types, strings.ToUpper(r.s.ColumnDeclType(i)))
	}
	return err
}

func (r *rows) Columns() []string                       { return r.names }
func (r *rows) ColumnTypeDatabaseTypeName(i int) string { return r.types[i] }

func (r *rows) Next(values []driver.Value) error {
	return r.during(func() (err error) {
		if r.db != r.c.db {
			return sql.ErrTxDone
		}
		if r.more && r.taken {
			r.more, err = r.c.step(r.ctx, r.s)
		}
		if r.taken = true; !r.more {
			return cmp.Or(err, io.EOF)
		}
		for i := range values {
			values[i] = Value(r.s.Stmt, i)
			if t := r.types[i]; t == "DATE" || t == "DATETIME" || t == "TIMESTAMP" {
				if at, err := sqlite3.TimeFormatAuto.Decode(values[i]); err == nil {
					values[i] = at.UTC()
				}
			}
		}
		return r.s.Err()
	})
}

func (r *rows) Close() error {
	return r.during(func() error {
		if r.db != r.c.db {
			return nil
		}
		return r.c.release(r.s)
	})
}

// Value returns a copy of a column: nil, an int64, a float64, a string or a []byte.
func Value(r Row, column int) any {
	switch r.ColumnType(column) {
	case sqlite3.INTEGER:
		return r.ColumnInt64(column)
	case sqlite3.FLOAT:
		return r.ColumnFloat(column)
	case sqlite3.TEXT:
		return r.ColumnText(column)
	case sqlite3.BLOB:
		return append([]byte{}, r.ColumnRawBlob(column)...)
	}
	return nil
}
