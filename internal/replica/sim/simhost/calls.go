package simhost

import (
	"context"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/wire"
)

// Tag identifies a proposal.
type Tag = wire.Tag

// Call is a call that may not have ended yet.
type Call struct {
	call   *engine.Call
	member *Member
	asked  time.Duration
	over   bool
	tags   []Tag
	// then, if set, is called when a call of the engine has ended. It returns the next one, or the outcome.
	// gaveUp, if set, turns the error of an abandoned call of the engine into the outcome.
	then   func(ended *engine.Call) (*engine.Call, error)
	gaveUp func(error) error
	steps  *kernel.Change // what follows the proposal of a change, or nil
	err    error          // the outcome, once the call is over
}

func (m *Member) begin(c *engine.Call) *Call {
	m.enter(c)
	s := &Call{call: c, member: m}
	m.host.calls = append(m.host.calls, s)
	return s
}

func (m *Member) enter(c *engine.Call) {
	c.Slots = m.slots
	m.slots.Enter(context.Background(), nil)
	m.worker.Call(m.group, c)
}

// Leadership is what a context of replica.Member.Leading stands for.
type Leadership = engine.Leadership

// CallOptions say how a command is sent.
type CallOptions struct {
	// Leads is zero unless the context is one of Leading.
	Leads Leadership
	// Submitted is set for a call like replica.Member.Submit.
	Submitted bool
	// Context may be nil. One with a deadline has a method TimeLeft.
	Context interface{ Err() error }
}

// Do begins a call like replica.Member.Do.
func (m *Member) Do(command any, how CallOptions) (*Call, error) {
	data, err := m.host.machines.Encode(command)
	if err != nil {
		return nil, err
	}
	data = append(make([]byte, wire.TagSize, wire.TagSize+len(data)), data...)
	c := newCall(engine.CallCommand)
	c.Data, c.Result, c.Leads, c.Submitted, c.Context = data, m.machine.NewResult(), how.Leads, how.Submitted, how.Context
	return m.begin(c), nil
}

// Leading begins the call with which replica.Member.Leading waits for the whole log.
func (m *Member) Leading(leads Leadership) *Call {
	return m.begin(&engine.Call{Kind: engine.CallRead, Leads: leads, Done: make(chan struct{}, 1)})
}

// AddWaiters changes the number of calls of replica.Member.Wait.
func (m *Member) AddWaiters(n int32) { m.group.AddWaiters(n) }

// Read begins a call like replica.Member.Read. When the call is done, the state machine may be
// read.
func (m *Member) Read(now time.Duration) *Call {
	s := m.begin(newCall(engine.CallRead))
	s.asked = now
	return s
}

// ReadStale reports whether replica.Member.ReadStale would return at once.
func (m *Member) ReadStale(now, maxAge time.Duration) bool {
	return m.err == nil && !m.Damaged() && m.fresh.Within(host.Moment{Steady: now}, maxAge) && m.show() == nil
}

// show returns why a read of the program does not get to see the state, or nil.
func (m *Member) show() error {
	ctx := context.Background()
	m.runner.RLockBefore(ctx, nil) // never waits, because the runner is between two batches
	return m.runner.SeeLocked(ctx, runner.ForProgram, func() { m.answers++ })
}

// Lead asks the leader to hand leadership to a member.
func (m *Member) Lead(id uint64) {
	m.worker.Event(func(e *engine.Engine) { e.Transfer(m.group, id) })
}

// noteTag records the tag with which the call was proposed. It returns false if the call has ended.
func (c *Call) noteTag() bool {
	// Record the tag only if package raft accepted the proposal. After a refusal, the next proposal
	// gets the same tag.
	if t, accepted := c.member.group.Proposal(c.call); accepted && !slices.Contains(c.tags, t) {
		c.tags = append(c.tags, t)
	}
	return !c.over
}

// Tags returns the tags of all proposals that were made for this call.
func (c *Call) Tags() []Tag { return c.tags }

// Done reports whether the call has ended. If so, it also returns its result or error.
func (c *Call) Done() (done bool, result any, err error) {
	if !c.over && c.call.Kind == engine.CallRead && !c.call.Managing && c.member.Damaged() {
		if c.member.err == nil {
			return false, nil, nil // as in host.Member.See
		}
		c.over, c.err = true, c.GiveUp(c.member.err)
	}
	if !c.over {
		c.advance()
	}
	if !c.over {
		return false, nil, nil
	}
	if c.err != nil {
		return true, nil, c.err
	}
	switch c.call.Kind {
	case engine.CallCommand:
		c.member.answers++
		return true, c.member.machine.Value(c.call.Result), nil
	case engine.CallRead:
		if c.call.Leads.Term == 0 && !c.call.Managing {
			c.member.fresh.Note(host.Moment{Steady: c.asked})
			return true, nil, c.member.show()
		}
	}
	return true, nil, nil
}

// advance ends the call or begins its next part, if the current part is done.
func (c *Call) advance() {
	select {
	case <-c.call.Done:
	default:
		return
	}
	var next *engine.Call
	c.err = c.call.Err
	if c.err == engine.ErrAbandoned && c.call.Context != nil {
		c.err = c.GiveUp(c.call.Context.Err())
	} else if c.then != nil {
		next, c.err = c.then(c.call)
	}
	c.over = next == nil || c.err != nil
	if !c.over {
		c.call = next
		c.member.enter(next)
	}
}

// GiveUp returns the error that a caller gets if it stops waiting. cause is the reason, such as
// context.Canceled.
func (c *Call) GiveUp(cause error) error {
	if c.gaveUp != nil {
		return c.gaveUp(c.call.Abandon(cause))
	}
	return c.call.Abandon(cause)
}
