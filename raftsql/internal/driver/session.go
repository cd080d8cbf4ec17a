package driver

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
)

// session is a connection of package sql. It has a conn only while it holds a version of the database, or if that
// conn is personal. So writers that wait cost little, and all use the conn whose cache is warm.
type session struct {
	pool *Pool
	// managed says that Pool.Run begins and ends the transactions.
	managed  bool
	conn     *conn
	counters counters
	// personal is conn.personal after the last statement. bad says that such a conn is lost.
	personal, bad bool

	view      *pages.View // nil between transactions
	turn      Turn        // nil for a read
	now       time.Time
	confirmed bool
	reading   []*rows

	open bool // SQLite is inside BEGIN
	// ruined is why a transaction has ended that the program takes to be open. Its further statements must not run.
	ruined error
	// expectsRollback says that the last call has failed. That may have ended its transaction already.
	expectsRollback bool
	ctx             context.Context // of BeginTx, or nil
	budget          *int64
}

var errEnded = errors.New("raftsql: the transaction was rolled back")

func (s *session) limits(ctx context.Context) limits {
	l := limits{Context: ctx, transaction: s.ctx, turn: s.turn, budget: s.budget}
	if s.ctx == nil {
		l.transaction = context.Background()
	}
	return l
}

// hold gets the current version, and a conn for it.
func (s *session) hold(ctx context.Context, write bool) (err error) {
	if s.view != nil {
		s.drain(ctx)
		s.abort(nil)
	}
	if s.bad {
		return turn.NoEffect(driver.ErrBadConn)
	}
	if !write {
		s.view, s.now, err = s.pool.source.Read(ctx)
	} else if s.turn, err = s.pool.source.Write(ctx); err == nil {
		s.view, s.now = s.turn.View(), s.turn.Now()
	}
	if err == nil && s.conn == nil {
		s.conn, err = s.pool.take(s.view, write)
	}
	if err == nil {
		err = s.conn.attach(s.view, write, s.counters)
		if err != nil {
			s.conn.broken, err = true, errors.Join(driver.ErrBadConn, err)
		}
	}
	s.confirmed = !write
	if err != nil {
		s.abort(nil)
	}
	return turn.NoEffect(err)
}

// letGo gives up the conn and the version. The caller must end the turn, if there is one.
func (s *session) letGo(why error) Turn {
	for len(s.reading) > 0 {
		s.reading[0].end(cmp.Or(why, errEnded))
	}
	if c := s.conn; c != nil && s.view != nil {
		usable := c.detach()
		if usable {
			s.counters = c.counters
		}
		switch {
		case !usable || c.personal && s.managed:
			s.conn, s.bad = nil, s.personal && !s.managed
			c.close()
		case !c.personal:
			s.conn = nil
			s.pool.put(c, s.turn != nil)
		}
	}
	t := s.turn
	if t == nil {
		s.view.Release()
	}
	s.view, s.turn, s.open = nil, nil, false
	return t
}

// abort ends the transaction at once, without a change.
func (s *session) abort(why error) {
	if s.open {
		s.ruined = cmp.Or(why, errEnded)
	}
	if t := s.letGo(why); t != nil {
		t.Abort()
	}
}

// ruin is like abort, and returns the error for the caller.
func (s *session) ruin(ctx context.Context, err error) error {
	if !errors.Is(err, replica.ErrNoEffect) {
		err = cmp.Or(s.confirm(ctx), err)
	}
	s.abort(err)
	return err
}

// finish is called when SQLite has left the transaction. It waits until the cluster has accepted the changes, or else
// has confirmed what the transaction has seen.
func (s *session) finish(ctx context.Context) error {
	committed := s.conn.files.main.committed
	s.drain(ctx)
	if s.conn.broken {
		err := turn.NoEffect(cmp.Or(ctx.Err(), errors.New("raftsql: the transaction was rolled back, because its open rows could not be read: close them first")))
		s.abort(err)
		return err
	}
	switch t := s.letGo(nil); {
	case t == nil:
		return nil
	case committed || !s.confirmed:
		return t.End(ctx, committed)
	default:
		t.Abort()
		return nil
	}
}

// confirm keeps an error of SQL from resting on a change that is not committed. Programs act on such an error, and
// ignore that of Rollback.
func (s *session) confirm(ctx context.Context) error {
	if s.confirmed {
		return nil
	}
	if s.ctx != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.ctx, cancel)()
	}
	err := s.turn.Confirm(ctx)
	if err != nil && s.ctx != nil && s.ctx.Err() != nil {
		err = turn.NoEffect(fmt.Errorf("%w: raftsql: no majority has confirmed what the transaction has read", s.ctx.Err()))
	}
	s.confirmed = true
	if err != nil {
		s.abort(err)
	}
	return err
}
