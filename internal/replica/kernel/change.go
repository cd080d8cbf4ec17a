package kernel

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/membership"
)

// Change decides the steps of a call that changes the members, from the result of its first proposal on.
type Change struct {
	// Self is the member that was called. Removes is the one that the proposal removes, or 0.
	Self, Removes uint64
	// Adds is the member that the proposal adds or gives another role, or 0. It replaces Former, unless that is 0.
	Adds, Former uint64
	NonVoter     bool

	step    ChangeStep
	current bool  // the members are not older than the proposal
	refusal error // is returned although the change is settled
}

// ChangeStep is what a driver must do next for a Change.
type ChangeStep int

const (
	proposed ChangeStep = iota
	// ChangeOver does nothing: the call returns.
	ChangeOver
	// AwaitMembers waits until the members may have changed.
	AwaitMembers
	// CatchUp makes a call of engine.NewCatchUp, and waits for the view that follows.
	CatchUp
	// RemoveFormer proposes to remove Change.Former.
	RemoveFormer
	// AskIfSettled asks the leader, and writes nothing. So a repeated call need not wait for a restore. The result is
	// that of LeaderHasSettled.
	AskIfSettled
	// Settle waits until a majority of the voters has stored that the changes so far are committed: see
	// AfterSettlement. Until then, an election may need the former voters.
	Settle
)

// Advance takes the result of the proposal or of the last step, and the present members. With ChangeOver, it
// returns the outcome of the call.
func (c *Change) Advance(err error, members *membership.Membership) (next ChangeStep, outcome error) {
	c.step, outcome = c.after(err, members)
	return c.step, outcome
}

func (c *Change) after(err error, members *membership.Membership) (ChangeStep, error) {
	switch {
	case c.step == RemoveFormer:
		return c.afterRemoval(c.Former, err)
	case c.step == proposed && c.Removes != 0:
		return c.afterRemoval(c.Removes, err)
	case c.step == AskIfSettled && err != nil:
		return Settle, nil
	case c.step == AskIfSettled, c.step == Settle:
		return ChangeOver, cmp.Or(err, c.refusal)
	case c.step == proposed && err != nil:
		return ChangeOver, err
	case err != nil:
		return ChangeOver, base.UnknownOutcome(err)
	case c.Adds == 0:
		return Settle, nil
	}
	c.current = c.current || c.step == CatchUp
	return c.followAddition(members)
}

func (c *Change) afterRemoval(id uint64, err error) (ChangeStep, error) {
	switch {
	case id == c.Self && errors.Is(err, base.ErrRemoved): // as requested
	case errors.Is(err, engine.RefusedSpent): // that refusal also says that the member is gone
		c.refusal = err
	case err != nil:
		return ChangeOver, err
	}
	return Settle, nil
}

func (c *Change) followAddition(members *membership.Membership) (ChangeStep, error) {
	_, known := members.Addresses[c.Adds]
	_, spent := members.Removed[c.Adds]
	switch otherRole := known && members.NonVoter(c.Adds) != c.NonVoter; {
	case spent && c.current:
		return ChangeOver, base.NoEffect(engine.RefusedSpent)
	case otherRole && c.current:
		return ChangeOver, base.UnknownOutcome(fmt.Errorf("a concurrent call changed the role (voter or non-voter) of member %d", c.Adds))
	case spent || otherRole: // the members may lack the change of this call
		return CatchUp, nil
	case !known || members.Adding(c.Adds):
		return AwaitMembers, nil
	case members.Addresses[c.Former] != "":
		return RemoveFormer, nil
	}
	return AskIfSettled, nil
}

var errUnsettled = errors.New("the leader has not confirmed that its membership changes are settled")

// LeaderHasSettled returns an error unless the result of a Survey with OfLeader shows that no settlement is needed.
func LeaderHasSettled(survey []engine.Status) error {
	for _, s := range survey {
		if s.AppliedSettled {
			return nil
		}
	}
	return errUnsettled
}

// SettleStep is what follows a call of engine.NewSettlement.
type SettleStep int

const (
	// SettleOver returns the result of that call.
	SettleOver SettleStep = iota
	// SettleAgain repeats the call after a tick.
	SettleAgain
	// AwaitRemoval waits for engine.Group.RemovalIsSettled. A removed member can propose nothing, and depends on the
	// answers of the voters.
	AwaitRemoval
)

// AfterSettlement takes the result of a call of engine.NewSettlement.
func AfterSettlement(err error) SettleStep {
	switch {
	case engine.MustSettleAgain(err):
		return SettleAgain
	case errors.Is(err, base.ErrRemoved):
		return AwaitRemoval
	}
	return SettleOver
}
