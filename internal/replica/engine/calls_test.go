package engine

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/admission"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// newCall returns a command whose caller waits.
func newCall() *Call { return &Call{Data: make([]byte, wire.TagSize), Done: make(chan struct{}, 1)} }

func proposedCall(term uint64) *Call {
	c := newCall()
	c.term = term
	c.state.Store(callProposed)
	return c
}

// A fence detects lost proposals. It must not cover a proposal that this member has not sent yet.
// Such a proposal is missing from the leader's log, but is not lost, and must not be repeated.
func TestCallFenceCoversOnlySentProposals(t *testing.T) {
	sent, held := proposedCall(3), proposedCall(3)
	q := calls{self: 1, first: 10, proposed: []*Call{sent, held}}
	require.False(t, q.askFence(3, 50), "nothing was sent")
	q.noteSent(wire.Tag{Origin: 1, Seq: 10})
	require.True(t, q.askFence(3, 50))
	require.False(t, q.askFence(3, 51), "the first question is not answered yet")

	q.fenced(3, q.fence.number-1, 5)
	q.checkFence(100)
	assert.Empty(t, q.waiting, "the answer to another question")
	q.fenced(3, q.fence.number, 7)
	q.checkFence(6)
	assert.Empty(t, q.waiting, "the machine has not applied entry 7 yet")
	q.checkFence(7)
	assert.Equal(t, []*Call{sent}, q.waiting)
	assert.Same(t, held, q.take(wire.Tag{Origin: 1, Seq: 11}))
}

func TestCallThatArrivesEndsTheLostRounds(t *testing.T) {
	q := calls{self: 1, first: 10, firstUnsent: 11, proposed: []*Call{proposedCall(3)}}
	require.True(t, q.askFence(3, 50) && q.askFence(3, 60) && q.askFence(3, 70))
	require.Equal(t, 2, q.fence.lostRounds(3, 71))
	q.take(wire.Tag{Origin: 1, Seq: 10})
	assert.Zero(t, q.fence.lostRounds(3, 71))
}

func TestCallsOfEarlierTermsAreProposedAgain(t *testing.T) {
	old, current := proposedCall(3), proposedCall(4)
	q := calls{self: 1, first: 10, proposed: []*Call{old, current}}
	q.lost(q.next(), 4)
	assert.Equal(t, []*Call{old}, q.waiting)
	assert.Nil(t, q.take(wire.Tag{Origin: 1, Seq: 10}))
	assert.Nil(t, q.take(wire.Tag{Origin: 2, Seq: 11}), "this call belongs to another member")
	assert.Same(t, current, q.take(wire.Tag{Origin: 1, Seq: 11}))
}

func TestCallIsTakenOnce(t *testing.T) {
	first, second := proposedCall(3), proposedCall(3)
	q := calls{self: 1, first: 10, proposed: []*Call{first, second}, unsettled: 2}
	require.Same(t, second, q.take(wire.Tag{Origin: 1, Seq: 11}))
	require.Nil(t, q.take(wire.Tag{Origin: 1, Seq: 11}))
	require.Equal(t, 1, q.unsettled)
}

func TestCallAfterAbandonedCallIsOldest(t *testing.T) {
	abandoned, current := proposedCall(3), proposedCall(4)
	_ = abandoned.Abandon(context.Canceled)
	q := calls{self: 1, first: 10, proposed: []*Call{abandoned, current}}
	q.lost(q.next(), 4)
	assert.Empty(t, q.waiting)
	assert.Same(t, current, q.oldest())
}

// A call that is dropped because its caller has given up must end with an error. The caller may
// still look at c.err (see member.do), and would mistake nil for success.
func TestCallFailsAfterCallerHasGivenUp(t *testing.T) {
	rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: raft.NewMemoryStorage()})
	require.NoError(t, err)
	for name, drop := range map[string]func(*calls, *Call){
		"waiting": func(q *calls, c *Call) {
			q.waiting = []*Call{c}
			q.propose(rn, 1, mostProposed, &intake{gate: &gate{}, round: new(admission.Gate).Begin(admission.View{})})
		},
		"proposed": func(q *calls, c *Call) { c.again() },
		"a read":   func(_ *calls, c *Call) { c.Kind = CallRead; c.dropAbandoned() },
	} {
		c := newCall()
		c.Abandon(context.Canceled)
		drop(&calls{}, c)
		<-c.Done
		assert.Equal(t, ErrAbandoned, c.Err, name)
	}
}

// A command must not be proposed again only because a later leader lacks it. The command could
// still be committed, and would then be applied twice. The scenario:
//  1. Leader A has the command in its log.
//  2. The next leader, B, lacks it. So B's answer to the fence makes the command seem lost.
//  3. A leads again, and commits the command.
func TestCallFenceOfReplacedLeader(t *testing.T) {
	m := newEngineMember(t)
	m.append(3)
	c := newCall()
	m.in.Calls = append(m.in.Calls, GroupCall{Group: m.g, Call: c})
	m.settle()
	stored := &raftpb.Entry{Term: 5, Index: 5, Data: slices.Clone(c.Data)}
	say := func(msg *raftpb.Message) { // member 2 plays all leaders
		msg.From, msg.To = 2, 1
		m.in.Frames = append(m.in.Frames, wire.Frame{From: 2, Kind: wire.FrameMessage, Message: msg})
		m.settle()
	}
	say(&raftpb.Message{Type: raftpb.MsgApp, Term: 5, Index: 3, LogTerm: 5, Commit: 3, Entries: []*raftpb.Entry{{Term: 5, Index: 4}}})
	m.engine.now += ElectionTicks
	say(&raftpb.Message{Type: raftpb.MsgHeartbeat, Term: 6})
	m.in.Frames = append(m.in.Frames, wire.Frame{From: 2, Kind: wire.FrameFenced, Numbers: wire.Numbers{6, m.g.calls.fence.number, 4}})
	m.settle()
	require.EqualValues(t, 4, m.g.calls.fence.leaderLast)
	say(&raftpb.Message{Type: raftpb.MsgApp, Term: 7, Index: 4, LogTerm: 5, Commit: 6, Entries: []*raftpb.Entry{stored, {Term: 7, Index: 6}}})
	require.Len(t, c.Done, 1, "the command was applied, and is proposed again")
	require.EqualValues(t, 2, m.commands)
}

// A snapshot may hold the effect of a call of its term or an earlier one, so that call is not repeated.
func TestCallsEndWithReceivedSnapshot(t *testing.T) {
	earlier, same, later := proposedCall(2), proposedCall(3), proposedCall(4)
	q := calls{self: 1, first: 10, proposed: []*Call{earlier, nil, same, later}}
	q.replaced(3)
	assert.ErrorIs(t, earlier.Err, base.ErrUnknownOutcome)
	assert.ErrorIs(t, same.Err, base.ErrUnknownOutcome)
	assert.Empty(t, later.Done)
	assert.Nil(t, q.take(wire.Tag{Origin: 1, Seq: 12}))
	assert.Same(t, later, q.take(wire.Tag{Origin: 1, Seq: 13}))
}

func TestProposalsLimitOtherGroupsOnlyWhileThereIsALeader(t *testing.T) {
	m := newEngineMember(t)
	m.append(3)
	c := newCall()
	m.event(func(e *Engine) {
		m.g.begin(c)
		e.touch(m.g)
	})
	for _, hearsLeader := range []bool{true, false, true} {
		for range 3 * ElectionTicks {
			if hearsLeader {
				m.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat})
			}
			m.in.Ticked = true
			m.settle()
		}
		require.Equal(t, len(c.Data), m.g.calls.bytes, "the group's own limit still counts the proposal")
		assert.Equal(t, hearsLeader, m.engine.proposed > 0)
		assert.Equal(t, hearsLeader, m.engine.cfg.Load.proposed.Load() > 0)
	}
}
