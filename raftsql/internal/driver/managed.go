package driver

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/raft/raft/raftsql/internal/turn"
)

// Mode is a kind of transaction for Pool.Run.
type Mode int

const (
	// Read takes no turn.
	Read Mode = iota
	// Command has a limit of steps.
	Command
	// Migration may take long, and enforces no foreign keys.
	Migration
)

// request passes through package sql, in the context of BeginTx.
type (
	requestKey struct{}
	request    struct {
		mode Mode
		now  time.Time
	}
)

func (r *request) begun(s *session) (err error) {
	r.now = s.now
	switch r.mode {
	case Command:
		s.budget = new(int64(commandSteps / 900)) // SQLite also asks when it prepares a statement
	case Migration:
		s.turn.SetLong(true)
		s.conn.personal = true
		_, err = s.conn.raw.Config(sqlite3.DBCONFIG_ENABLE_FKEY, false)
	}
	return err
}

// Run calls f in a transaction, and commits that unless f fails. It returns the error of f only if what f has seen is
// committed. If the turn is lost, f runs again.
func (p *Pool) Run(ctx context.Context, mode Mode, f func(tx *sql.Tx, now time.Time) error) error {
	asked := time.Now()
	again, err := p.runOnce(ctx, mode, f)
	for again {
		again, err = p.runOnce(ctx, mode, f)
	}
	if mode != Read {
		p.report(asked, err == nil)
	}
	return err
}

func (p *Pool) runOnce(ctx context.Context, mode Mode, f func(*sql.Tx, time.Time) error) (again bool, _ error) {
	r := &request{mode: mode}
	tx, err := p.managed.BeginTx(context.WithValue(ctx, requestKey{}, r), &sql.TxOptions{ReadOnly: mode == Read})
	if err != nil {
		return errors.Is(err, turn.ErrLost), turn.NoEffect(cmp.Or(p.idle.errClosed(), err))
	}
	defer tx.Rollback() // f may panic
	refusal := f(tx, r.now)
	switch {
	case mode == Read && errors.Is(refusal, sql.ErrTxDone):
		return false, cmp.Or(ctx.Err(), refusal)
	case mode == Read:
		return false, refusal
	case refusal == nil:
		err = tx.Commit()
	default:
		err = tx.Rollback()
	}
	rolledBack := err != nil && (err == ctx.Err() || err == sql.ErrTxDone)
	if rolledBack { // by package sql
		return false, turn.NoEffect(cmp.Or(ctx.Err(), err))
	}
	return errors.Is(err, turn.ErrLost), cmp.Or(err, refusal)
}
