package replica

import (
	"context"

	"github.com/raft/raft/internal/replica/host"
)

// Leading waits until this member is the leader and has applied all earlier commands, including those whose callers
// got [ErrUnknownOutcome]. It fails if ctx is done or the member stops first. A diverged member counts as no leader.
//
// The returned context is derived from ctx. It is also cancelled, with the cause [ErrDeposed], when this member
// loses leadership or a backup is restored. A command passed to this Member with that context, or with one derived
// from it, is either applied before all commands of later leaders, or not at all. So an application can read the
// state, decide, and propose, without another leader deciding in between.
//
// Likewise, a membership change requested with that context is not made if leadership is lost before the change
// starts. If leadership is lost after the change was made, the call does not fail at once: it waits up to 30 more
// ticks for a majority to confirm the change, and succeeds if one does.
//
// The context is not a lease: another member may become leader before it is cancelled. To protect a side effect
// outside the state machine, pass [Term] as a fencing token, and have the receiver reject terms lower than the
// highest it has seen. Terms may be lower after [Recover], and after a restore into another cluster: see
// https://github.com/raft/raft/blob/main/docs/operate/restore-checklist.md.
func (m *Member[M, C, R]) Leading(ctx context.Context) (context.Context, error) {
	return m.member.Leading(ctx)
}

// Term returns the leader's Raft term from a context returned by [Member.Leading], or 0 for any other context. Each
// new leader of a group has a higher term than the one before, unless the group was recovered in between.
func Term(ctx context.Context) uint64 { return host.Term(ctx) }

// Changed returns a channel that is closed when this member next sees a leader change or a membership change. Call
// Changed before Status, so that no change is missed. A Restore may also close the channel, and stopping the member
// always does. Once the member has stopped, Changed returns the same channel as Done.
func (m *Member[M, C, R]) Changed() <-chan struct{} {
	if changed := m.member.Changed(); changed != nil {
		return changed
	}
	return m.done
}
