package replica

import "context"

// UnlessStuck calls f, and cancels f's context if this member is stuck: it cannot catch up with the leader, because
// its disk is full or it makes no progress. [Member.Backup] gives the time limits. A storage layer such as raftsql
// uses UnlessStuck so that its administrative operations do not hang.
//
// UnlessStuck returns the error of f. If that is context.Canceled because the member was stuck, it is replaced by
// an error that says why. The new error matches [ErrNoEffect] or [ErrUnknownOutcome] if the error of f does.
func (m *Member[M, C, R]) UnlessStuck(ctx context.Context, f func(context.Context) error) error {
	return m.member.UnlessStuck(ctx, f)
}

// ReportFull registers a callback that tells the member whether the state machine is waiting for disk space in
// Apply, Commit or Restore. The callback must return the cause while the state machine is waiting, and nil
// otherwise. While it returns an error, reads and administrative operations fail with [ErrFull] instead of waiting.
// It may be called from any goroutine, and must not block.
func (m *Member[M, C, R]) ReportFull(why func() error) { m.member.ReportFull(why) }
