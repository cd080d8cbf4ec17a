package driver

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"slices"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/raft/raft/replica"
)

// This file has the methods that package sql calls.

type connector struct {
	pool    *Pool
	managed bool
}

func (c connector) Driver() driver.Driver                        { return c }
func (c connector) Connect(context.Context) (driver.Conn, error) { return c.Open("") }
func (c connector) Open(string) (driver.Conn, error) {
	return &session{pool: c.pool, managed: c.managed}, nil
}

func (s *session) IsValid() bool { return !s.bad }

// ResetSession is called before the pool gives the session to its next caller. The last one has got the error.
func (s *session) ResetSession(context.Context) error {
	s.ruined = nil
	return nil
}

// CheckNamedValue keeps package sql from turning a ZeroBlob into a number.
func (s *session) CheckNamedValue(v *driver.NamedValue) error {
	if _, is := v.Value.(sqlite3.ZeroBlob); is {
		return nil
	}
	return driver.ErrSkip
}

func (s *session) Close() error {
	s.abort(nil)
	if s.conn != nil {
		s.conn.close()
		s.conn = nil
	}
	return nil
}

// Ping succeeds if a query would.
func (s *session) Ping(ctx context.Context) error {
	view, _, err := s.pool.source.Read(ctx)
	view.Release()
	return err
}

func (s *session) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	return stmt{s, split(query)}.ExecContext(ctx, args)
}

func (s *session) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	return stmt{s, split(query)}.QueryContext(ctx, args)
}

func (s *session) Prepare(query string) (driver.Stmt, error) {
	return s.PrepareContext(context.Background(), query)
}

// PrepareContext only checks the first statement. Each conn keeps its own prepared ones.
func (s *session) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	all := split(query)
	if len(all) == 0 || s.ruined != nil || HasWord(all[0].text, "PRAGMA") {
		return stmt{s, all}, nil
	}
	if !s.open {
		if err := s.hold(ctx, false); err != nil {
			return nil, err
		}
	}
	c := s.conn
	err := c.call(s.limits(ctx), func() error {
		p, err := c.prepare(all[0])
		if err != nil {
			return err
		}
		return c.release(p)
	})
	if !s.open || c.broken {
		err = s.ruin(ctx, err)
	} else if err != nil {
		err = cmp.Or(s.confirm(ctx), err)
	}
	return stmt{s, all}, err
}

type stmt struct {
	session    *session
	statements []statement
}

func (stmt) Close() error                               { return nil }
func (stmt) NumInput() int                              { return -1 }
func (stmt) Exec([]driver.Value) (driver.Result, error) { return nil, errors.ErrUnsupported }
func (stmt) Query([]driver.Value) (driver.Rows, error)  { return nil, errors.ErrUnsupported }

func (p stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	sc := script{rest: p.statements, args: arguments{values: args}}
	err := p.run(ctx, &sc)
	return sc.result, err
}

func (p stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	sc := script{rest: p.statements, args: arguments{values: args}, wantsRows: true}
	if err := p.run(ctx, &sc); err != nil || sc.rows == nil {
		return &rows{}, err
	}
	return sc.rows, nil
}

func (p stmt) run(ctx context.Context, sc *script) error {
	if p.session.managed && slices.ContainsFunc(p.statements, func(s statement) bool { return s.kind == begins || s.kind.ends() }) {
		return errors.New("raftsql: the transaction begins and ends by itself; to roll it back, return an error")
	}
	return p.session.run(ctx, sc)
}

type result struct{ id, rows int64 }

func (r result) LastInsertId() (int64, error) { return r.id, nil }
func (r result) RowsAffected() (int64, error) { return r.rows, nil }

var begin, commit, rollback = split("BEGIN"), split("COMMIT"), split("ROLLBACK")

func (s *session) Begin() (driver.Tx, error) {
	return s.BeginTx(context.Background(), driver.TxOptions{})
}

// BeginTx accepts each level of isolation, because none is stronger than what it gives.
func (s *session) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	if s.open {
		return nil, errors.New("raftsql: cannot start a transaction within a transaction: a statement BEGIN has left one open on this connection")
	}
	s.ruined = nil
	if s.managed {
		s.counters = counters{}
	}
	if err := s.hold(ctx, !options.ReadOnly); err != nil {
		return nil, err
	}
	err := s.step(context.Background(), &script{rest: begin})
	if err == nil && s.managed {
		err = ctx.Value(requestKey{}).(*request).begun(s)
	}
	if err != nil {
		s.abort(err)
		return nil, err
	}
	s.open, s.ctx = true, ctx
	return s, nil
}

func (s *session) Commit() error { return s.endTx(s.ctx, commit) }

// mostForRollback limits the wait of Rollback for a majority. Most programs ignore its result.
const mostForRollback = 5 * time.Second

func (s *session) Rollback() error {
	ctx := s.ctx
	if !s.managed {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, mostForRollback)
		defer cancel()
	}
	s.budget = nil
	if s.ruined != nil && !errors.Is(s.ruined, replica.ErrNoEffect) {
		s.ruined, s.expectsRollback = nil, true
	}
	return s.endTx(ctx, rollback)
}

func (s *session) endTx(ctx context.Context, how []statement) error {
	err := s.run(ctx, &script{rest: how})
	s.abort(err) // a deferred constraint leaves the transaction open
	s.ctx, s.budget, s.ruined = nil, nil, nil
	return err
}
