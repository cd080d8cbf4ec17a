package replica

import (
	"context"
	"io"
	"slices"

	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/internal/sys/notify"
)

// AnyMember is the non-generic part of [Member]: the methods for monitoring and administration, which do not depend
// on the type of the state machine.
type AnyMember interface {
	// Status returns the member's current status. See [Member.Status].
	Status() Status
	// Survey asks all members for their status. See [Member.Survey].
	Survey(ctx context.Context) []Status
	// Metrics returns the member's current metrics. See [Member.Metrics].
	Metrics() Metrics
	// Bootstrap says that the cluster is new. See [Member.Bootstrap].
	Bootstrap(ctx context.Context) error
	// Add adds a member to the cluster. See [Member.Add].
	Add(ctx context.Context, id uint64, address string, options ...ChangeOption) error
	// Replace adds a new member in place of an existing one. See [Member.Replace].
	Replace(ctx context.Context, former, id uint64, address string, options ...ChangeOption) error
	// Remove removes a member from the cluster. See [Member.Remove].
	Remove(ctx context.Context, id uint64, options ...ChangeOption) error
	// Move changes a member's address. See [Member.Move].
	Move(ctx context.Context, id uint64, address string) error
	// Lead transfers leadership to the given member. See [Member.Lead].
	Lead(ctx context.Context, id uint64) error
	// Backup writes a backup of the state to w. See [Member.Backup].
	Backup(ctx context.Context, w io.Writer) error
	// Snapshot makes the member store a snapshot now. See [Member.Snapshot].
	Snapshot(ctx context.Context) error
	// Verify checks that all members have the same state. See [Member.Verify].
	Verify(ctx context.Context) error
	// Done returns a channel that is closed when the member has stopped. See [Member.Done].
	Done() <-chan struct{}
	// Err returns the error that stopped the member, if any. See [Member.Err].
	Err() error
}

// ChangeOption is an option for a membership change.
type ChangeOption int

// Force turns off these checks of a membership change:
//   - A working majority must remain. A voter counts as down if it has announced a planned stop ("raftctl
//     ok-to-stop"). If a forced change leaves too few voters, the cluster is unavailable until enough are back.
//   - A removal must leave an intact state: see [Member.Remove].
//   - A member that was recovered must have stopped before it is removed: see [ErrSplit].
//
// For [Host.Remove], it turns off the check of why the group has stopped. For [Recover] and [RecoverBefore], it turns
// off the search for running members.
//
// Normally, a membership change returns nil only once a majority of the voters has recorded that the change is
// committed. A forced change may leave no such majority, so Force limits that wait to 30 ticks (see Config.Tick).
// The call then returns nil even without the confirmation.
const Force ChangeOption = 1

// NonVoter makes Add and Replace add a member that never votes or leads. A non-voter replicates the state and
// accepts all calls, but does not count towards a majority, so it may be far away or down. For an existing member,
// Add with NonVoter demotes a voter, and Add without it promotes a non-voter. Remove ignores this option.
const NonVoter ChangeOption = 2

func changeOptions(options []ChangeOption) host.ChangeOptions {
	return host.ChangeOptions{Force: slices.Contains(options, Force), NonVoter: slices.Contains(options, NonVoter)}
}

// Add adds a member. Its id must never have been used in this cluster, unless a [Host] is rejoining a group that it
// has left. Start the new member before or after this call, with an empty directory, and with Config.Join or with
// Config.Peers that list the present members. It first receives the state. When its state machine has caught up, it
// becomes a voter, and Add returns. If a [Digester] shows that its state differs, the error matches [ErrDiverged], and
// the member stays without a vote.
//
// If id is 0, Add asks the host at address for its id, and waits for a response. The address must be spelled
// exactly as in that host's Config. The error matches [ErrNoEffect] if that host keeps reporting a different
// address for 20 ticks, or if ctx is done before it responds.
//
// Add and the other membership changes return errors like those of [Member.Do]. After [ErrUnknownOutcome], retry
// the call. Unless [Force] is used, they return nil only once a majority of the voters has durably recorded that
// the change is committed. From then on, it is safe to lose the leader and any removed members.
func (m *Member[M, C, R]) Add(ctx context.Context, id uint64, address string, options ...ChangeOption) error {
	return m.member.Add(ctx, id, address, changeOptions(options))
}

// Replace adds a new member in place of an old one. The argument former is the old member's id; id and address
// identify the new member. The old member is removed at the moment when the new one has caught up and becomes a
// voter.
//
// If the old member is a non-voter, the new one inherits that role, unless it is already a voter. With
// Config.Peers, it inherits the role even then, and is demoted: the leader may list the new one, which may
// then have become a voter just because it started before the call.
//
// If id is 0, Replace asks the host at address for its id, as Add does. If the old member is still running at that
// address, Replace waits until the new member responds there instead.
//
// Replace fails if a third member has the address, as after an unfinished replacement. Remove that member first.
func (m *Member[M, C, R]) Replace(ctx context.Context, former, id uint64, address string, options ...ChangeOption) error {
	return m.member.Replace(ctx, former, id, address, changeOptions(options))
}

// Remove removes a member. That member stops with [ErrRemoved], and its id cannot be used again.
//
// Unless [Force] is used, the error matches [ErrLastCopy] if the member may have the last intact state: it is not known
// to be corrupt, and each other member is corrupt, has diverged, lacks the state or does not respond. The same check
// holds up a replacement, also an automatic one, until the new member has an intact state.
//
// If the member has been removed already, Remove returns an error that matches [ErrNoEffect] and says so. A retry
// after [ErrUnknownOutcome] therefore fails if the first call has taken effect. ErrNoEffect has other causes too,
// such as an id that never was a member. To find out whether a member is gone, call [Member.Read], and then look at
// Status.Members. Only a member that removes itself gets nil from a repeated call.
func (m *Member[M, C, R]) Remove(ctx context.Context, id uint64, options ...ChangeOption) error {
	return m.member.Remove(ctx, id, slices.Contains(options, Force))
}

// Move changes the address that the cluster has recorded for a member. Afterwards, restart that member with the new
// address.
func (m *Member[M, C, R]) Move(ctx context.Context, id uint64, address string) error {
	return m.member.Move(ctx, id, address)
}

// Lead makes a member the leader, and waits until a majority has confirmed that it leads. It fails for a non-voter.
//
// The leadership may move again at any time: after a failure, for [Config.Priority], or for another call of Lead, even
// one that has returned an error.
func (m *Member[M, C, R]) Lead(ctx context.Context, id uint64) error {
	err := m.member.Lead(ctx, id)
	if notify.IsClosed(m.member.Ended()) {
		select {
		case <-m.done: // so that Err is final
		case <-ctx.Done():
		}
	}
	return err
}
