package state

import (
	"bytes"
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/former/internal/entry"
	"github.com/raft/raft/raftsql/internal/former/internal/sqlconn"
	"github.com/raft/raft/raftsql/internal/schema"
)

// These limits decide which entries are refused, so all members need the same ones.
const (
	commandSteps   = 100e6
	migrationSteps = 4e9
	maxResult      = 1 << 20
	rememberFor    = 24 * time.Hour
)

func (m *Machine) perform(a *applied) (any, error) {
	switch {
	case a.Kind == entry.Announce || a.Kind == entry.Note:
		m.revised = true
		m.exec("REPLACE INTO raftsql_members VALUES (?, ?)", int64(a.Number), string(a.Input))
		m.loadPaused()
		return nil, nil
	case m.paused:
		return nil, ErrPaused
	case a.Kind == entry.Migrate:
		return nil, m.migrate(a)
	case a.Kind == entry.Tick:
		return m.tick(a)
	case a.Key != "":
		return m.callOnce(a)
	}
	return m.call(a)
}

// call runs a command. If this member cannot, it must stop: the others have applied it.
func (m *Machine) call(a *applied) (any, error) {
	c, known := m.program.Commands[a.Name]
	body, err := command.Body(nil), errors.New("the command is not defined")
	if known {
		body, err = c.Bind(a.Input)
	}
	if err != nil {
		m.failure = cmp.Or(m.failure, fmt.Errorf("the log holds a command %q that this version of the program cannot run: %w. Start a version that can", a.Name, err))
		return nil, m.failure
	}
	return m.run(a, commandSteps, func(db *sql.DB, now time.Time) (any, error) { return body(db, now) })
}

func (m *Machine) run(a *applied, steps int64, body func(*sql.DB, time.Time) (any, error)) (value any, err error) {
	s := sqlconn.Session{Now: time.Unix(0, a.now).UTC(), Steps: steps}
	copy(s.Seed[:], a.Seed[:])
	err = m.writer.Run(s, func(db *sql.DB) (err error) {
		defer func() {
			if reason := recover(); reason != nil {
				err = &command.Panic{Name: a.Name, Reason: reason, Stack: debug.Stack()}
			}
		}()
		value, err = body(db, s.Now)
		return err
	})
	if err == nil && m.writer.Altered() {
		err = checkReserved(m.writer)
	}
	return value, err
}

func (m *Machine) callOnce(a *applied) (value any, err error) {
	key, request, expired := []byte(a.Key), command.Request{Name: a.Name, Input: a.Input}.Sum(), a.now-int64(rememberFor)
	m.each("SELECT request, result FROM raftsql_once WHERE key = ? AND at > ?", []any{key, expired}, func(r sqlconn.Row) {
		if value = command.Remembered(r.ColumnBlob(1, nil)); !bytes.Equal(r.ColumnRawBlob(0), request) {
			err = command.ErrKeyReused
		}
	})
	if value != nil {
		return value, err
	}
	if value, err = m.call(a); err != nil {
		return nil, err
	}
	result, err := m.program.Commands[a.Name].Remember(value)
	if err == nil && len(result) > maxResult {
		err = fmt.Errorf("it has %d bytes, more than %d", len(result), maxResult)
	}
	if err != nil {
		return nil, fmt.Errorf("raftsql: the command %q is undone, because Once cannot remember its result: %w", a.Name, err)
	}
	// Each new key removes a few old ones, so no command has much to do.
	m.exec(`DELETE FROM raftsql_once WHERE id < (SELECT min(id) + 4 FROM raftsql_once) AND at <= ?;
		REPLACE INTO raftsql_once (key, request, result, at) VALUES (?, ?, ?, ?)`, expired, key, request, result, a.now)
	return value, nil
}

// tick returns the time until the command is due again. It uses the proposer's own clock: that of the
// database stands still after a member has been far ahead.
func (m *Machine) tick(a *applied) (any, error) {
	period := time.Duration(a.Number)
	since := period
	m.each("SELECT at FROM raftsql_ticks WHERE name = ?", []any{a.Name}, func(r sqlconn.Row) { since = time.Duration(a.Time - r.ColumnInt64(0)) })
	if since.Abs() < period {
		return period - since, nil
	}
	m.exec("REPLACE INTO raftsql_ticks VALUES (?, ?)", a.Name, a.Time)
	_, err := m.call(a)
	return period, err
}

// migrate runs a migration as SQLite's manual advises: without foreign keys, so that a table can be rebuilt, and
// with a check of them afterwards.
func (m *Machine) migrate(a *applied) error {
	done, err := migrationsOf(m.writer)
	switch text := string(a.Input); {
	case err != nil:
		return err
	case a.Number == 0 || a.Number > uint64(len(done))+1:
		return nil // a restore has come between, and its proposer will begin again
	case a.Number <= uint64(len(done)):
		return schema.RequireSame(int(a.Number), done[a.Number-1], text)
	}
	before, _ := m.orphans(a) // the migration may be the one that corrects such an error
	_ = m.writer.EnforceForeignKeys(false)
	_, err = m.run(a, migrationSteps, func(db *sql.DB, _ time.Time) (any, error) { return db.Exec(string(a.Input)) })
	_ = m.writer.EnforceForeignKeys(true) // the writer keeps an error
	if err == nil {
		var after int64
		if after, err = m.orphans(a); after > before {
			err = fmt.Errorf("it leaves %d rows whose FOREIGN KEY leads nowhere; ON DELETE has no effect in a migration", after)
		}
	}
	if err == nil {
		err = m.checkDeferred(a)
	}
	if err != nil {
		return fmt.Errorf("raftsql: migration %d has failed, and changed nothing: %w", a.Number, err)
	}
	m.revised = true
	m.exec("INSERT INTO raftsql_migrations VALUES (?, ?)", int64(a.Number), string(a.Input))
	return nil
}

func (m *Machine) orphans(a *applied) (n int64, err error) {
	_, err = m.run(a, migrationSteps, func(db *sql.DB, _ time.Time) (any, error) {
		return nil, db.QueryRow("SELECT count(*) FROM pragma_foreign_key_check").Scan(&n)
	})
	return n, err
}

// checkDeferred refuses orphans in a table with a deferred foreign key. SQLite only counts the violations of those
// keys. A command that mends old orphans could take that count below zero, and the commit of its batch would fail.
func (m *Machine) checkDeferred(a *applied) error {
	var table sql.NullString
	_, err := m.run(a, migrationSteps, func(db *sql.DB, _ time.Time) (any, error) {
		return nil, db.QueryRow(`SELECT min(name) FROM sqlite_schema s
			WHERE iif(type = 'table' AND sql LIKE '%initially%deferred%', EXISTS (SELECT 1 FROM pragma_foreign_key_check(s.name)), 0)`).Scan(&table)
	})
	if err == nil && table.Valid {
		err = fmt.Errorf("the table %q has a deferred FOREIGN KEY, and rows that lead nowhere: correct those that PRAGMA foreign_key_check lists", table.String)
	}
	return err
}
