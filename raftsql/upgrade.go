package raftsql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/former"
	"github.com/raft/raft/raftsql/internal/schema"
	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/sqlitefile"
)

// This is the only file of the package that knows of version 0.4.

// upgradePatience is how long DB.SQL waits for other members to say that they are upgraded. They may be starting, too.
const upgradePatience = 10 * time.Second

// upgradable is like paged, but uses package former while the cluster has the format of version 0.4.
type upgradable struct {
	paged
	former *former.Executor
}

func (db *DB) openEngine(ctx context.Context, cfg replica.Config) (err error) {
	u := &upgradable{paged: paged{db}}
	u.former, err = former.Open(ctx, cfg, former.Config{Program: &db.app.program, Disk: db.config.Disk, Log: db.log, Convert: u.convert})
	if err == nil {
		db.engine, db.service = u.former.Member, u
	}
	return err
}

// convert implements former.Config.Convert.
func (u *upgradable) convert(ctx context.Context, write func(io.Writer) error) error {
	file, err := u.load(write)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.DB.ExecContext(ctx, schema.DropFormer); err != nil {
		return err
	}
	return u.engine.Switch(ctx, file.Current)
}

func (u *upgradable) checkLocally(ctx context.Context) error {
	err := u.paged.checkLocally(ctx)
	if errors.Is(err, former.ErrPaused) {
		return u.former.CheckMigrations()
	}
	return err
}

func (u *upgradable) converge(ctx context.Context) {
	var loop sync.WaitGroup
	defer loop.Wait()
	loop.Go(func() { u.paged.converge(ctx) })
	for ctx.Err() == nil {
		if o := u.engine.Outline(); o.Format == engine.Suspended {
			u.runFormer(ctx)
		} else {
			engine.Receive(ctx, o.Revised)
		}
	}
}

// runFormer runs the executor until the switch, unless the rest of the log already holds that.
func (u *upgradable) runFormer(ctx context.Context) {
	if err := u.engine.Barrier(ctx); err != nil {
		engine.Pause(ctx, retryPause)
		return
	}
	o := u.engine.Outline()
	if o.Format != engine.Suspended {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		engine.Receive(ctx, o.Revised)
		cancel()
	}()
	u.former.Run(ctx)
	if !u.former.RunsCalls() {
		u.log.Info("the cluster has switched from the format of version 0.4 to page replication")
	}
}

// either calls the function for the format that the cluster has. It waits while the cluster switches.
func (u *upgradable) either(ctx context.Context, withCalls, withPages func() error) error {
	ctx, stop := u.app.maxWait.Limit(ctx)
	defer stop()
	for {
		err := u.paged.awaitPages(ctx)
		switch err {
		case nil:
			err = withPages()
		case errSuspended:
			err = withCalls()
		default:
			return err
		}
		if !errors.Is(err, former.ErrPaused) {
			return err
		}
		engine.Pause(ctx, retryPause)
		if ctx.Err() != nil {
			return turn.NoEffect(fmt.Errorf("%w: %w", ctx.Err(), cmp.Or(u.former.Obstacle(u.engine.Status()), err)))
		}
	}
}

// awaitPages waits for the migrations, and for a switch that is about to come.
func (u *upgradable) awaitPages(ctx context.Context) error {
	ctx, stop := u.app.maxWait.Limit(ctx)
	defer stop()
	var waited time.Duration
	return u.either(ctx, func() error {
		err := u.engine.Barrier(ctx)
		waited += retryPause
		if err == nil && waited > upgradePatience {
			err = u.former.Obstacle(u.engine.Status())
		}
		return cmp.Or(turn.NoEffect(err), former.ErrPaused)
	}, func() error { return nil })
}

func (u *upgradable) health(s replica.Status) health {
	h := u.paged.health(s)
	if !u.former.RunsCalls() {
		return h
	}
	h.final, h.err = u.former.Migrated()
	switch obstacle := u.former.Obstacle(s); {
	case errors.Is(obstacle, former.ErrNotUpgraded): // a warning would stop the rolling upgrade
		h.notice = obstacle.Error()
	case obstacle != nil:
		h.warnings = append(h.warnings, obstacle.Error())
	}
	return h
}

func (u *upgradable) call(ctx context.Context, r command.Request) (value any, err error) {
	err = u.either(ctx, func() (err error) {
		ctx, stop := u.app.maxWait.Limit(ctx)
		defer stop()
		asked := time.Now()
		value, err = u.former.Call(ctx, r)
		if !errors.Is(err, former.ErrPaused) {
			u.engine.Count(time.Since(asked), err == nil)
		}
		return err
	}, func() (err error) {
		value, err = u.paged.call(ctx, r)
		return err
	})
	return value, err
}

func (u *upgradable) read(ctx context.Context, f func(command.Statements, time.Time) error) error {
	return u.either(ctx, func() error {
		return u.former.Read(ctx, func(db *sql.DB, now time.Time) error { return f(db, now) })
	}, func() error {
		return u.paged.read(ctx, f)
	})
}

func (u *upgradable) export(ctx context.Context, w io.Writer) error {
	if u.former.RunsCalls() {
		if write, err := u.former.Copy(ctx); err == nil {
			return sqlitefile.Seal(w, write)
		} else if err != former.ErrPaused {
			return err
		}
	}
	return u.paged.export(ctx, w)
}

func (u *upgradable) adopt(ctx context.Context, file *driver.Scratch, sealed bool) error {
	if u.former.RunsCalls() {
		err := u.former.Restore(ctx, file.Export)
		mayHaveRestored := err == nil || errors.Is(err, replica.ErrUnknownOutcome)
		if mayHaveRestored || u.former.RunsCalls() { // otherwise the switch has come between
			return err
		}
	}
	return u.paged.adopt(ctx, file, sealed)
}
