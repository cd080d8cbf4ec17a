package raftsql

import (
	"bytes"
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/raftsql/internal/schema"
)

// Option is an optional setting for one call of [Command.Do], such as [Once].
type Option struct{ key string }

// Once returns an option that gives a call of [Command.Do] an idempotency key. The command takes effect only once,
// however often it is retried with that key within 24 hours, on any member. A retry returns the saved result of the first
// call, which must not exceed 1 MiB. A call that failed is not recorded, so its retry runs the command again.
//
// The key may have any length. An empty key disables the option, so you can pass the value of an optional HTTP header
// directly.
//
// A retry must have the same command name and the same encoded input, also on a member with another release of your
// application. Otherwise it fails with [ErrKeyReused]. Keys are stored in the database, so a restore forgets the keys of
// the calls that it undoes.
func Once(key string) Option {
	if key == "" {
		return Option{}
	}
	sum := sha256.Sum256([]byte(key))
	return Option{key: string(sum[:])}
}

// ErrKeyReused is returned by [Command.Do] if the idempotency key passed to [Once] was already used with a different
// command or different input. The earlier call has committed, and this one has changed nothing.
var ErrKeyReused = command.ErrKeyReused

const maxResult = 1 << 20

func (c *call) runOnce() (any, error) {
	var first, result []byte
	key, request := []byte(c.Key), c.Sum()
	switch err := c.tx.QueryRow("SELECT request, result FROM raftsql_once WHERE key = ?", key).Scan(&first, &result); {
	case err == nil && bytes.Equal(first, request):
		return command.Remembered(result), nil
	case err == nil:
		return nil, ErrKeyReused
	case err != sql.ErrNoRows:
		const create = "CREATE TABLE raftsql_once (id INTEGER PRIMARY KEY, key BLOB NOT NULL UNIQUE, at INTEGER NOT NULL, request BLOB NOT NULL, result BLOB)"
		if _, failure := c.tx.Exec(create + "; DROP TABLE IF EXISTS raftsql_periods"); failure != nil {
			return nil, errors.Join(err, failure)
		}
	}
	value, err := c.run()
	if err != nil {
		return nil, err
	}
	result, err = c.Remember(value)
	if len(result) > maxResult {
		err = fmt.Errorf("the encoded result is %d bytes, which exceeds the limit of %d", len(result), maxResult)
	} else if isTooLarge(err) {
		err = fmt.Errorf("the encoded result is over 16 MiB, which exceeds the limit of %d bytes", maxResult)
	}
	if err != nil {
		return nil, fmt.Errorf("raftsql: the command %q was rolled back, "+
			"because the Once option cannot remember its result for retries: %w", c.Name, err)
	}
	_, err = c.tx.Exec("INSERT INTO raftsql_once (key, request, result, at) VALUES (?, ?, ?, ?)", key, request, result, c.now.UnixNano())
	return value, err
}

// Keys expire by counted periods, and not by the date, which may be wrong on any member. A member ends a period when it
// has seen it last for keyPeriod. raftsql_periods holds the last key of each one.
const (
	keyPeriod   = 10 * time.Minute
	keptPeriods = int64(24 * time.Hour / keyPeriod)
	// mostExpired limits the keys that one transaction removes.
	mostExpired = 5000
)

// expireKeys ignores errors: keys that stay longer do no harm.
func (db *DB) expireKeys(ctx context.Context) {
	seen := int64(0)
	for _ = notify.Sleep(ctx, keyPeriod); ctx.Err() == nil; _ = notify.Sleep(ctx, keyPeriod) {
		var has, more bool
		err := db.own.Run(ctx, driver.Read, func(tx *sql.Tx, _ time.Time) (err error) {
			has, err = schema.HasTable(tx, "raftsql_once")
			return err
		})
		before := seen
		if has {
			err = db.own.Run(ctx, driver.Command, func(tx *sql.Tx, _ time.Time) (err error) {
				seen, err = endPeriod(tx, before)
				return err
			})
		}
		if err != nil {
			seen = -1
		}
		for more = has; more && err == nil; {
			err = db.own.Run(ctx, driver.Command, func(tx *sql.Tx, _ time.Time) (err error) {
				more, err = removeExpired(tx)
				return err
			})
		}
	}
}

// endPeriod returns the number of ended periods. It adds one if that is still the number which was seen a period ago.
func endPeriod(tx *sql.Tx, seen int64) (ended int64, err error) {
	err = tx.QueryRow(`CREATE TABLE IF NOT EXISTS raftsql_periods (number INTEGER PRIMARY KEY, last_key INTEGER);
		SELECT ifnull(max(number), 0) FROM raftsql_periods`).Scan(&ended)
	if err != nil || ended != seen {
		return ended, err
	}
	_, err = tx.Exec("INSERT INTO raftsql_periods SELECT ?, max(id) FROM raftsql_once; DELETE FROM raftsql_periods WHERE number < ?", ended+1, ended+1-keptPeriods)
	return ended + 1, err
}

func removeExpired(tx *sql.Tx) (more bool, _ error) {
	r, err := tx.Exec(`DELETE FROM raftsql_once WHERE id IN (SELECT id FROM raftsql_once
		WHERE id <= (SELECT last_key FROM raftsql_periods WHERE number = (SELECT max(number) - ? FROM raftsql_periods)) ORDER BY id LIMIT ?)`, keptPeriods, mostExpired)
	if err != nil {
		return false, err
	}
	removed, _ := r.RowsAffected() // it never fails
	// In an empty table, the ids begin again.
	_, err = tx.Exec("UPDATE raftsql_periods SET last_key = NULL WHERE NOT EXISTS (SELECT 1 FROM raftsql_once)")
	return removed == mostExpired, err
}
