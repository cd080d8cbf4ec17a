package raftsql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/former"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/raftsql/internal/schema"
	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
)

// One loop brings the database in line with this program. It begins again whenever the schema changes, also by a restore.
// Calls wait for it.

// verdict is the last result of that loop. It is never changed.
type verdict struct {
	// final says that the migrations were tried with this schema. Then err says why this program cannot use the
	// database. Otherwise it says what has kept them from running.
	final    bool
	schema   uint64
	err      error
	replaced chan struct{}
}

const (
	// retryPause is the time between two attempts that no event ends.
	retryPause = 100 * time.Millisecond
	longPause  = 10 * time.Second
	// upgradePatience is how long DB.SQL waits for other members to say that they are upgraded. They may be starting, too.
	upgradePatience = 10 * time.Second
)

// mayPass reports whether an error is one of the cluster, and not of the program.
func mayPass(err error) bool {
	return (errors.Is(err, replica.ErrNoEffect) || errors.Is(err, replica.ErrUnknownOutcome)) && !errors.Is(err, turn.ErrTooLong)
}

func (db *DB) migrations() schema.Migrations { return db.app.program.Migrations }

// checkLocally lets Open refuse what it can see without the others: an edited migration, or a failing OnConnect.
func (db *DB) checkLocally(ctx context.Context) error {
	view, _, err := db.engine.Local()
	if err != nil {
		return db.former.CheckMigrations()
	}
	local := driver.NewScratch(view, db.config)
	defer local.Close()
	_, err = db.migrations().Done(ctx, local.Pool)
	return err
}

func (db *DB) converge(ctx context.Context) {
	for pause := retryPause; ctx.Err() == nil; {
		err := turn.NoEffect(db.engine.Barrier(ctx)) // a blank state may be that of a new member
		o := db.engine.Outline()
		if err == nil && o.Format == engine.Suspended {
			db.runFormer(ctx, o.Revised)
			continue
		}
		if err == nil && len(db.migrations()) > 0 {
			err = db.migrations().Run(ctx, db.own, func(n int) { db.log.Info("migrating the database", "migration", n) })
		}
		v := &verdict{final: !mayPass(err) && ctx.Err() == nil, schema: o.Schema, err: err, replaced: make(chan struct{})}
		if close(db.verdict.Swap(v).replaced); !v.final {
			engine.Pause(ctx, pause)
			pause = min(2*pause, longPause) // a migration that fills the disk holds the turn each time
			continue
		}
		if pause = retryPause; err != nil {
			db.log.Error("this program cannot use the database, and refuses all calls", "err", err)
		}
		awaitEither(ctx, o.Revised)
	}
}

func awaitEither(ctx context.Context, event <-chan struct{}) {
	select {
	case <-event:
	case <-ctx.Done():
	}
}

func (db *DB) runFormer(ctx context.Context, switched <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		awaitEither(ctx, switched)
		cancel()
	}()
	if db.former.Run(ctx); !db.former.RunsCalls() {
		db.log.Info("the cluster has switched to pages")
	}
}

func (db *DB) tidy(ctx context.Context) {
	for ctx.Err() == nil {
		if revised := db.engine.Outline().Revised; db.engine.Tidy(ctx) == nil {
			awaitEither(ctx, revised)
		} else {
			engine.Pause(ctx, longPause)
		}
	}
}

// awaitMigrations returns at once if the cluster has the format of version 0.4.
func (db *DB) awaitMigrations(ctx context.Context) (runsCalls bool, _ error) {
	for {
		v, o := db.verdict.Load(), db.engine.Outline()
		if o.Format == engine.Suspended {
			return true, nil
		} else if v.final && (v.schema == o.Schema || len(db.migrations()) == 0) {
			return false, turn.NoEffect(v.err)
		}
		select {
		case <-v.replaced:
		case <-o.Revised:
		case <-db.engine.Done():
			return false, turn.NoEffect(cmp.Or(db.engine.Err(), replica.ErrClosed))
		case <-ctx.Done():
			s := db.Member().Status()
			err := fmt.Errorf("%w: raftsql: this member is not ready: %s", ctx.Err(), cmp.Or(s.Waiting, s.Unready, notMigrated))
			return false, turn.NoEffect(engine.BlameFullDisks(s, err))
		}
	}
}

// either calls the function for the format that the cluster has. It waits while the cluster switches.
func (db *DB) either(ctx context.Context, withCalls, withPages func() error) error {
	for {
		runsCalls, err := db.awaitMigrations(ctx)
		if err != nil {
			return err
		} else if runsCalls {
			err = withCalls()
		} else {
			err = withPages()
		}
		if !errors.Is(err, former.ErrPaused) {
			return err
		}
		if engine.Pause(ctx, retryPause); ctx.Err() != nil {
			return turn.NoEffect(fmt.Errorf("%w: %w", ctx.Err(), cmp.Or(db.former.Obstacle(db.engine.Status()), err)))
		}
	}
}

// awaitPages waits for the migrations, and for a switch that is about to come.
func (db *DB) awaitPages(ctx context.Context) error {
	var waited time.Duration
	return db.either(ctx, func() error {
		err := db.engine.Barrier(ctx)
		if waited += retryPause; err == nil && waited > upgradePatience {
			err = db.former.Obstacle(db.engine.Status())
		}
		return cmp.Or(turn.NoEffect(err), former.ErrPaused)
	}, func() error { return nil })
}

// migrated is the source of the program's transactions.
type migrated struct{ db *DB }

func (m migrated) Read(ctx context.Context) (*pages.View, time.Time, error) {
	if err := m.db.awaitPages(ctx); err != nil {
		return nil, time.Time{}, err
	}
	return m.db.engine.Read(ctx)
}

func (m migrated) Write(ctx context.Context) (driver.Turn, error) {
	if err := m.db.awaitPages(ctx); err != nil {
		return nil, err
	}
	return m.db.engine.Write(ctx)
}
