// Package schema brings a database in line with a program. migrations.go runs the migrations, and check.go and
// adopt.go prepare a file for a restore.
package schema

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/replica"
)

// The library makes each of its tables when it first needs it.
const createMigrations = "CREATE TABLE IF NOT EXISTS raftsql_migrations (number INTEGER PRIMARY KEY, text TEXT NOT NULL)"

// section matches the comments of goose, sql-migrate, dbmate and tern that begin the way forward, or the way back.
var section = regexp.MustCompile(`(?i)^[\s\x{feff}]*--+\s*(?:(?:\+goose\s|\+migrate\s|migrate:)\s*(up|down)\b|create above / drop below)`)

// Up returns a migration without its way back.
func Up(migration string) string {
	var up strings.Builder
	forward := true
	for line := range strings.Lines(migration) {
		if found := section.FindStringSubmatch(line); found != nil {
			forward = strings.EqualFold(found[1], "up")
		}
		if forward {
			up.WriteString(line)
		}
	}
	return up.String()
}

// EditedError is the error of RequireSame.
type EditedError struct{ error }

// RequireSame returns an error if a migration was edited. It ignores white space, which editors and git may change.
// The error quotes neither text: all callers get it, and a migration may insert a password.
func RequireSame(number int, done, given string) error {
	left, line, same := strings.Fields(strings.TrimPrefix(done, "\ufeff")), 0, true
	for text := range strings.Lines(strings.TrimPrefix(given, "\ufeff")) {
		line++
		words := strings.Fields(text)
		if same = len(words) <= len(left) && slices.Equal(words, left[:len(words)]); !same {
			break
		}
		left = left[len(words):]
	}
	if same && len(left) == 0 {
		return nil
	}
	return EditedError{fmt.Errorf("raftsql: migration %d was edited: the database has run a text that differs in line %d. "+
		"Put back the former text, which is in the table raftsql_migrations, and append a new migration", number, max(1, line))}
}

// column returns the only column of all rows.
func column(tx *sql.Tx, query string, args ...any) (all []string, _ error) {
	rows, err := tx.Query(query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		all = append(all, "")
		if err := rows.Scan(&all[len(all)-1]); err != nil {
			return nil, err
		}
	}
	return all, rows.Err()
}

// HasTable reports whether the database has a table.
func HasTable(tx *sql.Tx, name string) (bool, error) {
	found, err := column(tx, "SELECT name FROM sqlite_schema WHERE name = ?", name)
	return len(found) > 0, err
}

// Migrations are those of a program.
type Migrations []string

// done returns how many migrations the database has run. It fails if one of them is another one in the program.
func (m Migrations) done(tx *sql.Tx) (int, error) {
	if has, err := HasTable(tx, "raftsql_migrations"); !has {
		return 0, err
	}
	texts, err := column(tx, "SELECT text FROM raftsql_migrations ORDER BY number")
	for i := range min(len(texts), len(m)) {
		err = cmp.Or(err, RequireSame(i+1, Up(texts[i]), Up(m[i])))
	}
	return len(texts), err
}

// Done is like done, in a read of its own. With a malformed schema, none counts as missing: SQLite then refuses all
// statements but the repair, and that must get through.
func (m Migrations) Done(ctx context.Context, pool *driver.Pool) (n int, err error) {
	err = pool.Run(ctx, driver.Read, func(tx *sql.Tx, _ time.Time) error {
		n, err = m.done(tx)
		return err
	})
	if isMalformedSchema(err) {
		return len(m), nil
	}
	return n, err
}

// Run runs the missing migrations, each as one transaction. If none is missing, it only reads.
func (m Migrations) Run(ctx context.Context, pool *driver.Pool, announce func(number int)) error {
	done, err := m.Done(ctx, pool)
	for ; err == nil && done < len(m); done++ {
		err = pool.Run(ctx, driver.Migration, func(tx *sql.Tx, _ time.Time) (err error) {
			if done, err = m.done(tx); err != nil || done >= len(m) { // another member may have been first
				return err
			}
			announce(done + 1)
			return m.apply(tx, done)
		})
	}
	return err
}

// apply runs a migration as SQLite's manual advises: without foreign keys, so that a table can be rebuilt, and with a
// check of them afterwards.
func (m Migrations) apply(tx *sql.Tx, i int) error {
	const orphans = "SELECT count(*) FROM pragma_foreign_key_check"
	var before, after int64
	_ = tx.QueryRow(orphans).Scan(&before) // the migration may be the one that corrects such an error
	_, err := tx.Exec(Up(m[i]))
	if err == nil {
		err = tx.QueryRow(orphans).Scan(&after)
	}
	if !errors.Is(err, replica.ErrNoEffect) && !errors.Is(err, replica.ErrUnknownOutcome) {
		err = private.Wrap(err) // SQLite may quote the statement or a stored value
	}
	if err == nil && after > before {
		err = fmt.Errorf("the migration leaves %d rows that violate a FOREIGN KEY constraint (the reference leads nowhere); "+
			"ON DELETE actions do not run in a migration", after)
	}
	if err != nil {
		return fmt.Errorf("raftsql: migration %d has failed, and changed nothing: %w", i+1, err)
	}
	return m.record(tx, i)
}

func (m Migrations) record(tx *sql.Tx, i int) error {
	_, err := tx.Exec(createMigrations+"; INSERT INTO raftsql_migrations VALUES (?, ?)", i+1, m[i])
	return err
}
