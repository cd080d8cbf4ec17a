package replica

import (
	"context"
	"slices"
	"time"

	"github.com/raft/raft/internal/replicasim"
	"github.com/raft/raft/raftpb"
)

type simulatedCall struct {
	*call
	member *simulatedMember
	asked  time.Duration
	over   bool
	tags   []replicasim.Tag
	// refused is the error if the call failed before it reached the engine.
	refused error
}

func (m *simulatedMember) begin(c *call, err error) *simulatedCall {
	if err != nil {
		return &simulatedCall{refused: err}
	}
	c.slots = m.slots
	m.slots.enter(context.Background(), nil)
	m.worker.in.calls = append(m.worker.in.calls, groupCall{g: m.group, c: c})
	s := &simulatedCall{call: c, member: m}
	m.host.calls = append(m.host.calls, s)
	return s
}

func (m *simulatedMember) Do(command any) (replicasim.Call, error) {
	data, err := m.encode(command)
	if err != nil {
		return nil, err
	}
	return m.begin(&call{kind: callCommand, data: data, result: m.newResult(), done: make(chan struct{}, 1)}, nil), nil
}

func (m *simulatedMember) Read(now time.Duration) replicasim.Call {
	s := m.begin(&call{kind: callRead, done: make(chan struct{}, 1)}, nil)
	s.asked = now
	return s
}

func (m *simulatedMember) ReadStale(now, maxAge time.Duration) bool {
	return m.err == nil && m.fresh.within(now, maxAge)
}

func (m *simulatedMember) Add(id uint64, address string, former uint64) replicasim.Call {
	return m.begin(newChange(raftpb.ConfChangeAddLearnerNode, id, candidate(id, address, former)))
}

func (m *simulatedMember) Remove(id uint64) replicasim.Call {
	return m.begin(newChange(raftpb.ConfChangeRemoveNode, id, changeDetails{}))
}

func (m *simulatedMember) Move(id uint64, address string) replicasim.Call {
	return m.begin(newChange(raftpb.ConfChangeUpdateNode, id, changeDetails{Addresses: map[uint64]string{id: address}}))
}

func (m *simulatedMember) Lead(id uint64) {
	m.worker.event(func(e *engine) { e.transfer(m.group, id) })
}

// noteTag records the tag with which the call was proposed. It returns false if the call has ended.
func (c *simulatedCall) noteTag() bool {
	data := c.data
	if c.change != nil {
		data = c.change.GetContext()
	}
	t, q := readTag(data), &c.member.group.calls
	// Record the tag only if package raft accepted the proposal. After a refusal, the next proposal
	// gets the same tag.
	if i := t.seq - q.first; i < uint64(len(q.proposed)) && q.proposed[i] == c.call && !slices.Contains(c.tags, simulatedTag(t)) {
		c.tags = append(c.tags, simulatedTag(t))
	}
	return !c.over
}

func (c *simulatedCall) Tags() []replicasim.Tag { return c.tags }

func (c *simulatedCall) Done() (done bool, result any, err error) {
	if c.refused != nil {
		return true, nil, c.refused
	}
	if !c.over {
		select {
		case <-c.done:
			c.over = true
		default:
			return false, nil, nil
		}
	}
	if c.err != nil || c.kind == callChange {
		return true, nil, c.err
	}
	if c.kind == callRead {
		c.member.fresh.note(c.asked)
		return true, nil, nil
	}
	return true, c.member.value(c.result), nil
}

func (c *simulatedCall) GiveUp(cause error) error {
	if c.refused != nil {
		return c.refused
	}
	return c.abandon(cause)
}
