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
