package driver

import (
	"database/sql/driver"
	"errors"
	"fmt"

	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
)

// Inside this package, an error has one of three kinds:
//
//   - An error of SQL. SQLite has undone what it would undo in a local file.
//   - An interruption: a context has ended, or the cluster or the disk has failed. The errors of a Source and of a
//     Turn are such. A statement may have done none of its work, a part, or all.
//   - A breakdown is like an interruption, but the SQL has caused it. So it would happen again.
//
// None says what has become of the whole call. Each method for package sql passes its error through outcome.
type (
	interruption struct{ error }
	breakdown    struct{ error }
)

func (e interruption) Unwrap() error { return e.error }
func (e breakdown) Unwrap() error    { return e.error }

func isInterruption(err error) bool {
	_, is := errors.AsType[interruption](err)
	return is || errors.Is(err, replica.ErrNoEffect) || errors.Is(err, replica.ErrUnknownOutcome)
}

// isCutShort reports whether an error is an interruption or a breakdown.
func isCutShort(err error) bool {
	_, is := errors.AsType[breakdown](err)
	return is || isInterruption(err)
}

// effects says how far the work of a call has got.
type effects struct {
	// pending says that the open transaction may hold some of it. Only the end of that transaction clears this.
	pending bool
	// commits counts its changes that the cluster has accepted.
	commits int
	// temporary says that a temporary table may keep some of it.
	temporary bool
}

// outcome returns the error for the caller.
func outcome(left effects, err error) error {
	switch {
	case !isCutShort(err):
	case left.pending:
		panic(fmt.Sprintf("raftsql: internal error: a call was interrupted, but its changes were not rolled back: %v", err))
	case left.commits > 0:
		err = turn.UnknownOutcome(fmt.Errorf("raftsql: the SQL script was interrupted after some of its transactions "+
			"had committed: %w", err))
	case errors.Is(err, replica.ErrUnknownOutcome):
	case left.temporary:
		err = turn.UnknownOutcome(fmt.Errorf("raftsql: the call was interrupted; the database is unchanged, "+
			"but temporary tables may keep their changes: %w", err))
	case isInterruption(err):
		err = turn.NoEffect(err)
	}
	if errors.Is(err, driver.ErrBadConn) {
		return final{err}
	}
	return err
}

// final hides driver.ErrBadConn, which a function of the program may return. Package sql would repeat the call.
type final struct{ error }

func (e final) Is(target error) bool {
	return target != driver.ErrBadConn && errors.Is(e.error, target)
}
