package simhost

import (
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/raftpb"
)

// This file has the calls that change the members. A Call is only their first proposal, and a Change is the rest.

// Add begins to add a member. If `former` is not 0, the new member replaces the one with that id.
func (m *Member) Add(id uint64, address string, former uint64, nonVoter bool) *Call {
	kind, details := new(membership.Membership).Addition(id, address, former, nonVoter)
	return m.propose(kind, id, details, kernel.Change{Adds: id, Former: former, NonVoter: nonVoter})
}

// SetRole begins to demote or promote a member that this one knows.
func (m *Member) SetRole(id uint64, nonVoter bool) *Call {
	kind, details := m.view.Members.Addition(id, m.view.Members.Addresses[id], 0, nonVoter)
	return m.propose(kind, id, details, kernel.Change{Adds: id, NonVoter: nonVoter})
}

// Remove begins to remove a member.
func (m *Member) Remove(id uint64) *Call {
	return m.propose(raftpb.ConfChangeRemoveNode, id, membership.ChangeDetails{}, kernel.Change{Removes: id})
}

// Move begins to change the address of a member.
func (m *Member) Move(id uint64, address string) *Call {
	details := membership.ChangeDetails{Addresses: map[uint64]string{id: address}, Moved: id}
	return m.propose(raftpb.ConfChangeUpdateNode, id, details, kernel.Change{})
}

func (m *Member) propose(kind raftpb.ConfChangeType, id uint64, details membership.ChangeDetails, steps kernel.Change) *Call {
	c := m.begin(engine.NewChange(membership.Change(kind, id, details)))
	steps.Self = m.host.kernel.ID()
	c.steps = &steps
	return c
}

// Change is a whole call like replica.Member.Add, Replace, Remove or Move.
type Change struct {
	member *Member
	steps  *kernel.Change
	// poll reports whether the present step has ended, and its result.
	poll func() (done bool, err error)
}

// Complete goes on with a call of Add, SetRole, Remove or Move.
func (c *Call) Complete() *Change { return &Change{member: c.member, steps: c.steps, poll: c.poll} }

func (c *Call) poll() (done bool, err error) {
	done, _, err = c.Done()
	return done, err
}

// Advance begins the next step if the present one has ended. Call it after each Host.Step, until the call is over.
func (c *Change) Advance() (over bool, outcome error) {
	done, err := c.poll()
	if !done {
		return false, nil
	}
	m := c.member
	step, outcome := c.steps.Advance(err, m.view.Members)
	switch step {
	case kernel.ChangeOver:
		return true, outcome
	case kernel.AwaitMembers:
		c.poll = func() (bool, error) { return true, m.err }
	case kernel.CatchUp:
		c.call(engine.NewCatchUp())
	case kernel.RemoveFormer:
		c.call(engine.NewChange(membership.Change(raftpb.ConfChangeRemoveNode, c.steps.Former, membership.ChangeDetails{})))
	case kernel.AskIfSettled:
		c.askIfSettled()
	case kernel.Settle:
		c.settle()
	}
	return false, nil
}

func (c *Change) call(call *engine.Call) {
	if m := c.member; m.err != nil {
		c.poll = func() (bool, error) { return true, call.Abandon(m.err) }
	} else {
		c.poll = m.begin(call).poll
	}
}

func (c *Change) askIfSettled() {
	m := c.member
	survey, until := m.Survey(uint64(m.host.steps)), m.host.clock.ticks+SurveyTicks
	survey.survey.OfLeader = true
	c.poll = func() (bool, error) {
		if !survey.Complete() && m.host.clock.ticks < until {
			return false, nil
		}
		return true, kernel.LeaderHasSettled(m.worker.Engine().EndSurvey(&survey.survey))
	}
}

func (c *Change) settle() {
	m := c.member
	c.call(engine.NewSettlement(c.steps.Self))
	settlement, began := c.poll, m.host.clock.ticks
	c.poll = func() (bool, error) {
		done, err := settlement()
		if !done {
			return false, nil
		}
		switch kernel.AfterSettlement(err) {
		case kernel.SettleAgain:
			if m.host.clock.ticks > began {
				c.settle()
			}
			return false, nil
		case kernel.AwaitRemoval:
			return m.group.RemovalIsSettled(), nil
		}
		return true, err
	}
}
