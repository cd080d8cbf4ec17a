package raftsql

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftsql/internal/command"
)

// Every registers f as a periodic transaction, which the leader runs about once per interval d, for example to expire
// leases. The time of the last run is stored in the database, so restarts and leader changes do not reset the interval.
// Missed runs are skipped. If f returns an error, it is logged, and the leader waits a whole interval before it runs f
// again. A restore also restores the time of the last run, so f may run again at once.
func (a *App) Every(d time.Duration, name string, f func(*Tx) error) {
	Define(a, name, func(tx *Tx, _ []byte) (any, error) { return nil, f(tx) })
	a.periods[name] = d
	if d <= 0 || f == nil {
		a.note(name, errors.New("App.Every needs a non-nil function and a period greater than 0"))
	}
}

// repeat runs a command of App.Every whenever this member leads.
func (db *DB) repeat(ctx context.Context, name string, period time.Duration) {
	for ctx.Err() == nil {
		leading, err := db.engine.Leading(ctx)
		if err != nil {
			_ = notify.Sleep(ctx, min(period, time.Second))
			continue
		}
		began, due := time.Now(), period
		value, err := db.do(leading, command.Request{Name: name, Period: period})
		switch {
		case err == nil:
			due = value.(time.Duration)
		case mayPass(err):
			due = min(period, time.Second)
		default:
			db.log.Error("a periodic command has failed", "command", name, "err", private.Wrap(err))
		}
		_ = notify.Sleep(leading, due-time.Since(began)+time.Millisecond)
	}
}

// runIfDue returns the time until the command is due again. A last run far in the future was that of a wrong clock.
func (c *call) runIfDue() (time.Duration, error) {
	var last int64
	period, now := c.Period, time.Now().UnixNano()
	err := c.tx.QueryRow(`CREATE TABLE IF NOT EXISTS raftsql_ticks (name TEXT PRIMARY KEY, at INTEGER NOT NULL) WITHOUT ROWID;
		SELECT at FROM raftsql_ticks WHERE name = ?`, c.Name).Scan(&last)
	since := time.Duration(now - last)
	ranRecently := err == nil && since.Abs() < period
	failed := err != nil && err != sql.ErrNoRows
	if ranRecently || failed {
		return period - since, err
	}
	if _, err = c.run(); err == nil {
		_, err = c.tx.Exec("REPLACE INTO raftsql_ticks VALUES (?, ?)", c.Name, now)
	}
	return period, err
}
