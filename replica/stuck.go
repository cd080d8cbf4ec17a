package replica

import "context"

// UnlessStuck calls f with a context that is cancelled if this member cannot catch up with the leader, within the
// time limits described at [Member.Backup]. A storage layer such as raftsql uses it so that its administrative
// operations do not hang. If f then returns context.Canceled, UnlessStuck returns the reason for the cancellation
// instead. That error still matches [ErrNoEffect] or [ErrUnknownOutcome] if the error of f does.
func (m *Member[M, C, R]) UnlessStuck(ctx context.Context, f func(context.Context) error) error {
	return m.member.UnlessStuck(ctx, f)
}

// ReportFull registers a callback that tells the member whether the state machine is waiting for disk space in
// Apply, Commit or Restore. The callback must return the cause while the state machine is waiting, and nil
// otherwise. While it returns an error, reads and administrative operations fail with [ErrFull] instead of waiting.
// It may be called from any goroutine, and must not block.
func (m *Member[M, C, R]) ReportFull(why func() error) { m.member.ReportFull(why) }
