package driver

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// Package sql may close a session that has a transaction of the pool: at the end of its lifetime, if too many are idle, or
// after another caller's cancelled sql.Tx. The program does not learn of that, and sends its remaining writes. So the
// transaction keeps its guard, as an orphan, and the next new session takes it over.

var errOrphaned = interruption{errors.New("raftsql: the transaction was aborted, because database/sql closed the pooled" +
	" connection that it ran on: use BeginTx instead of a BEGIN statement")}

// orphan leaves a transaction of the pool to a later session, and makes this one idle.
func (s *session) orphan() {
	s.ruin(cmp.Or[error](s.turnErr(), errOrphaned))
	s.report(s.tx.asked, false)
	s.tx.asked = time.Time{}
	s.guards.addOrphan(s.tx)
	s.state, s.tx = idle, transaction{}
}

func (gs *guards) addOrphan(tx transaction) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.orphans = append(gs.orphans, tx)
}

// takeOrphan returns nil if the program has ended all of them.
func (gs *guards) takeOrphan() *transaction {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.orphans = slices.DeleteFunc(gs.orphans, func(tx transaction) bool { return tx.guard.isLifted() })
	if len(gs.orphans) == 0 {
		return nil
	}
	first := gs.orphans[0]
	gs.orphans = gs.orphans[1:]
	return &first
}

// endOrphans is for a closed sql.DB. The program may open another one with the same connector.
func (gs *guards) endOrphans() {
	for tx := gs.takeOrphan(); tx != nil; tx = gs.takeOrphan() {
		gs.lift(tx.guard)
	}
}

// countSessions shows the guards in the status only while their sql.DB has a session. A wrapper may hide that it was closed.
func (gs *guards) countSessions(change int) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.sessions += change
	if gs.sessions > 0 {
		gs.pool.guarded.Store(gs, nil)
	} else {
		gs.pool.guarded.Delete(gs)
	}
}
