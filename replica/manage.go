package replica

import (
	"context"
	"slices"
)

// ChangeOption is an option for a change of the members.
type ChangeOption int

// Force makes the leader accept a change even if it could leave too few running voters for a
// majority. If too few are left, the cluster answers nothing until enough voters are back.
const Force ChangeOption = 1

// Add adds a member. Its id must never have been used in this cluster. Start the new member before
// or after this call, with an empty directory and Config.Join. It first receives the state. When its
// state machine has caught up, it becomes a voter, and Add returns.
//
// The errors of Add and of the other methods that change the members are like those of Do. After
// ErrUnknownOutcome, call Add again.
func (m *Member[M, C, R]) Add(ctx context.Context, id uint64, address string, options ...ChangeOption) error {
	return m.member.Add(ctx, id, address, slices.Contains(options, Force))
}

// Replace adds a member in place of another one. The old member is removed at the moment when
// the new one has caught up and becomes a voter.
func (m *Member[M, C, R]) Replace(ctx context.Context, former, id uint64, address string, options ...ChangeOption) error {
	return m.member.Replace(ctx, former, id, address, slices.Contains(options, Force))
}

// Remove removes a member. That member ends with ErrRemoved, and its id cannot be used again.
func (m *Member[M, C, R]) Remove(ctx context.Context, id uint64, options ...ChangeOption) error {
	return m.member.Remove(ctx, id, slices.Contains(options, Force))
}

// Move tells the others that a member gets a new address. Afterwards, restart that member with the
// new address.
func (m *Member[M, C, R]) Move(ctx context.Context, id uint64, address string) error {
	return m.member.Move(ctx, id, address)
}

// Lead makes a member the leader, and waits until it leads.
func (m *Member[M, C, R]) Lead(ctx context.Context, id uint64) error {
	err := m.member.Lead(ctx, id)
	select {
	case <-m.member.Ended():
		select {
		case <-m.done: // so that Err is final
		case <-ctx.Done():
		}
	default:
	}
	return err
}
