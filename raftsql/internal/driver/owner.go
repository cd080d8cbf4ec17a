package driver

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// This file is about transactions that a statement has begun, because package sql does not know of them.
//
// One on a sql.Conn is like a sql.Tx, and ends when the Conn is closed. One on the pool has no known owner: each call
// may be its next one, or that of a stranger. So its ruin refuses writes for a while (guards.go), but steps aside for
// calls that cannot commit a part of it.

// queriesRefusedFor is how long a ruin on the pool refuses queries, too.
const queriesRefusedFor = time.Second

var errOverdue = interruption{errors.New("raftsql: a statement BEGIN or SAVEPOINT has kept other callers of this pool out for too long")}

func (s *session) isByStatement() bool { return s.state != idle && s.ctx == nil }

// enter begins each call that may meet a transaction of an earlier one.
func (s *session) enter() {
	if s.state == idle && s.aside != nil {
		s.state, s.tx = ruined, *s.aside
		s.aside = nil
	}
	if s.isByStatement() && !s.tx.pooled {
		s.noteFurtherCall()
	}
	switch g := s.tx.guard; {
	case g == nil:
	case s.isOpen() && g.isOverdue():
		s.ruin(errOverdue)
	case s.tx.ruinIsKnown && g.isLifted():
		s.end()
		s.expectsRollback = true
	}
}

// noteFurtherCall is for a call without a stay in the pool before it. That proves a sql.Conn, unless a wrapper hides the stays.
func (s *session) noteFurtherCall() {
	if !s.guards.seesReturns.Load() {
		switch routeOfCall() {
		case throughPool:
			s.returnToPool()
			return
		case unknownRoute:
			return
		}
	}
	s.tx.onConn = true
	s.guards.lift(s.tx.guard)
	s.tx.guard = nil
}

// leaveOpen is called if the transaction outlasts a call.
func (s *session) leaveOpen(sc *script, err error) {
	if sc.began {
		route := cmp.Or(routeOfCall(), sc.preparedBy)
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
	if err != nil && len(sc.rest) > 0 && sc.rest[0].kind == begins {
		s.tx.guard.noteRefusal()
	}
}

// returnToPool ends a transaction whose caller has left for good: it has closed its sql.Conn, or the transaction was a
// part of one failed call.
func (s *session) returnToPool() {
	s.lostState = false
	switch {
	case !s.isByStatement() || s.tx.pooled:
	case s.state == ruined || s.tx.onConn:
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
	g.ruined.Store(s.tx.ruinIsKnown)
	if s.state == ruined {
		g.noteRefusal()
	}
}

// letsPass reports whether a script may run although the session has a ruin.
func (s *session) letsPass(script []statement) bool {
	return s.state == ruined && s.tx.pooled && time.Since(s.tx.ruinedAt) >= queriesRefusedFor && areQueries(script)
}

func areQueries(script []statement) bool {
	return !slices.ContainsFunc(script, func(s statement) bool { return !s.isQuery() })
}

// stepAside makes a ruined session idle, for one call or one sql.Tx.
func (s *session) stepAside() {
	s.aside = new(s.tx)
	s.state, s.tx = idle, transaction{}
}

// startsOver reports whether the BEGIN of a script means that the program has given up the ruined transaction.
func (s *session) startsOver(sc *script) bool {
	if !s.tx.pooled || s.tx.guard.isLifted() {
		return true
	}
	return s.tx.ruinIsKnown && !transaction{}.endsIn(sc.rest)
}

// makeWayForTx makes the session idle, or says why it cannot.
func (s *session) makeWayForTx() error {
	if s.isOpen() && s.tx.pooled && s.turnErr() != nil {
		s.ruin(s.turnErr())
	}
	switch {
	case s.isOpen():
		s.tx.guard.noteRefusal()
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
