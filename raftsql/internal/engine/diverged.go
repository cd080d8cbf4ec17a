package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/raft/raft/raftsql/internal/turn"
	"github.com/raft/raft/replica"
)

// A diverged member begins no transaction, and package replica refuses its messages. So no change that rests on its
// pages reaches the others. Only a restore passes, because it rests on none of them.

// sendingContext returns the context for the messages of the writer.
func (e *Engine) sendingContext() context.Context {
	if e.overwrites.Load() > 0 {
		return replica.AllowDiverged(context.Background())
	}
	return context.Background()
}

func isMarked(m replica.MemberStatus) bool { return m.Diverged || m.Disputed }

// MayHaveDiverged reports whether a comparison has marked the state of this member.
func (e *Engine) MayHaveDiverged() bool {
	s := e.Status()
	return slices.ContainsFunc(s.Members, func(m replica.MemberStatus) bool { return m.ID == s.ID && isMarked(m) })
}

// EndDivergence is called after Overwrite. That has replaced all pages, so a comparison usually ends the marks. It does
// not for a member that is alone, or that has another history, and so has rejected the change. Then this
// member's whole state passes through the log.
func (e *Engine) EndDivergence(ctx context.Context) error {
	if !slices.ContainsFunc(e.Status().Members, isMarked) {
		return nil
	}
	if err := e.Verify(ctx); !errors.Is(err, replica.ErrDiverged) && !e.MayHaveDiverged() {
		return nil
	}
	from, to := io.Pipe()
	defer from.Close()
	go func() { to.CloseWithError(e.Backup(ctx, to)) }()
	if err := e.Restore(replica.AllowDiverged(ctx), from, &Machine{}); err != nil {
		return turn.UnknownOutcome(fmt.Errorf("raftsql: this member has restored the database, but the others may not have: %s", err))
	}
	return nil
}
