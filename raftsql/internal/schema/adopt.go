package schema

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/raftsql/internal/driver"
)

// dropNeedless removes the tables that only version 0.4 needs, and that of SayChecked.
const dropNeedless = "DROP TABLE IF EXISTS raftsql_state; DROP TABLE IF EXISTS raftsql_members; DROP TABLE IF EXISTS raftsql_checked"

const sayVersion = "To declare that the database has run the first N migrations, run this in a copy of the file, " +
	"and restore the copy: CREATE TABLE raftsql_version AS SELECT N"

// Adopt gives a file all migrations. model is an empty database, in which it finds out what they make.
// The file may have run further migrations, like the database of a program that was rolled back.
func (m Migrations) Adopt(ctx context.Context, file, model *driver.Pool) error {
	err := file.Run(ctx, driver.Migration, func(tx *sql.Tx, _ time.Time) error {
		if _, err := tx.Exec(dropNeedless); err != nil || len(m) == 0 {
			return err
		}
		if done, err := m.done(tx); err != nil || done > 0 {
			return err
		}
		return m.adoptPlain(tx, m.versions(ctx, model))
	})
	if err != nil {
		return err
	}
	return m.Run(ctx, file, func(int) {})
}

// parts are the names of tables, columns, indexes, views and triggers.
type parts map[string]bool

func partsOf(tx *sql.Tx) (parts, error) {
	names, err := column(tx, `SELECT lower(part) FROM (SELECT name, type || ' ' || name part FROM sqlite_schema
		UNION ALL SELECT s.name, 'column ' || s.name || '.' || c.name FROM sqlite_schema s, pragma_table_xinfo(iif(s.type = 'table', s.name, '')) c)
		WHERE name NOT GLOB 'sqlite_*' AND name NOT GLOB 'raftsql_*'`)
	p := parts{}
	for _, name := range names {
		p[name] = true
	}
	return p, err
}

func (p parts) lacks(wanted parts) string {
	return strings.Join(slices.DeleteFunc(slices.Sorted(maps.Keys(wanted)), func(name string) bool { return p[name] }), ", ")
}

// versions returns the parts after 0, 1, 2 and more migrations. It ends early at one that needs the tables of a file.
func (m Migrations) versions(ctx context.Context, model *driver.Pool) []parts {
	all := []parts{{}}
	_ = model.Run(ctx, driver.Migration, func(tx *sql.Tx, _ time.Time) error {
		for _, text := range m {
			_, failure := tx.Exec(Up(text))
			p, err := partsOf(tx)
			if err = cmp.Or(failure, err); err != nil {
				return err
			}
			all = append(all, p)
		}
		return nil
	})
	return all
}

// adoptPlain migrates a file that does not say which migrations it has run.
func (m Migrations) adoptPlain(tx *sql.Tx, versions []parts) error {
	has, err := partsOf(tx)
	if err != nil {
		return err
	}
	latest := versions[len(versions)-1]
	done, certain, err := m.versionOf(tx, has, versions)
	for i := 0; i < len(m) && err == nil; i++ {
		switch {
		case i < done:
			err = m.record(tx, i)
		case certain:
			err = m.apply(tx, i)
		default:
			err = m.applyHarmless(tx, i)
		}
		if err != nil && has.lacks(latest) != "" {
			return fmt.Errorf("the database lacks %.500s, and cannot be migrated: %w", has.lacks(latest), err)
		}
	}
	if err != nil || len(versions) <= len(m) {
		return err
	}
	if has, err = partsOf(tx); err == nil && has.lacks(latest) != "" {
		return fmt.Errorf("even after the migrations, the database lacks %.500s: add what is missing to a copy of the file, "+
			"and restore the copy", has.lacks(latest))
	}
	return err
}

// versionOf returns the version with the same parts. Those that no migration makes do not matter.
func (m Migrations) versionOf(tx *sql.Tx, has parts, versions []parts) (done int, certain bool, _ error) {
	if says, err := HasTable(tx, "raftsql_version"); says || err != nil {
		scanErr := tx.QueryRow("SELECT * FROM raftsql_version").Scan(&done)
		if scanErr != nil || done < 0 || done > len(m) {
			return 0, false, cmp.Or(err, fmt.Errorf("the table raftsql_version must hold one number, from 0 to %d", len(m)))
		}
		_, err := tx.Exec("DROP TABLE raftsql_version")
		return done, true, err
	}
	fitting := fittingVersions(has, versions)
	switch len(fitting) {
	case 0:
		return 0, false, nil
	case 1:
		return fitting[0], fitting[0] < len(versions)-1, nil // the next migration makes a part that it lacks
	}
	return 0, false, fmt.Errorf("cannot tell from the names of its tables, "+
		"columns and indexes whether the database has run migration %d. %s", fitting[1], sayVersion)
}

// fittingVersions returns the numbers of the versions that have the same parts, of those that migrations make.
func fittingVersions(has parts, versions []parts) []int {
	made := maps.Clone(has)
	maps.DeleteFunc(made, func(name string, _ bool) bool {
		return !slices.ContainsFunc(versions, func(v parts) bool { return v[name] })
	})
	var fitting []int
	for i, v := range versions {
		if maps.Equal(v, made) {
			fitting = append(fitting, i)
		}
	}
	return fitting
}

// applyHarmless runs a migration that may have run before, unless it changes rows.
func (m Migrations) applyHarmless(tx *sql.Tx, i int) error {
	var before, after int64
	beforeErr := tx.QueryRow("SELECT total_changes()").Scan(&before)
	applyErr := m.apply(tx, i)
	afterErr := tx.QueryRow("SELECT total_changes()").Scan(&after)
	err := cmp.Or(beforeErr, applyErr, afterErr)
	const recorded = 1 // the row that records the migration
	changedRows := after > before+recorded
	if err == nil && (changedRows || driver.HasWord(Up(m[i]), "DROP")) {
		err = fmt.Errorf("refusing to run migration %d: it changes or drops rows, and the database may have run it before", i+1)
	}
	if err != nil {
		return fmt.Errorf("%w. %s", err, sayVersion)
	}
	return nil
}
