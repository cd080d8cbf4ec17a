package host

import (
	"context"
	"fmt"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
)

// newcomerMark describes the comparison that keeps a member from being promoted.
type newcomerMark struct {
	index uint64 // 0 if there is none
	up    bool   // the member's host answers
}

func (m *Member) newcomerMark(ctx context.Context, id uint64) newcomerMark {
	return query(m, ctx.Done(), func(e *engine.Engine) newcomerMark {
		return newcomerMark{index: m.group.BarredAt(id), up: e.Neighbours()[id]}
	})
}

// checkNewcomer fails if a comparison after the index `earlier` has found that a new member differs. An older mark is from
// another call, and the member may have been corrected since. So it is compared again.
func (m *Member) checkNewcomer(ctx context.Context, id, earlier uint64) error {
	mark := m.newcomerMark(ctx, id)
	if mark.index != 0 && mark.index <= earlier && mark.up {
		_ = m.Verify(ctx) // the mark shows its result
		mark = m.newcomerMark(ctx, id)
	}
	if mark.index <= earlier {
		return nil
	}
	return fmt.Errorf("stays without a vote until a comparison agrees: %w after the same commands. Remove that member, or correct "+
		"its state machine. If the cluster's state machines held data before Open, take a backup of a member with that data, "+
		"and restore it", base.ErrDiverged)
}
