package raftsql

import (
	"bufio"
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/raftsql/internal/schema"
	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/sqlitefile"
)

// Restore replaces the database on all members with the contents of r: a backup, or any SQLite database file. It first
// checks a temporary copy and runs any missing migrations on it, so invalid input changes nothing. If r is an *os.File
// with a write-ahead log (-wal file) next to it, Restore rejects it. Errors match replica.ErrNoEffect or
// replica.ErrUnknownOutcome: see [Command.Do].
//
// The file may have any page size. Its rows must satisfy their constraints, unless it is an unmodified backup. If raftsql
// did not write the file, Restore infers which migrations it has already run from the names of its tables, columns and
// indexes, but not from types or constraints.
//
// A backup may have run more migrations than the App has, for example after you have rolled back a release. Restore then
// logs a warning. It fails if a migration of the backup differs from the App's migration with the same number.
//
// If a file from another driver holds times, select their format with [App.WriteTimes]. Otherwise Restore fails if the
// App has migrations, and logs a warning if it has none, or if the file is an edited backup.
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
	var sealed bool
	write := func(w io.Writer) (err error) {
		sealed, err = sqlitefile.Copy(stoppable{ctx, io.MultiWriter(w, db.engine.NewProgress("reading the database file to restore"))}, r)
		switch marked := errors.Is(err, sqlitefile.ErrDiverged); {
		case marked && !replica.AllowsDiverged(ctx):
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
	return db.adopt(ctx, file, sealed)
}

// adopt checks and migrates a file, and makes it the database.
func (db *DB) adopt(ctx context.Context, file *driver.Scratch, sealed bool) error {
	if err := file.Run(ctx, driver.Read, func(tx *sql.Tx, _ time.Time) error { return db.check(tx, sealed) }); err != nil {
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
	if err := db.withLimit(ctx, func(ctx context.Context) error { return db.engine.Overwrite(ctx, file.Current) }); err != nil {
		return err
	}
	return db.engine.EndDivergence(ctx)
}

// withLimit calls f. Unless the caller has set a deadline, it gives up if this member cannot catch up.
func (db *DB) withLimit(ctx context.Context, f func(context.Context) error) error {
	if _, limited := ctx.Deadline(); limited {
		return f(ctx)
	}
	return db.engine.UnlessStuck(ctx, f)
}

// check holds a file against the program only if that describes its database, by migrations.
func (db *DB) check(tx *sql.Tx, sealed bool) error {
	if err := schema.Check(tx, sealed); err != nil {
		return err
	}
	if timesAreKnown := sealed || db.config.Times != ""; timesAreKnown {
		return nil
	}
	isEditedBackup, err := schema.HasTable(tx, "raftsql_migrations")
	if err != nil {
		return err
	}
	other, err := schema.OtherTimes(tx)
	if other != "" && len(db.migrations()) > 0 && !isEditedBackup {
		return errors.New(other)
	} else if other != "" {
		db.log.Warn("in the restored database, " + other)
	}
	return err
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
