package raftsql

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/replica"
)

// App holds an application's database configuration: its migrations, commands and connection settings. Create it with
// [New], and finish configuring it before the first call of [App.Open].
type App struct {
	program  command.Program
	periods  map[string]time.Duration
	driver   driver.Config
	maxWait  driver.MaxWait
	mistakes error // Open returns them
	opened   atomic.Bool
}

// New returns an App with the given schema migrations, which are optional. Each migration is one or more SQL statements,
// and runs once in the life of the database, as one transaction. If a migration is written for goose, dbmate or
// sql-migrate, its "Down" section is ignored. To change the schema, append a migration. Never edit or remove one.
//
// Applied migrations are recorded in the table raftsql_migrations. Do not empty that table: the migrations would run
// again, and probably fail. If it was emptied, start a member with no migrations, insert the rows again, and then restart
// all members.
func New(migrations ...string) *App {
	return &App{program: command.Program{Migrations: slices.Clone(migrations), Commands: map[string]command.Command{}}, periods: map[string]time.Duration{}}
}

// OnConnect adds a callback that sets up each new SQLite connection, and returns the App. Use it to register your own SQL
// functions, collations and extensions, and to set pragmas such as cache_size. f must not write to the database or
// retain the connection. Its settings apply to all pools and to the migrations, so it must not set PRAGMA query_only.
// If f sets a SQLite authorizer, that has no effect, because raftsql installs its own.
func (a *App) OnConnect(f func(*sqlite3.Conn) error) *App {
	a.requireUnopened("OnConnect was called")
	a.driver.OnConnect = append(a.driver.OnConnect, f)
	return a
}

// ForeignKeys sets whether foreign keys are enforced, and returns the App. It is short for setting PRAGMA foreign_keys in
// [App.OnConnect].
//
// They are enforced by default, unlike in mattn/go-sqlite3 and modernc.org/sqlite. REPLACE and DELETE then run actions
// such as ON DELETE CASCADE, which a program from those drivers may not expect. So [DB.Restore] accepts another driver's
// file with such actions only if you have made this choice.
func (a *App) ForeignKeys(enforce bool) *App {
	a.requireUnopened("ForeignKeys was called")
	return a.OnConnect(setForeignKeys(enforce))
}

func setForeignKeys(enforce bool) func(*sqlite3.Conn) error {
	return func(c *sqlite3.Conn) error { return c.Exec(fmt.Sprint("PRAGMA foreign_keys = ", enforce)) }
}

// MaxWait sets a timeout for database calls whose context has no deadline, and returns the App. The default is 0, which
// means no timeout.
//
// The timeout applies separately to each wait for the cluster: for a majority, for the migrations, for the cluster-wide
// write lock, for other calls of [DB.Alone] or [DB.Read], and for the commit. A large commit gets one extra second per
// MiB. After a timeout, the error matches context.DeadlineExceeded.
//
// Time spent running SQL, or waiting for a free database/sql connection, does not count. The methods of [DB.Member] have
// their own timeouts.
func (a *App) MaxWait(d time.Duration) *App {
	a.requireUnopened("MaxWait was called")
	a.maxWait = driver.MaxWait(d)
	if d < 0 {
		a.mistakes = errors.Join(a.mistakes, fmt.Errorf("%w: raftsql: MaxWait is %v: use a positive duration, "+
			"or 0 for no limit", replica.ErrConfig, d))
	}
	return a
}

// TimeFormat specifies how time.Time values are stored in the database: see [App.WriteTimes]. It is either a layout for
// time.Format, or one of "unixepoch", "unixepoch_milli", "unixepoch_micro" and "unixepoch_nano", which store a number. If
// a layout has no time zone offset, times are written in UTC.
type TimeFormat string

const (
	// TimeUTC is the default format. It stores times as UTC text that sorts chronologically, even when mixed with values from
	// SQLite's CURRENT_TIMESTAMP.
	TimeUTC TimeFormat = driver.TimeUTC
	// TimeMattn is the time format that the driver github.com/mattn/go-sqlite3 writes, as does modernc.org/sqlite with
	// _time_format=sqlite.
	TimeMattn TimeFormat = driver.TimeMattn
	// TimeModernc is the default time format of the driver modernc.org/sqlite, without the monotonic clock suffix
	// ("m=+1.23").
	TimeModernc TimeFormat = driver.TimeModernc
	// TimeNcruces is the default time format of the driver github.com/ncruces/go-sqlite3: RFC 3339.
	TimeNcruces TimeFormat = driver.TimeNcruces
)

// WriteTimes sets the format in which time.Time arguments are stored, and returns the App. SQLite compares times as text,
// so for an existing database, choose the format that it already uses. The setting does not restrict reading: all the
// predefined formats can be scanned into a time.Time.
//
// With TimeMattn and TimeNcruces, BOOLEAN columns are also returned as bool, as those drivers do.
//
// The integer 0 scans as the Unix epoch. With TimeMattn, an empty string scans as the zero time.
func (a *App) WriteTimes(f TimeFormat) *App {
	a.requireUnopened("WriteTimes was called")
	a.driver.Times = sqlite3.TimeFormat(f)
	day := time.Date(2024, 3, 5, 0, 0, 0, 0, time.UTC)
	decoded, err := a.driver.Times.Decode(a.driver.Times.Encode(day))
	keepsDate := err == nil && decoded.Equal(day)
	if !keepsDate {
		a.mistakes = errors.Join(a.mistakes, fmt.Errorf("%w: raftsql: the time format %q does not preserve the date: "+
			"use a constant such as TimeMattn, or a layout of package time", replica.ErrConfig, f))
	}
	return a
}

func (a *App) requireUnopened(what string) {
	if a.opened.Load() {
		panic("raftsql: " + what + " after Open: finish configuring the App before you open it")
	}
}

func (a *App) note(name string, mistake error) {
	if mistake != nil {
		a.mistakes = errors.Join(a.mistakes, fmt.Errorf("%w: raftsql: the command %q: %w", replica.ErrConfig, name, mistake))
	}
}
