package replica

import (
	"context"

	"github.com/raft/raft/internal/replica/host"
)

// Leading waits until this member leads, and has applied all earlier commands. That includes those whose
// outcome was unknown. It fails if ctx or this member ends first.
//
// The returned context is derived from ctx. It also ends with this leadership or a Restore, with the cause [ErrDeposed].
// A command that this Member gets with that context, or with one derived from it, takes effect before
// all commands of later leaders, or never. So a program can read the state, decide, and propose, without
// another leader deciding in between. A change of the members begins in this term or never.
// Once it is made, its call waits up to 30 ticks beyond the leadership until a majority knows it.
//
// The context is no lease: another member may lead before it ends. For an effect outside the state
// machine, pass Term along, and let the receiver refuse a lower term than it has seen.
func (m *Member[M, C, R]) Leading(ctx context.Context) (context.Context, error) {
	return m.member.Leading(ctx)
}

// Term returns the term of the leadership that a context of [Member.Leading] stands for, or 0 for another
// context. Each new leader of a group has a higher term than the one before.
func Term(ctx context.Context) uint64 { return host.Term(ctx) }

// Changed returns a channel that is closed at the next change of the leader or of the members, as this
// member sees them. Call Changed first and Status afterwards, so that no change is missed. A Restore may
// close it, too. The end of this member counts as a change. From then on, Changed returns the channel of Done.
func (m *Member[M, C, R]) Changed() <-chan struct{} {
	if changed := m.member.Changed(); changed != nil {
		return changed
	}
	return m.done
}
