package replica

import (
	"context"

	"github.com/raft/raft/internal/replica/engine"
)

// AllowDiverged returns a context with which calls accept a state that may have diverged, for the repair of a cluster.
// It turns off three checks, and no other: a member answers reads and commands in spite of [ErrDiverged], and reads in
// spite of [ErrSplit], and [Member.Restore] takes a backup of a diverged member. The results may be wrong.
func AllowDiverged(ctx context.Context) context.Context {
	return context.WithValue(ctx, engine.AllowDivergedKey{}, true)
}

// AllowsDiverged reports whether a context comes from [AllowDiverged]. It is for a storage layer such as raftsql, whose
// backups have a format of their own.
func AllowsDiverged(ctx context.Context) bool { return engine.AllowsDiverged(ctx) }

// Refusal returns the error with which this member now refuses all reads and commands, such as [ErrDiverged], or nil.
// A storage layer such as raftsql calls it before it uses its state outside a read. It is cheap, and never blocks.
func (m *Member[M, C, R]) Refusal(ctx context.Context) error { return m.member.Refusal(ctx) }
