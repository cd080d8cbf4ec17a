// Package layer has the calls that only a storage layer needs: a package such as raftsql, which is built on package
// replica, keeps its own files, and has its own API. Applications need none of them.
//
// A layer's state machine may also be a [replica.Previewer], a [replica.Pinner] and a [replica.Resumer].
// [replica.Codec] encodes the values in its commands, and [replica.ReadStored] reads the directory of a stopped member.
package layer

import (
	"context"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/replica"
)

// Member is a member as its storage layer sees it. All methods may be called from any goroutine.
type Member struct{ member *host.Member }

// Of returns that view of a member.
func Of[M replica.Machine[C, R], C, R any](m *replica.Member[M, C, R]) Member {
	return Member{host.MemberOf(m)}
}

// Logged returns the index of the last entry in this member's log, or 0 while no leader is known. The entry may
// never be committed. So a layer learns early that its state is about to change. Logged is cheap, and never blocks.
func (m Member) Logged() uint64 { return m.member.Logged() }

// Refusal returns the error with which this member now refuses all reads and commands, such as [replica.ErrDiverged],
// or nil. Call it before you use the state outside a read. It is cheap, and never blocks.
func (m Member) Refusal(ctx context.Context) error { return m.member.Refusal(ctx) }

// UnlessStuck calls f, and cancels f's context if this member is stuck: it cannot catch up with the leader, because
// its disk is full or it makes no progress. [replica.Member.Backup] gives the time limits. So a layer's administrative
// operations do not hang.
//
// UnlessStuck returns the error of f. If that is context.Canceled because the member was stuck, it is replaced by
// an error that says why. The new error matches [replica.ErrNoEffect] or [replica.ErrUnknownOutcome] if the error of
// f does.
func (m Member) UnlessStuck(ctx context.Context, f func(context.Context) error) error {
	return m.member.UnlessStuck(ctx, f)
}

// ReportFull registers a callback that tells the member whether the state machine is waiting for disk space in
// Apply, Commit or Restore. The callback must return the cause while the state machine is waiting, and nil
// otherwise. While it returns an error, reads and administrative operations fail with [replica.ErrFull] instead of
// waiting. It may be called from any goroutine, and must not block. The text of the cause is treated like that of any
// error of the state machine: see replica.Status.MachineError.
func (m Member) ReportFull(why func() error) { m.member.ReportFull(why) }

// ReportRoom publishes how much disk space, in bytes, the files of this member or Host may occupy in total: their
// current size plus the free space. Other members see the value as Usage.Room in the result of
// [replica.Member.Survey]. So a layer can reject writes before the disks fill up.
func (m Member) ReportRoom(bytes int64) { m.member.Host().Room.Store(bytes) }

// CountTransactions registers a source of statistics, for a layer whose transactions do not map one-to-one to
// commands. total must return the number of transactions committed through this member or Host, and the sum of their
// latencies. It must not block. The values appear in [replica.Usage], and the status page shows them instead of the
// command statistics.
func (m Member) CountTransactions(total func() (uint64, time.Duration)) {
	m.member.Host().Transactions.Store(&total)
}

// SkipTests returns a context for a [replica.Member.Survey] that only collects the statuses. It tests no disk and no
// link, so a slow one does not delay it. Do not rely on its Spare or MustStay.
func SkipTests(ctx context.Context) context.Context {
	return context.WithValue(ctx, engine.DiskTestKey{}, engine.SkipTests)
}

// AllowsDiverged reports whether a context comes from [replica.AllowDiverged]. It is for a layer whose backups have a
// format of their own.
func AllowsDiverged(ctx context.Context) bool { return engine.AllowsDiverged(ctx) }
