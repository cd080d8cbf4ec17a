package replica

import (
	"context"
	"io"
	"slices"

	"github.com/raft/raft/internal/notify"
	"github.com/raft/raft/internal/replica/host"
)

// AnyMember has those methods of a Member that do not depend on its state machine.
type AnyMember interface {
	// Status is Member.Status.
	Status() Status
	// Survey is Member.Survey.
	Survey(ctx context.Context) []Status
	// Metrics is Member.Metrics.
	Metrics() Metrics
	// Add is Member.Add.
	Add(ctx context.Context, id uint64, address string, options ...ChangeOption) error
	// Replace is Member.Replace.
	Replace(ctx context.Context, former, id uint64, address string, options ...ChangeOption) error
	// Remove is Member.Remove.
	Remove(ctx context.Context, id uint64, options ...ChangeOption) error
	// Move is Member.Move.
	Move(ctx context.Context, id uint64, address string) error
	// Lead is Member.Lead.
	Lead(ctx context.Context, id uint64) error
	// Backup is Member.Backup.
	Backup(ctx context.Context, w io.Writer) error
	// Snapshot is Member.Snapshot.
	Snapshot(ctx context.Context) error
	// Verify is Member.Verify.
	Verify(ctx context.Context) error
	// Done is Member.Done.
	Done() <-chan struct{}
	// Err is Member.Err.
	Err() error
}

// ChangeOption is an option for a change of the members.
type ChangeOption int

// Force makes the leader accept a change even if it could leave too few running voters for a
// majority. If too few are left, the cluster answers nothing until enough voters are back.
// Without Force, a voter that has reserved a stop with ok-to-stop does not count as running.
// With it, a call waits at most 30 ticks until a majority knows that the change is committed.
const Force ChangeOption = 1

// NonVoter makes Add and Replace add a member that never votes or leads. It has the state and takes all
// calls, but no majority counts it, so it may be far away or down. Add with NonVoter also takes the vote
// from a voter, and Add without it gives a non-voter a vote. Remove ignores it.
const NonVoter ChangeOption = 2

func changeOptions(options []ChangeOption) host.ChangeOptions {
	return host.ChangeOptions{Force: slices.Contains(options, Force), NonVoter: slices.Contains(options, NonVoter)}
}

// Add adds a member. Its id must never have been used in this cluster, unless a group returns to a [Host]. Start the new member before
// or after this call, with an empty directory and Config.Join. It first receives the state. When its
// state machine has caught up, it becomes a voter, and Add returns.
//
// With the id 0, Add asks the host at the address for its id, and waits until one answers. The address must
// be spelled as in the Config of that host. If it leads to a host with another address for 20 ticks, or if
// ctx ends before an answer, the error matches [ErrNoEffect].
//
// The errors of Add and of the other methods that change the members are like those of Do. After
// [ErrUnknownOutcome], call Add again. They return nil only when a majority of the voters has stored that the
// change is committed, so that the cluster can lose its leader and the removed members.
func (m *Member[M, C, R]) Add(ctx context.Context, id uint64, address string, options ...ChangeOption) error {
	return m.member.Add(ctx, id, address, changeOptions(options))
}

// Replace adds a member in place of another one. The old member is removed at the moment when
// the new one has caught up and becomes a voter. In place of a non-voter, it becomes a non-voter.
// If it is a voter already, it keeps its vote, except with Config.Peers, where new members add themselves.
//
// With the id 0, Replace asks for the id as Add does. It also waits while the former member answers there.
func (m *Member[M, C, R]) Replace(ctx context.Context, former, id uint64, address string, options ...ChangeOption) error {
	return m.member.Replace(ctx, former, id, address, changeOptions(options))
}

// Remove removes a member. That member ends with [ErrRemoved], and its id cannot be used again.
func (m *Member[M, C, R]) Remove(ctx context.Context, id uint64, options ...ChangeOption) error {
	return m.member.Remove(ctx, id, slices.Contains(options, Force))
}

// Move tells the others that a member gets a new address. Afterwards, restart that member with the
// new address.
func (m *Member[M, C, R]) Move(ctx context.Context, id uint64, address string) error {
	return m.member.Move(ctx, id, address)
}

// Lead makes a member the leader, and waits until it leads. It fails for a non-voter.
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
