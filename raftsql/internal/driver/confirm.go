package driver

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
)

// A transaction that has the turn begins on a version that may be outdated, or may never commit. Programs act on its rows and
// errors, and ignore the error of Rollback. So none of those reaches the program before it is known to be true.

// mostTwinSteps limits the work of a second run of a query, in thousands of SQLite's instructions. A longer query rather waits.
const mostTwinSteps = 20

// reveals reports whether the result of a call says anything about the writes of other transactions.
func (sc *script) reveals() bool {
	returnsRows := sc.rows != nil && len(sc.rows.names) > 0 && !sc.last.insertsValues
	return returnsRows || sc.modified && sc.result.rows == 0
}

// confirmResult is called before a call returns. Pool.Run confirms the whole transaction instead, before it returns.
func (s *session) confirmResult(ctx context.Context, sc *script) error {
	if s.state != writing || s.confirmed || s.managed || !sc.reveals() {
		return nil
	}
	same, err := s.isSameWhenCommitted(ctx, sc)
	if err == nil && !same {
		err = s.confirm(ctx)
	}
	if err == nil {
		return nil
	}
	err = s.fail(ctx, err, sc.pending)
	if sc.rows != nil {
		_ = sc.rows.Close() // it has no errors
	}
	return err
}

// isSameWhenCommitted runs a short query again, on a committed version. If that gives the same rows, the transaction need not
// wait for the changes before it, and can share a sync with them. All its queries use one such version.
func (s *session) isSameWhenCommitted(ctx context.Context, sc *script) (same bool, err error) {
	if c := s.conn; sc.rows == nil || s.tx.wrote || c.personal || c.hasState || c.callsProgram {
		return false, nil
	}
	if s.committed == nil {
		err = s.awaitMajority(ctx, func(ctx context.Context) (err error) {
			s.committed, err = s.turn.Committed(ctx)
			return err
		})
	}
	switch {
	case err != nil, s.committed.Schema != s.view.Schema:
		return false, err
	case s.committed.ID == s.view.ID:
		return true, nil
	}
	theirs, complete := s.runOnCommitted(ctx, sc.last)
	if ours := sc.rows; complete && ours.stmt != nil {
		ours.readAhead(ctx, portionRows)
	}
	return complete && sc.rows.stmt == nil && reflect.DeepEqual(sc.rows.values, theirs.values), sc.rows.err
}

// runOnCommitted reports whether it has got all rows.
func (s *session) runOnCommitted(ctx context.Context, query *run) (_ *rows, complete bool) {
	if s.twin == nil {
		s.twin = &session{hold: hold{pool: s.pool}}
	}
	twin, sc := s.twin, script{rest: []statement{query.statement}, args: query.args, wantsRows: true}
	twin.view, twin.counters, twin.settings = s.committed.Clone(), s.counters, s.settings
	twin.budget = new(int64(mostTwinSteps))
	defer twin.drop(nil)
	if twin.attach() != nil || twin.step(ctx, &sc) != nil {
		return nil, false
	}
	if sc.rows.stmt != nil {
		sc.rows.readAhead(ctx, portionRows)
	}
	return sc.rows, sc.rows.stmt == nil && sc.rows.err == nil
}

// confirm waits until the version from which the transaction has begun is known to be committed and current.
func (s *session) confirm(ctx context.Context) error {
	if s.confirmed {
		return nil
	}
	err := s.awaitMajority(ctx, s.turn.Confirm)
	s.confirmed = err == nil
	return err
}

// awaitMajority gives a wait the limits of both the call and its transaction.
func (s *session) awaitMajority(ctx context.Context, wait func(context.Context) error) error {
	if s.ctx != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.ctx, cancel)()
	}
	most := s.pool.MaxWait
	if _, limited := cmp.Or(s.ctx, context.Background()).Deadline(); limited {
		most = 0
	}
	ctx, stop := most.Limit(ctx)
	defer stop()
	err := wait(ctx)
	if err != nil && s.ctx != nil && s.ctx.Err() != nil {
		return interruption{fmt.Errorf("%w: raftsql: could not confirm with a majority that the data read by the transaction is "+
			"committed and current", s.ctx.Err())}
	}
	return err
}
