package driver

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
)

// This file is about transactions that a statement has begun, because package sql does not know of them.
//
// One on a sql.Conn is like a sql.Tx, and ends when the Conn is closed. One on the pool has no known owner: each call
// may be its next one, or that of a stranger. So its ruin refuses writes for a while (guards.go), but steps aside for
// calls that cannot commit a part of it.

// moment is the time in which a caller usually sends its next statement. That long, a ruin on the pool refuses them all.
const moment = time.Second

var (
	errOverdue = interruption{errors.New("raftsql: a statement BEGIN or SAVEPOINT has kept other callers of this pool out for too long")}
	errDropped = interruption{errors.New("raftsql: a sql.Conn has just been closed after its BEGIN, which has rolled back: keep one Conn for a whole transaction")}
)

func (s *session) isByStatement() bool { return s.state != idle && s.ctx == nil }

// enter begins each call that may meet a transaction of an earlier one.
func (s *session) enter(preparedBy route) {
	if s.isByStatement() && !s.tx.pooled {
		s.noteFurtherCall(preparedBy)
	}
	if s.state == idle && s.aside != nil {
		s.state, s.tx = ruined, *s.aside
		s.aside = nil
	}
	switch g := s.tx.guard; {
	case g == nil:
	case s.isOpen() && g.age() >= overdue:
		s.ruin(errOverdue)
		s.tx.ruinedAt = time.Now().Add(overdue - g.age())
	case g.ruinIsKnown.Load() && g.isLifted():
		s.end()
		s.expectsRollback = true
	}
}

// noteFurtherCall is for a call without a stay in the pool before it. That proves a sql.Conn, unless a wrapper hides the stays.
func (s *session) noteFurtherCall(preparedBy route) {
	if !s.seesReturns {
		switch cmp.Or(routeOfCall(), preparedBy) {
		case throughPool:
			s.returnToPool()
			return
		case unknownRoute:
			return
		}
	}
	s.tx.onlyCall = nil
	s.tx.onConn = true
	s.guards.lift(s.tx.guard)
	s.tx.guard = nil
}

// leaveOpen is called if the transaction outlasts a call.
func (s *session) leaveOpen(ctx context.Context, sc *script, err error) {
	if sc.began {
		route := sc.route()
		s.tx.onlyCall = ctx
		s.tx.onConn = route == throughConn
		s.tx.pooled = route == throughPool
	}
	if err != nil && sc.began {
		s.ruin(err) // the program may not know of it, so it must not keep the turn
		s.tx.pooled = !s.tx.onConn && !isCutShort(err) && !s.tx.endsIn(sc.rest)
	}
	if s.state == ruined { // the program counts on these savepoints being gone
		for _, refused := range sc.leading() {
			s.tx.follow(refused)
		}
	}
	mayStray := s.tx.pooled || s.isOpen() && !s.tx.onConn
	if s.tx.guard == nil && mayStray {
		s.tx.guard = s.guards.add(s.turn)
	}
	s.updateGuard()
}

// noteFailure tells the guard what the caller of a script has learnt.
func (s *session) noteFailure(sc *script, whole []statement, err error) {
	g := s.tx.guard
	switch {
	case err == nil || g == nil:
	case s.state == ruined:
		g.noteRefusal(whole)
		if sc.began || g.isLifted() && !areQueries(whole) {
			g.ruinIsKnown.Store(true)
		}
	case whole[0].kind == begins:
		g.noteRefusal(whole)
	}
}

func (sc *script) route() route { return cmp.Or(routeOfCall(), sc.preparedBy) }

// cannotStray reports whether a script begins a transaction that stays on its session: it is whole, or on a sql.Conn.
func (sc *script) cannotStray() bool {
	if len(sc.rest) == 0 || sc.rest[0].kind != begins {
		return false
	}
	isWhole := slices.IndexFunc(sc.rest, func(s statement) bool { return s.kind.ends() }) == len(sc.rest)-1
	return isWhole || sc.route() == throughConn
}

// mayContinueDropped reports whether a script may come from a program that takes a new sql.Conn for each statement of a
// transaction. It must neither commit alone, nor join a transaction that may be a stranger's.
func (s *session) mayContinueDropped(sc *script) bool {
	if s.droppedAt.IsZero() || s.state != idle || time.Since(s.droppedAt) >= moment {
		return false
	}
	return slices.ContainsFunc(sc.rest, statement.writes) && sc.rest[0].kind != begins && sc.route() == throughConn
}

// returnToPool ends a transaction whose caller has left for good: it has closed its sql.Conn, or the transaction was a
// part of one failed call.
func (s *session) returnToPool() {
	s.lostState = false
	switch {
	case !s.isByStatement() || s.tx.pooled:
	case s.state == ruined || s.tx.onConn:
		if s.isOpen() && s.tx.onlyCall != nil && s.tx.onlyCall.Err() == nil {
			s.droppedAt = time.Now()
		}
		s.end()
		s.expectsRollback = true
	default:
		s.tx.pooled = true
		s.updateGuard()
	}
}

// updateGuard shows the other sessions the state of a transaction on the pool.
func (s *session) updateGuard() {
	g := s.tx.guard
	if g == nil || !s.tx.pooled {
		return
	}
	g.pooled.Store(true)
	if s.state == ruined {
		g.ruined.Store(true)
		g.noteRefusal(nil)
	}
}

// letsPass reports whether a script may run although the session has a ruin.
func (s *session) letsPass(sc *script) bool {
	if s.state != ruined || !s.tx.pooled || time.Since(s.tx.ruinedAt) < moment {
		return false
	}
	return areQueries(sc.rest) || sc.cannotStray()
}

func areQueries(script []statement) bool {
	return !slices.ContainsFunc(script, func(s statement) bool { return !s.isQuery() })
}

// stepAside makes a ruined session idle, for one call or one transaction.
func (s *session) stepAside() {
	s.aside = new(s.tx)
	s.state, s.tx = idle, transaction{}
}

// startsOver reports whether the BEGIN of a script means that the program has given up the ruined transaction.
func (s *session) startsOver(sc *script) bool {
	if !s.tx.pooled || s.tx.guard.age() >= lapse {
		return true
	}
	return s.tx.guard.ruinIsKnown.Load() && !transaction{}.endsIn(sc.rest)
}

// makeWayForTx makes the session idle, or says why it cannot.
func (s *session) makeWayForTx() error {
	if s.isOpen() && s.tx.pooled && s.turnErr() != nil {
		s.ruin(s.turnErr())
	}
	switch {
	case s.isOpen():
		s.tx.guard.noteRefusal(nil)
		return errors.New("raftsql: cannot start a transaction within a transaction: a statement BEGIN has left one open on this connection")
	case s.state == idle:
	case s.ctx != nil:
		return outcome(effects{}, refusal(s.tx.ruin))
	case s.tx.pooled:
		s.stepAside()
	default:
		s.end()
	}
	return nil
}
