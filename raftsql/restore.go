package raftsql

import (
	"bufio"
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/sqlitefile"
	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/raftsql/internal/schema"
	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/layer"
)

// Restore replaces the database on all members with the contents of r: a backup, or any SQLite database file. It first
// checks a temporary copy and runs any missing migrations on it, so invalid input changes nothing. It rejects a file in
// WAL mode, which may lack rows: copy the original with VACUUM INTO. Errors match replica.ErrNoEffect or
// replica.ErrUnknownOutcome: see [Command.Do].
//
// Each AUTOINCREMENT counter keeps the higher of its present and its restored value, even if the file lacks the table.
//
// The file may have any page size. Its rows must satisfy their constraints, unless it is an unmodified backup. If raftsql
// did not write the file, Restore infers which migrations it has already run from the names of its tables, columns and
// indexes, but not from types or constraints.
//
// A backup may have run more migrations than the App has, for example after you have rolled back a release. Restore then
// logs a warning. It fails if a migration of the backup differs from the App's migration with the same number.
//
// A file from another driver must hold its times in the format of [App.WriteTimes]. If it has actions such as ON DELETE
// CASCADE, the App must have called [App.ForeignKeys]. A table named raftsql_checked in the file waives both conditions,
// and is dropped.
//
// Restore also works on a diverged member, and gives all members the same state. A backup of such a member needs a
// context of [replica.AllowDiverged].
//
// See the checklist in https://github.com/raft/raft/blob/main/docs/operate/restore-checklist.md.
func (db *DB) Restore(ctx context.Context, r io.Reader) error {
	err := private.Reveal(db.restore(ctx, r)) // the caller owns the input
	if err == nil || errors.Is(err, replica.ErrUnknownOutcome) {
		return err
	}
	return turn.NoEffect(fmt.Errorf("raftsql: restoring: %w", err))
}

func (db *DB) restore(ctx context.Context, r io.Reader) error {
	var origin sqlitefile.Origin
	write := func(w io.Writer) (err error) {
		origin, err = sqlitefile.CopyOrigin(stoppable{ctx, io.MultiWriter(w, db.engine.NewProgress("reading the database file to restore"))}, r)
		switch marked := errors.Is(err, sqlitefile.ErrDiverged); {
		case marked && !layer.AllowsDiverged(ctx):
			return fmt.Errorf("%w: %w: if you have checked that its state is the right one, restore it with "+
				"raftctl restore --diverged, or with a context of replica.AllowDiverged", replica.ErrDiverged, err)
		case err != nil && !marked:
			return err
		}
		db.log.Info("checking the database file before restoring it")
		return nil
	}
	if err := db.withLimit(replica.AllowDiverged(ctx), db.engine.Barrier); err != nil {
		return err
	}
	file, err := db.load(write)
	if err != nil {
		return err
	}
	defer file.Close()
	return db.adopt(ctx, file, origin)
}

// adopt checks and migrates a file, and makes it the database.
func (db *DB) adopt(ctx context.Context, file *driver.Scratch, origin sqlitefile.Origin) error {
	if err := file.Run(ctx, driver.Read, func(tx *sql.Tx, _ time.Time) error { return db.check(ctx, tx, origin) }); err != nil {
		return cmp.Or(ctx.Err(), err) // an interrupted check says nothing about the file
	}
	if err := db.reserveIDs(ctx, file); err != nil {
		return err
	}
	model := driver.NewScratch(db.engine.Empty(), db.config)
	defer model.Close()
	if err := db.migrations().Adopt(ctx, file.Pool, model.Pool); err != nil {
		return err
	}
	done, err := db.migrations().Done(ctx, file.Pool)
	if err != nil {
		return err
	}
	if known := len(db.migrations()); done > known {
		db.log.Warn("the restored database has run migrations that this release lacks, so queries may fail: "+
			"to undo a migration, restore a backup from before it", "run", done, "known", known)
	}
	if err := db.withLimit(ctx, func(ctx context.Context) error { return db.overwrite(ctx, file) }); err != nil {
		return err
	}
	return db.engine.EndDivergence(ctx)
}

// overwrite makes a file the database. It reads the AUTOINCREMENT counters under the write lock, so it misses no id.
func (db *DB) overwrite(ctx context.Context, file *driver.Scratch) error {
	return db.engine.Overwrite(ctx, func(present *pages.View) (*pages.View, error) {
		counters, err := db.countersIn(ctx, present)
		if err == nil {
			err = counters.Raise(ctx, file.Pool)
		}
		return file.Current, err
	})
}

// reserveIDs keeps the missing migrations from giving a used id to a row that they add to a table of the file. If only
// migrations have added rows to a table, or if they create it, its rows get the same ids as the first time.
func (db *DB) reserveIDs(ctx context.Context, file *driver.Scratch) error {
	if done, err := db.migrations().Done(ctx, file.Pool); err != nil || done >= len(db.migrations()) {
		return err
	}
	present, _, err := db.engine.Local()
	if err != nil {
		return err
	}
	used, err := db.countersIn(ctx, present)
	if err != nil || len(used) == 0 {
		return err
	}
	model := driver.NewScratch(db.engine.Empty(), db.config)
	defer model.Close()
	_ = db.migrations().Run(ctx, model.Pool, func(int) {}) // a migration may need the tables of a file
	seeded, err := schema.ReadCounters(ctx, model.Pool)
	if err != nil {
		return err
	}
	maps.DeleteFunc(used, func(table string, id int64) bool { return id <= seeded[table] })
	return used.RaiseExisting(ctx, file.Pool)
}

// countersIn releases the view. Corruption of all copies is no error, because a restore is its remedy.
func (db *DB) countersIn(ctx context.Context, view *pages.View) (schema.Counters, error) {
	present := driver.NewScratch(view, db.config)
	defer present.Close()
	counters, err := schema.ReadCounters(ctx, present.Pool)
	if pages.IsFlaw(err) {
		if id := db.engine.IntactPeer(ctx); id != 0 {
			return nil, fmt.Errorf("this member cannot read the AUTOINCREMENT counters, which a restore keeps: "+
				"restore through member %d instead: %w", id, err)
		}
	}
	if pages.IsFlaw(err) || schema.IsDamage(err) {
		db.log.Warn("the AUTOINCREMENT counters of the replaced database are corrupt, so ids may repeat: " +
			"raise them in the table sqlite_sequence")
		return nil, nil
	}
	return counters, err
}

// withLimit calls f. Unless the caller has set a deadline, it gives up if this member cannot catch up.
func (db *DB) withLimit(ctx context.Context, f func(context.Context) error) error {
	if _, limited := ctx.Deadline(); limited {
		return f(ctx)
	}
	return db.engine.Layer.UnlessStuck(ctx, f)
}

// check returns why a file cannot become the database. A file that has been a database of raftsql keeps its meaning, so
// it is not compared with the App's settings.
func (db *DB) check(ctx context.Context, tx *sql.Tx, origin sqlitefile.Origin) error {
	sealed := origin == sqlitefile.Sealed
	if err := schema.Check(tx, sealed); err != nil || sealed {
		return err
	}
	trusted, err := schema.IsTrusted(tx)
	if err != nil {
		return err
	}
	trusted = trusted || origin == sqlitefile.Unsealed
	times, err := schema.OtherTimes(tx, db.config.Times)
	if trusted && times != "" {
		db.log.Warn("in the restored database, " + times)
	}
	if trusted || err != nil {
		return err
	}
	actions, err := db.unexpectedActions(ctx, tx)
	if causes := slices.DeleteFunc([]string{times, actions}, func(s string) bool { return s == "" }); len(causes) > 0 {
		return fmt.Errorf("%s. %s", strings.Join(causes, ". Also, "), schema.SayChecked)
	}
	return err
}

// unexpectedActions describes an action of a foreign key that would run only because of our default, or returns "".
func (db *DB) unexpectedActions(ctx context.Context, tx *sql.Tx) (string, error) {
	action, err := schema.LossyAction(tx)
	if action == "" {
		return "", err
	}
	config := db.config
	config.OnConnect = slices.Insert(slices.Clone(config.OnConnect), 0, setForeignKeys(false))
	probe := driver.NewScratch(db.engine.Empty(), config)
	defer probe.Close()
	var enforced, chosen bool
	err = cmp.Or(tx.QueryRow("PRAGMA foreign_keys").Scan(&enforced), probe.DB.QueryRowContext(ctx, "PRAGMA foreign_keys").Scan(&chosen))
	if err != nil || !enforced || chosen {
		return "", err
	}
	return action + ", which raftsql enforces, unlike most drivers, so a statement such as REPLACE could lose data: " +
		"call App.ForeignKeys before Open, with true if the former program enforced foreign keys, and false otherwise", nil
}

// load copies a database file to this member's disk.
func (db *DB) load(write func(io.Writer) error) (*driver.Scratch, error) {
	const atVersions = 18 // in the header: 2 for a write-ahead log, 1 for a journal
	empty := db.engine.Empty()
	defer empty.Release()
	file := empty.Draft(driver.NewID())
	file.NewSchema()
	w := bufio.NewWriterSize(io.NewOffsetWriter(file, 0), 256<<10)
	writeErr := write(w)
	flushErr := w.Flush()
	err := cmp.Or(writeErr, flushErr)
	if err == nil {
		_, err = file.WriteAt([]byte{1, 1}, atVersions)
	}
	if err != nil {
		file.Release()
		return nil, err
	}
	return driver.NewScratch(file, db.config), nil
}
