package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/ncruces/go-sqlite3"

	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
)

// script is one call of Exec or Query.
type script struct {
	rest []statement
	args arguments
	// wantsRows asks for the rows of the last statement.
	wantsRows bool

	rows     *rows
	result   result
	advanced bool // a statement has succeeded
	// began says that the open transaction is its own. tookEffect says that a part of it is committed.
	began, tookEffect bool
}

// run runs all statements, until one fails.
func (s *session) run(ctx context.Context, sc *script) (err error) {
	for len(sc.rest) > 0 && err == nil {
		expectsRollback := s.expectsRollback
		s.expectsRollback = false
		switch k := sc.rest[0].kind; {
		case s.ruined != nil:
			err = s.runAfterRuin(sc)
		case s.open:
			err = s.runInside(ctx, sc)
		case k == rollsBack && expectsRollback:
			sc.rest = sc.rest[1:]
		case k.needsTurn():
			err = s.write(ctx, sc)
		default:
			err = s.read(ctx, sc)
		}
	}
	if err != nil && sc.began { // the connection may go back to the pool, and must not keep the turn
		s.abort(err)
	}
	s.expectsRollback = err != nil
	if sc.tookEffect && errors.Is(err, replica.ErrNoEffect) {
		return turn.UnknownOutcome(fmt.Errorf("raftsql: only the first transactions of the script are committed: %w", err))
	}
	return err
}

func (s *session) runAfterRuin(sc *script) error {
	why := s.ruined
	switch sc.rest[0].kind {
	case rollsBack:
		sc.rest, why = sc.rest[1:], nil
	case begins:
		why = nil
	case commits:
	default:
		return fmt.Errorf("raftsql: an earlier error has ended this transaction, so roll it back: %w", why)
	}
	if s.ctx != nil { // only Commit or Rollback end a transaction of BeginTx
		return s.ruined
	}
	s.ruined = nil
	return why
}

// read runs a statement outside a transaction. Its open rows keep their version.
func (s *session) read(ctx context.Context, sc *script) error {
	if err := s.hold(ctx, false); err != nil {
		return err
	}
	before := s.counters
	err := s.step(ctx, sc)
	if len(s.reading) == 0 {
		s.abort(nil)
	}
	if err == errReadOnly {
		s.counters = before
		return s.write(ctx, sc)
	}
	return err
}

// write runs statements outside a transaction, up to one that begins one or may change the connection. They share one
// change. The caller has seen nothing yet, so they run again if the turn is lost.
func (s *session) write(ctx context.Context, sc *script) error {
	for start, counters := *sc, s.counters; ; *sc, s.counters = start, counters {
		err := s.writeOnce(ctx, sc)
		if !errors.Is(err, turn.ErrLost) || s.conn != nil && s.conn.hasTemp { // a temporary table keeps its changes
			return err
		}
	}
}

func (s *session) writeOnce(ctx context.Context, sc *script) error {
	if err := s.hold(ctx, true); err != nil {
		return err
	}
	before, opens := s.view.ID, sc.rest[0].kind.opens()
	err := s.step(ctx, sc)
	if err == nil && opens {
		s.open, sc.began = true, true
		return nil
	}
	for err == nil && len(sc.rest) > 0 && !sc.rest[0].kind.opens() && sc.rest[0].kind != other && sc.rest[0].kind != exports {
		err = s.step(ctx, sc)
	}
	if s.conn.broken || errors.Is(err, replica.ErrNoEffect) {
		return s.ruin(ctx, err)
	}
	changed := s.view.ID != before
	outcome := s.finish(ctx)
	sc.tookEffect = sc.tookEffect || outcome == nil && changed
	return cmp.Or(outcome, err)
}

// runInside runs a statement of an open transaction.
func (s *session) runInside(ctx context.Context, sc *script) error {
	ends := sc.rest[0].kind.ends()
	err := s.step(ctx, sc)
	interrupted := errors.Is(err, replica.ErrNoEffect)
	switch {
	case s.conn.broken || interrupted && (ends || sc.advanced || s.conn.raw.GetAutocommit() || s.turn != nil && s.turn.Err() != nil):
		err = s.ruin(ctx, err)
		if ends && s.ctx == nil {
			s.ruined = nil
		}
	case s.conn.raw.GetAutocommit():
		committed := s.conn.files.main.committed
		outcome := s.finish(ctx)
		err = cmp.Or(outcome, err)
		if s.ctx != nil || !ends && outcome != nil && !committed {
			s.ruined = err
		}
		sc.began, sc.tookEffect = false, sc.tookEffect || committed && err == nil
	case err != nil && !interrupted:
		err = cmp.Or(s.confirm(ctx), err)
	}
	return err
}

// step lets SQLite run the next statement. Only a single query that changes nothing is left with further rows to read.
func (s *session) step(ctx context.Context, sc *script) error {
	next, last, c, l := sc.rest[0], len(sc.rest) == 1, s.conn, s.limits(ctx)
	if next.kind.long() && s.turn != nil {
		s.turn.SetLong(true)
		defer s.turn.SetLong(false)
		l.budget = nil
	}
	r := &run{statement: next, args: sc.args, last: last, keep: last && sc.wantsRows, streams: !sc.advanced}
	times := s.pool.cfg.Times
	err := c.call(l, func() error { return c.execute(r, times) })
	if !c.broken {
		s.personal = c.personal
	}
	if err != nil {
		return err
	}
	sc.advanced = true
	sc.rest, sc.args, sc.result.id = sc.rest[1:], r.args, c.lastID
	if r.modified {
		sc.result.rows = c.changes
	}
	if r.keep {
		sc.rows = (&rows{cursor: r.cursor, session: s, ctx: ctx})
		if r.stmt != nil {
			s.reading = append(s.reading, sc.rows)
		}
	}
	return nil
}

// run is the part of a script that a call of the conn uses.
type run struct {
	statement
	cursor
	args                          arguments
	last, keep, streams, modified bool
}

func (c *conn) execute(r *run, times sqlite3.TimeFormat) (err error) {
	r.stmt, err = c.prepare(r.statement)
	if err != nil {
		return err
	}
	if err := r.args.bind(r.stmt, times, r.last); err != nil {
		return cmp.Or(err, c.release(r.stmt))
	}
	r.modified = r.kind == modifies || r.kind == selects && !r.stmt.ReadOnly()
	if r.keep && r.streams && r.kind == selects && !r.modified {
		return c.fetch(&r.cursor, 1, true)
	}
	err = c.fetch(&r.cursor, allRows, r.keep)
	c.count(r.modified)
	if err == nil && r.kind == analyzes && c.files.main.writable {
		c.files.main.view.NewSchema() // other connections read the statistics only with the schema
	}
	return err
}
