package former

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/former/sqlconn"
	"github.com/raft/raft/raftsql/internal/schema"
)

// These limits decide which entries are refused.
const (
	commandSteps   = 100e6
	migrationSteps = 4e9
	maxResult      = 1 << 20
	rememberFor    = 24 * time.Hour
)

var errPaused = errors.New("the calls are paused for the switch to pages")

// perform returns why the members have refused an entry, or nil.
func (m *Machine) perform(e entry) error {
	switch {
	case e.Kind == kindAnnounce || e.Kind == kindNote:
		m.exec("REPLACE INTO raftsql_members VALUES (?, ?)", int64(e.Number), string(e.Input))
		m.loadPaused()
		return nil
	case m.paused:
		return errPaused
	case e.Kind == kindMigrate:
		return m.migrate(e)
	case e.Kind == kindTick:
		return m.tick(e)
	case e.Key != "":
		return m.callOnce(e)
	}
	_, err := m.call(e)
	return err
}

func (m *Machine) loadPaused() {
	const query = "SELECT count(*) FROM raftsql_members WHERE id = 0 AND abilities ->> 0 = 'paused'"
	m.each(query, nil, func(r sqlconn.Row) { m.paused = r.ColumnBool(0) })
}

// call runs a command. If the program cannot, that is a failure: the members have applied it.
func (m *Machine) call(e entry) (any, error) {
	c, known := m.program.Commands[e.Name]
	body, err := command.Body(nil), errors.New("the command is not defined")
	if known {
		body, err = c.Bind(e.Input)
	}
	if err != nil {
		m.failure = cmp.Or(m.failure, fmt.Errorf("this program cannot run a call of %q: %w", e.Name, err))
		return nil, m.failure
	}
	return m.run(e, commandSteps, func(db *sql.DB, now time.Time) (any, error) { return body(db, now) })
}

func (m *Machine) run(e entry, steps int64, body func(*sql.DB, time.Time) (any, error)) (value any, err error) {
	s := sqlconn.Session{Now: time.Unix(0, m.now).UTC(), Steps: steps}
	copy(s.Seed[:], e.Seed[:])
	err = m.conn.Run(s, func(db *sql.DB) (err error) {
		defer func() {
			if reason := recover(); reason != nil {
				err = &command.Panic{Name: e.Name, Reason: reason}
			}
		}()
		value, err = body(db, s.Now)
		return err
	})
	if err == nil && m.conn.Altered() {
		err = checkReserved(m.conn)
	}
	return value, err
}

func (m *Machine) callOnce(e entry) error {
	key, expired := []byte(e.Key), m.now-int64(rememberFor)
	var repeated bool
	m.each("SELECT 1 FROM raftsql_once WHERE key = ? AND at > ?", []any{key, expired}, func(sqlconn.Row) { repeated = true })
	if repeated {
		return nil
	}
	value, err := m.call(e)
	if err != nil {
		return err
	}
	result, err := m.program.Commands[e.Name].Remember(value)
	if err == nil && len(result) > maxResult {
		err = fmt.Errorf("it has %d bytes, more than %d", len(result), maxResult)
	}
	if err != nil {
		return fmt.Errorf("raftsql: the command %q is undone, because Once cannot remember its result: %w", e.Name, err)
	}
	// Each new key removes a few old ones, so no command has much to do.
	m.exec(`DELETE FROM raftsql_once WHERE id < (SELECT min(id) + 4 FROM raftsql_once) AND at <= ?;
		REPLACE INTO raftsql_once (key, request, result, at) VALUES (?, ?, ?, ?)`,
		expired, key, command.Request{Name: e.Name, Input: e.Input}.Sum(), result, m.now)
	return nil
}

// tick uses the proposer's own clock: that of the database stands still after a member has been far ahead.
func (m *Machine) tick(e entry) error {
	period := time.Duration(e.Number)
	since := period
	m.each("SELECT at FROM raftsql_ticks WHERE name = ?", []any{e.Name}, func(r sqlconn.Row) { since = time.Duration(e.Time - r.ColumnInt64(0)) })
	if since.Abs() < period {
		return nil
	}
	m.exec("REPLACE INTO raftsql_ticks VALUES (?, ?)", e.Name, e.Time)
	_, err := m.call(e)
	return err
}

// migrate runs a migration as SQLite's manual advises: without foreign keys, so that a table can be rebuilt, and
// with a check of them afterwards.
func (m *Machine) migrate(e entry) error {
	done, err := migrationsOf(m.conn)
	switch text := string(e.Input); {
	case err != nil:
		return err
	case e.Number == 0 || e.Number > uint64(len(done))+1:
		return nil // a restore has come between, and its proposer will begin again
	case e.Number <= uint64(len(done)):
		return schema.RequireSame(int(e.Number), done[e.Number-1], text)
	}
	before, _ := m.orphans(e) // the migration may be the one that corrects such an error
	_ = m.conn.EnforceForeignKeys(false)
	_, err = m.run(e, migrationSteps, func(db *sql.DB, _ time.Time) (any, error) { return db.Exec(string(e.Input)) })
	_ = m.conn.EnforceForeignKeys(true) // the connection keeps an error
	if err == nil {
		var after int64
		if after, err = m.orphans(e); after > before {
			err = fmt.Errorf("it leaves %d rows whose FOREIGN KEY leads nowhere; ON DELETE has no effect in a migration", after)
		}
	}
	if err == nil {
		err = m.checkDeferred(e)
	}
	if err != nil {
		return fmt.Errorf("raftsql: migration %d has failed, and changed nothing: %w", e.Number, err)
	}
	m.exec("INSERT INTO raftsql_migrations VALUES (?, ?)", int64(e.Number), string(e.Input))
	return nil
}

func (m *Machine) orphans(e entry) (n int64, err error) {
	_, err = m.run(e, migrationSteps, func(db *sql.DB, _ time.Time) (any, error) {
		return nil, db.QueryRow("SELECT count(*) FROM pragma_foreign_key_check").Scan(&n)
	})
	return n, err
}

// checkDeferred refuses orphans in a table with a deferred foreign key. SQLite only counts the violations of those
// keys. A command that mends old orphans could take that count below zero, and the commit of its batch would fail.
func (m *Machine) checkDeferred(e entry) error {
	var table sql.NullString
	_, err := m.run(e, migrationSteps, func(db *sql.DB, _ time.Time) (any, error) {
		return nil, db.QueryRow(`SELECT min(name) FROM sqlite_schema s
			WHERE iif(type = 'table' AND sql LIKE '%initially%deferred%', EXISTS (SELECT 1 FROM pragma_foreign_key_check(s.name)), 0)`).Scan(&table)
	})
	if err == nil && table.Valid {
		err = fmt.Errorf("the table %q has a deferred FOREIGN KEY, and rows that lead nowhere: correct those that PRAGMA foreign_key_check lists", table.String)
	}
	return err
}
