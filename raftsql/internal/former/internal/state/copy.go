package state

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/internal/former/internal/sqlconn"
	"github.com/raft/raft/replica"
)

// Snapshot implements replica.Machine. A snapshot is a database file.
func (m *Machine) Snapshot() (func(io.Writer) error, error) { return m.Copy(context.Background()) }

// Copy is like Snapshot, but may run beside all other methods. It copies the pages, because
// VACUUM might give rows other ids. They pass through a file, so that a slow
// writer does not make the write-ahead log grow.
func (m *Machine) Copy(ctx context.Context) (func(io.Writer) error, error) {
	r, err := m.beginRead()
	if err != nil {
		return nil, err
	}
	return func(w io.Writer) error {
		path, err := m.disk.store(func(io.Writer) error { return nil })
		defer m.disk.remove(path)
		if err == nil {
			err = r.CopyTo(ctx, path, m.disk.VFS)
		}
		if m.endRead(r); err != nil {
			return fmt.Errorf("raftsql: copying the database: %w", err)
		}
		if err := m.disk.detach(path); err != nil {
			return err
		}
		return m.disk.send(path, func(file io.Reader) error {
			_, err := io.Copy(w, file)
			return err
		})
	}, nil
}

// detach makes a copy a single file that belongs to no place in the log.
func (d Disk) detach(path string) error {
	c, err := sqlconn.Open(path, d.VFS)
	if err != nil {
		return err
	}
	return cmp.Or(c.Exec("PRAGMA synchronous = OFF; PRAGMA journal_mode = OFF; UPDATE raftsql_state SET applied = 0"), c.Close())
}

// send calls f with the content of a file.
func (d Disk) send(path string, f func(io.Reader) error) error {
	return d.use(path, false, func(file raftlog.File) error { return f(io.NewSectionReader(file, 0, math.MaxInt64)) })
}

// Restore implements replica.Machine. Each snapshot and each staged file has the applied index 0.
func (m *Machine) Restore(r io.Reader) error {
	d, next := m.disk, m.file.number+1
	path, err := d.store(func(w io.Writer) error {
		_, err := io.Copy(w, r)
		return err
	})
	defer d.remove(path)
	for _, step := range []func() error{
		func() error { return d.use(path, false, raftlog.File.Sync) },
		func() error { return d.FS.Rename(path, d.path(next)) },
		func() error { return d.FS.SyncDir(d.Dir) },
		func() error { return m.open(next) },
	} {
		if err == nil {
			err = step()
		}
	}
	if err != nil {
		return fmt.Errorf("raftsql: storing the database: %w", err)
	}
	m.revised = true
	_, err = m.load()
	return err
}

// Digest implements replica.Digester. It covers the schema and the rows, not the pages.
func (m *Machine) Digest() (func(replica.DigestWriter) error, error) { return m.digest() }

func (m *Machine) digest(without ...string) (func(replica.DigestWriter) error, error) {
	r, err := m.beginRead()
	if err != nil {
		return nil, err
	}
	return func(to replica.DigestWriter) error {
		defer m.endRead(r)
		all, err := tablesOf(r.Conn)
		queries := []string{"SELECT type, name, sql FROM sqlite_schema ORDER BY type, name"}
		for _, t := range slices.DeleteFunc(all, func(t table) bool { return slices.Contains(without, t.name) }) {
			queries = append(queries, "SELECT "+cmp.Or(comparedColumns[t.name], t.rowID+", "+strings.Join(t.columns, ", "))+" FROM "+sqlconn.Quote(t.name)+" ORDER BY "+t.order)
		}
		w := bufio.NewWriter(to)
		for _, query := range queries {
			if err == nil {
				err = cmp.Or(r.Each(query, nil, func(row sqlconn.Row) { writeRow(w, row) }), w.WriteByte(0), w.Flush())
			}
		}
		return err
	}, nil
}

// Members commit at different indexes. A remembered result may have more fields in a later version of the program.
var comparedColumns = map[string]string{"raftsql_state": "clock", "raftsql_once": "id, key, at, request"}

// writeRow leaves errors to Flush.
func writeRow(w *bufio.Writer, row sqlconn.Row) {
	for i := range row.ColumnCount() {
		number, data := uint64(0), []byte(nil)
		kind := row.ColumnType(i)
		switch kind {
		case sqlite3.INTEGER:
			number = uint64(row.ColumnInt64(i))
		case sqlite3.FLOAT:
			number = math.Float64bits(row.ColumnFloat(i))
		case sqlite3.TEXT, sqlite3.BLOB:
			data = row.ColumnRawBlob(i)
			number = uint64(len(data))
		}
		_, _ = w.Write(binary.AppendUvarint(append(w.AvailableBuffer(), byte(kind)), number))
		_, _ = w.Write(data)
	}
}

// table describes a table. Except for the name, its fields are SQL.
type table struct {
	name    string
	columns []string
	// rowID is NULL if the table has none, or hides it. order is that in which SQLite stores the rows.
	rowID, order string
}

func tablesOf(c *sqlconn.Conn) (all []table, _ error) {
	names, _ := c.Texts("SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name") // c keeps its first error
	for _, name := range names {
		t, ids, key := table{name: name, rowID: "NULL"}, []string{"rowid", "_rowid_", "oid"}, []string(nil)
		_ = c.Each("SELECT name, hidden FROM pragma_table_xinfo(?)", []any{name}, func(r sqlconn.Row) {
			ids = slices.DeleteFunc(ids, func(id string) bool { return strings.EqualFold(id, r.ColumnText(0)) })
			if generated := r.ColumnBool(1); !generated {
				t.columns = append(t.columns, sqlconn.Quote(r.ColumnText(0)))
			}
		})
		// Only a table WITHOUT ROWID is an index, too.
		_ = c.Each(`SELECT name, coll, iif("desc", ' DESC', '') FROM pragma_index_xinfo(?) WHERE key`, []any{name}, func(r sqlconn.Row) {
			key = append(key, sqlconn.Quote(r.ColumnText(0))+" COLLATE "+sqlconn.Quote(r.ColumnText(1))+r.ColumnText(2))
		})
		if len(key) == 0 && len(ids) > 0 {
			t.rowID = ids[0]
		}
		t.order = cmp.Or(strings.Join(key, ", "), t.rowID)
		all = append(all, t)
	}
	return all, c.Failure()
}
