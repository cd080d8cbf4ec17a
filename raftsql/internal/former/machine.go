// Package former reads the data of version 0.4, for package export. The log of that version holds calls of the program's
// commands, which every member ran on a plain SQLite file.
//
// It is frozen, with package sqlconn: a call must have the same effect here as it had in version 0.4.
package former

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/former/sqlconn"
)

// Machine applies entries to a database file, each in one transaction.
type Machine struct {
	program *command.Program
	conn    *sqlconn.Conn
	now     int64 // the latest entry.Time
	paused  bool  // by a kindNote
	// refusals holds the errors that the missing migrations do not explain.
	refusals map[string]bool
	// failure is the first error that the members of version 0.4 may not have had.
	failure error
}

// Open opens or creates a database. Nothing is synced.
func Open(p *command.Program, path string) (*Machine, error) {
	conn, err := sqlconn.Open(path, "")
	if err != nil {
		return nil, err
	}
	m := &Machine{program: p, conn: conn}
	m.exec("PRAGMA synchronous = OFF; PRAGMA journal_mode = MEMORY; PRAGMA cache_size = -16384")
	m.failure = cmp.Or(m.failure, setUp(conn))
	m.each("SELECT clock FROM raftsql_state", nil, func(r sqlconn.Row) { m.now = r.ColumnInt64(0) })
	m.loadPaused()
	if m.failure != nil {
		return nil, errors.Join(m.failure, conn.Close())
	}
	return m, nil
}

// Close closes the database.
func (m *Machine) Close() error { return m.conn.Close() }

// Apply applies an entry of the log. A call that the members have refused changes nothing, and is no error.
func (m *Machine) Apply(data []byte) error {
	e, err := decode(data)
	if err != nil {
		return err
	}
	m.now = max(m.now, e.Time)
	m.conn.Missing = nil
	m.exec("BEGIN; DELETE FROM raftsql_state WHERE 0") // changes() must not tell what came before
	refusal := m.perform(e)
	if refusal == nil {
		m.exec("COMMIT")
	}
	m.rollBack()
	if cause := cmp.Or(m.conn.Missing, refusal); cause != nil && cause != errPaused && (e.Kind == kindCall || e.Kind == kindTick) {
		m.requireNoMigration(e, cause)
	}
	return m.failure
}

// rollBack ends the transaction, unless it has ended. SQL such as INSERT OR ROLLBACK ends it, too.
func (m *Machine) rollBack() {
	m.failure = cmp.Or(m.failure, m.conn.Failure())
	if m.conn.InTransaction() {
		m.exec("ROLLBACK; SELECT 1 FROM raftsql_state") // a query makes SQLite forget an undone schema
	}
}

// exec runs SQL of the library. After a failure, it does nothing.
func (m *Machine) exec(query string, args ...any) { m.each(query, args, nil) }

func (m *Machine) each(query string, args []any, f func(sqlconn.Row)) {
	if m.failure == nil {
		m.failure = m.conn.Each(query, args, f)
	}
}

// requireNoMigration fails if a call has met an error only because the program is ahead of the database. The members
// have run that call with an earlier program, and may have applied it.
func (m *Machine) requireNoMigration(e entry, cause error) {
	done, err := migrationsOf(m.conn)
	key := fmt.Sprint(len(done), e.Name, cause)
	if m.failure = cmp.Or(m.failure, err); m.failure != nil || len(done) >= len(m.program.Migrations) || m.refusals[key] {
		return
	}
	if !m.failsAfterMigrations(e, len(done), cause) {
		m.failure = cmp.Or(m.failure, fmt.Errorf("a call of %q is from before migration %d, and this program cannot run it "+
			"on that older schema: %w", e.Name, len(done)+1, cause))
	}
	if m.refusals == nil || len(m.refusals) > 10000 {
		m.refusals = map[string]bool{}
	}
	m.refusals[key] = true
}

// failsAfterMigrations tries a call after the missing migrations, and undoes both.
func (m *Machine) failsAfterMigrations(e entry, done int, cause error) bool {
	m.exec("BEGIN")
	defer m.rollBack()
	for i := done; i < len(m.program.Migrations); i++ {
		if m.migrate(entry{Number: uint64(i + 1), Input: []byte(m.program.Migrations[i])}) != nil {
			return !sqlconn.IsMissing(cause)
		}
	}
	m.conn.Missing = nil
	refusal := m.perform(e)
	return fmt.Sprint(cmp.Or(m.conn.Missing, refusal)) == cause.Error()
}
