package engine

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// Each attempt succeeds on one member, and fails on an equal one that has entered a mode. The test does not read
// forbiddenIn, so it notices a wrong row. TestModeDecidesWhatHappensToACall covers the first four rows.
func TestModeForbidsAnAction(t *testing.T) {
	for name, tt := range map[string]struct {
		start   func(*testing.T) *engineMember
		enter   func(*engineMember)
		attempt func(*engineMember) (succeeded bool)
	}{
		"proposeForOthers, a command":  {leaderWithoutSuccessor, enterRepair, appendForwardedCommand},
		"proposeForOthers, a piece":    {leaderWithoutSuccessor, enterRepair, appendForwardedPiece},
		"proposeMarkers":               {servingLeader, enterRestoring, appendMarker},
		"takeFrames":                   {servingFollower, enterHalted, answerStatusRequest},
		"takeTicks":                    {enrollingMember, enterHalted, repeatIntroduction},
		"runRaft":                      {servingLeader, enterHalted, sendTimeoutNow},
		"beginToRest":                  {servingFollower, enterRepair, restOnRequest},
		"leadProgram, the view":        {servingLeader, enterRepair, showLeadership},
		"leadProgram, a bound call":    {servingLeader, enterRepair, acceptBoundCommand},
		"sendRequests, a cancellation": {servingFollower, enterEnded, sendCancellation},
		"balanceLeaders":               {servingLeader, enterRestoring, handOverForBalance},
		"useState":                     {servingFollower, enterRepair, reportAppliedIndex},
	} {
		t.Run(name, func(t *testing.T) {
			assert.True(t, tt.attempt(tt.start(t)), "outside the mode")

			m := tt.start(t)
			tt.enter(m)
			m.settle()
			assert.False(t, tt.attempt(m), "in the mode")
		})
	}
}

func enrollingMember(t *testing.T) *engineMember {
	m := startEngineMember(t, map[uint64]string{1: "a:1", 2: "a:2"}, nil)
	m.settle()
	return m
}

func servingFollower(t *testing.T) *engineMember {
	m := newEngineMember(t)
	m.append(3)
	return m
}

// leaderWithoutSuccessor has a follower that has acknowledged nothing. So it begins no handover when it is damaged,
// during which package raft would refuse proposals anyway.
func leaderWithoutSuccessor(t *testing.T) *engineMember {
	m := servingFollower(t)
	m.lead()
	return m
}

func servingLeader(t *testing.T) *engineMember {
	m := leaderWithoutSuccessor(t)
	m.acknowledgeLog()
	return m
}

// acknowledgeLog lets member 2 acknowledge all entries of this leader.
func (m *engineMember) acknowledgeLog() {
	m.deliver(wire.Frame{Kind: wire.FrameMessage, Message: &raftpb.Message{
		Type: raftpb.MsgAppResp, From: 2, To: 1, Term: 6, Index: m.g.rn.BasicStatus().LastIndex,
	}})
	m.settle()
}

func enterRepair(m *engineMember) {
	m.event(func(e *Engine) { e.StateCorrupt(m.g, &Corruption{Cause: raft.ErrDataLoss}) })
}

func enterRestoring(m *engineMember) {
	m.in.Calls = []GroupCall{{Group: m.g, Call: NewPiece(wire.Piece{ID: 1})}}
}

func enterHalted(m *engineMember) { m.event(func(e *Engine) { e.Remove(m.g, raft.ErrDataLoss) }) }
func enterEnded(m *engineMember)  { m.event(func(e *Engine) { e.Remove(m.g, base.ErrClosed) }) }

// deliver runs a step with a frame from member 2.
func (m *engineMember) deliver(f wire.Frame) {
	f.From = 2
	m.in.Frames = append(m.in.Frames, f)
	m.step()
}

// lastSent returns the frames of this kind that the last step has sent.
func (m *engineMember) lastSent(kind wire.Kind) (frames []wire.Frame) {
	for _, out := range m.engine.out.Frames {
		r := wire.NewReader(bufio.NewReader(bytes.NewReader(out.Bytes)), out.Route.Host, testRemote(1), testDirOf)
		for f, err := r.Next(); !errors.Is(err, io.EOF); f, err = r.Next() {
			require.NoError(m.t, err)
			if f.Kind == kind {
				frames = append(frames, f)
			}
		}
	}
	return frames
}

func appendOnRequest(m *engineMember, request wire.Frame) (appended bool) {
	before := m.g.rn.BasicStatus().LastIndex
	m.deliver(request)
	return m.g.rn.BasicStatus().LastIndex > before
}

func forwardedProposal(data []byte) *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgProp, From: 2, To: 1, Entries: []*raftpb.Entry{{Data: data}}}
}

func appendForwardedCommand(m *engineMember) bool {
	return appendOnRequest(m, wire.Frame{Kind: wire.FrameMessage, Message: forwardedProposal(make([]byte, wire.TagSize+1))})
}

func appendForwardedPiece(m *engineMember) bool {
	return appendOnRequest(m, wire.Frame{Kind: wire.FramePieces, Message: forwardedProposal(wire.Piece{ID: 1}.Encode())})
}

func appendMarker(m *engineMember) bool {
	return appendOnRequest(m, wire.Frame{Kind: wire.FrameVerify})
}

func answerStatusRequest(m *engineMember) bool {
	m.deliver(wire.Frame{Kind: wire.FrameAskStatus})
	return len(m.lastSent(wire.FrameStatus)) > 0
}

func repeatIntroduction(m *engineMember) bool {
	for range 2 * ElectionTicks {
		m.in.Ticked = true
		m.step()
		if len(m.lastSent(wire.FrameIntroduction)) > 0 {
			return true
		}
	}
	return false
}

func sendTimeoutNow(m *engineMember) bool {
	m.event(func(e *Engine) { e.Transfer(m.g, 2) })
	m.step()
	return slices.ContainsFunc(m.lastSent(wire.FrameMessage), func(f wire.Frame) bool { return f.Message.Type == raftpb.MsgTimeoutNow })
}

func restOnRequest(m *engineMember) bool {
	m.engine.cfg.Rests = true
	m.engine.now += 100 * ElectionTicks // the health report of a damaged member expires; it also prevents a rest
	m.g.health.LeaderReached(3, m.engine.now)
	m.deliver(wire.Frame{Kind: wire.FrameRest, Message: &raftpb.Message{
		Type: raftpb.MsgApp, From: 2, To: 1, Term: 5, Index: 3, LogTerm: 5, Commit: 3, NoAck: true,
	}})
	return m.g.rest.resting
}

func showLeadership(m *engineMember) bool { return m.g.View().Leads.Term != 0 }

func acceptBoundCommand(m *engineMember) bool {
	c := newCall()
	c.Leads = Leadership{Term: 6}
	m.in.Calls = []GroupCall{{Group: m.g, Call: c}}
	m.step()
	return c.Err == nil
}

func sendCancellation(m *engineMember) bool {
	m.event(func(e *Engine) { e.CancelRestore(m.g, 1) })
	m.step()
	return len(m.lastSent(wire.FramePieces)) > 0
}

func handOverForBalance(m *engineMember) bool {
	m.acknowledgeLog()
	m.event(func(e *Engine) { e.handOver(e.neighbour[2], 1) })
	m.step()
	return m.g.rn.BasicStatus().LeadTransferee == 2
}

func reportAppliedIndex(m *engineMember) bool {
	m.deliver(wire.Frame{Kind: wire.FrameAskApplied, Numbers: wire.Numbers{3}})
	return len(m.lastSent(wire.FrameApplied)) > 0
}
