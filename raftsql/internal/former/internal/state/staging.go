package state

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/raft/raft/raftsql/internal/former/internal/sqlconn"
)

// Stage makes a state of the database that `write` writes, and passes it to f. That state has all migrations of the program.
// It keeps the clock and the abilities of the running cluster.
func (m *Machine) Stage(ctx context.Context, write func(io.Writer) error, f func(state io.Reader) error) error {
	path, err := m.disk.store(write)
	defer m.disk.remove(path)
	if err != nil {
		return err
	}
	present, err := m.Catalog()
	if err != nil {
		return err
	}
	staged := &Machine{program: m.program}
	if staged.writer, err = sqlconn.Open(path, m.disk.VFS); err != nil {
		return err
	}
	staged.writer.EndWith(ctx)
	if err = check(staged.writer); err == nil {
		err = staged.adopt(present)
	}
	if err = cmp.Or(ctx.Err(), err, staged.writer.Close()); err != nil {
		return err
	}
	return m.disk.send(path, f)
}

// check returns why a database cannot be the state.
func check(c *sqlconn.Conn) error {
	_ = c.Exec("PRAGMA synchronous = OFF; PRAGMA journal_mode = DELETE") // c keeps its first error
	if virtual, _ := c.Texts("SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage = 0"); len(virtual) > 0 {
		return fmt.Errorf("the database has the virtual tables %q, which are not supported: drop them in a copy of the file, "+
			"and restore that", virtual)
	}
	switch found, err := c.Texts("PRAGMA integrity_check(3)"); {
	case errors.Is(err, sqlite3.CORRUPT) || errors.Is(err, sqlite3.NOTADB):
		return fmt.Errorf("the database is corrupt: %w", err)
	case err != nil:
		return fmt.Errorf("the database cannot be checked: %w", err)
	case !slices.Equal(found, []string{"ok"}):
		return fmt.Errorf("the database is corrupt: %q", found)
	}
	all, err := tablesOf(c)
	if err == nil && len(all) == 0 {
		return errors.New("the database has no tables. The tables may still be in the write-ahead log (-wal) of the original " +
			"file: copy the original with VACUUM INTO, and restore the copy")
	}
	for _, t := range all {
		query := "SELECT ? FROM " + sqlconn.Quote(t.name) + " WHERE " + t.rowID + " = 9223372036854775807"
		if full, _ := c.Texts(query, t.name); len(full) > 0 {
			return sqlconn.HighestRowID(full[0])
		}
	}
	return c.Exec("DROP TABLE IF EXISTS sqlite_stat1; DROP TABLE IF EXISTS sqlite_stat4")
}

func (m *Machine) adopt(present *Catalog) error {
	plain, err := setUp(m.writer)
	if err = cmp.Or(err, checkReserved(m.writer)); err != nil {
		return err
	}
	var lacks []string
	if plain {
		var version int
		if version, lacks, err = m.program.versionOf(m.writer); err != nil {
			return err
		}
		for i, text := range m.program.Migrations[:version] {
			m.exec("INSERT INTO raftsql_migrations VALUES (?, ?)", int64(i+1), text)
		}
	}
	done, _ := migrationsOf(m.writer)
	if known := len(m.program.Migrations); len(done) > known {
		return fmt.Errorf("the database has a newer schema: it has run %d migrations, but this application has only %d. "+
			"Restore it with a newer version of the application", len(done), known)
	}
	if _, err = m.load(); cmp.Or(err, m.program.Check(done)) != nil {
		return cmp.Or(err, m.program.Check(done))
	}
	if err := m.program.CheckPlain(len(done)); err != nil {
		return err
	}
	m.now, m.paused = max(m.now, present.clock), false
	for i := len(done); i < len(m.program.Migrations); i++ {
		if r := m.Apply(m.program.Migration(i).Stamped()); r.Err != nil && len(lacks) > 0 {
			return fmt.Errorf("the tables, columns and indexes of the database match no schema version of the application; "+
				"compared with the latest, the database lacks %.500s: %w", strings.Join(lacks, ", "), r.Err)
		} else if r.Err != nil {
			return r.Err
		}
	}
	m.begin()
	if err := m.checkDeferred(&applied{}); err != nil {
		return err
	}
	m.exec("DELETE FROM raftsql_members")
	for id, abilities := range present.Abilities {
		m.Apply(Announcement(id, abilities).Stamped()) // Commit returns an error
	}
	return m.Commit(0)
}

// versionOf returns how many migrations a database from elsewhere has behind it. That is the first version with the
// same tables, columns, indexes, views and triggers, or else 0, with what it lacks. Those that no migration makes do not matter.
func (p *Program) versionOf(c *sqlconn.Conn) (version int, lacks []string, _ error) {
	model, err := sqlconn.Open(":memory:", "")
	if err != nil {
		return 0, nil, err
	}
	defer model.Close()
	_, err = setUp(model)
	m, versions, ever := &Machine{program: p, writer: model}, []map[string]bool{{}}, map[string]bool{}
	for i := range p.Migrations {
		if r := m.Apply(p.Migration(i).Stamped()); r.Err != nil {
			break // it may need the tables of that database
		}
		versions = append(versions, partsOf(model))
		maps.Copy(ever, versions[i+1])
	}
	has := partsOf(c)
	maps.DeleteFunc(has, func(part string, _ bool) bool { return !ever[part] })
	version = slices.IndexFunc(versions, func(v map[string]bool) bool { return maps.Equal(v, has) })
	if version <= 0 {
		lacks = slices.DeleteFunc(slices.Sorted(maps.Keys(versions[len(versions)-1])), func(part string) bool { return has[part] })
	}
	return max(0, version), lacks, cmp.Or(err, m.failure, c.Failure())
}

// partsOf leaves an error to the connection.
func partsOf(c *sqlconn.Conn) map[string]bool {
	parts := map[string]bool{}
	_ = c.Each(`SELECT lower(ifnull('column ' || s.name || '.' || c.name, s.type || ' ' || s.name)) FROM sqlite_schema s LEFT JOIN pragma_table_xinfo(iif(s.type = 'table', s.name, '')) c
		WHERE s.name NOT GLOB 'sqlite_*' AND s.name NOT GLOB 'raftsql_*'`, nil, func(r sqlconn.Row) { parts[r.ColumnText(0)] = true })
	return parts
}
